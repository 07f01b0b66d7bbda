package main

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/inputtest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/text/timetext"
)

func TestDurationFlagsAcceptTheSameForms(t *testing.T) {
	inputtest.CheckDurations(t, "the HTTP API", api.ParseWait)
	checked := 0
	err := kong.Visit(newParser(t.Context()).Model, func(node kong.Visitable, next kong.Next) error {
		v, ok := node.(*kong.Value)
		if !ok || !strings.Contains(v.Target.Type().String(), "time.Duration") {
			return next(nil)
		}
		checked++
		inputtest.CheckDurations(t, v.Name, func(text string) (time.Duration, error) {
			if v.IsMap() {
				err := v.Parse(kong.Scan("key="+text), v.Target)
				return v.Target.Interface().(map[string]time.Duration)["key"], err
			}
			err := v.Parse(kong.Scan(text), v.Target)
			return time.Duration(v.Target.Int()), err
		})
		return next(nil)
	})
	if err != nil || checked < 13 {
		t.Errorf("found %d flags: %v", checked, err)
	}
}

func TestPrintedTimesAndDurationsParseBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	cell := func(value any) string { return strings.TrimSpace(display.Table{{value}}.String()) }
	units := []time.Duration{1, time.Microsecond, time.Millisecond, time.Second, time.Minute, time.Hour, 24 * time.Hour}
	for range 2000 {
		var d time.Duration
		for range random.IntN(4) {
			d += time.Duration(random.IntN(4000)) * units[random.IntN(len(units))]
		}
		for text, want := range map[string]time.Duration{
			cell(d): d.Round(time.Second), timetext.DurationText(d): d, api.FormatDuration(d): d, d.String(): d,
		} {
			if got, ok := timetext.ParseDuration(text); !ok || got != want {
				t.Fatalf("%q is %v, %v; want %v", text, got, ok, want)
			}
		}
		at := time.Unix(1e9, 0).Add(d).In(time.FixedZone("", (random.IntN(48)-24)*1800))
		inJSON := strings.Trim(string(must.Value(json.Marshal(at))), `"`)
		for text, want := range map[string]time.Time{
			cell(at): at.Truncate(time.Millisecond), api.FormatTime(at): at, inJSON: at,
		} {
			if _, got, err := (periodFlags{Until: text}).period(); err != nil || !got.Equal(want) {
				t.Fatalf("%q is %v, %v; want %v", text, got, err, want)
			}
		}
	}
}
