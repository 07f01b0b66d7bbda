package main

import (
	"reflect"
	"slices"
	"testing"

	"github.com/alecthomas/kong"
)

func TestParserOmitsOnlyCommandsThatAreNotNeeded(t *testing.T) {
	t.Parallel()
	all := newParser(t.Context()).Model.Children
	want := map[string]int{"--help": len(all), "adminlog": len(all), "RUN": len(all), "a-sk": len(all), "": len(all)}
	for _, command := range all {
		want[command.Name] = 1
		run := command.Target.Addr().MethodByName("Run")
		if run.IsValid() && slices.Contains(slices.Collect(run.Type().Ins()), reflect.TypeFor[*kong.Kong]()) {
			want[command.Name] = len(all)
		}
	}
	for name, count := range want {
		if got := len(newParserFor(t.Context(), name).Model.Children); got != count {
			t.Errorf("the parser for %q has %d commands, want %d", name, got, count)
		}
	}
}
