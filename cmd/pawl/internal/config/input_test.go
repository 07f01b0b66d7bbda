package config

import (
	"reflect"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/inputtest"
)

func TestDurationKeysAcceptTheSameForms(t *testing.T) {
	checked := 0
	var walk func(reflect.Type)
	walk = func(parent reflect.Type) {
		if kind := parent.Kind(); kind == reflect.Map || kind == reflect.Slice || kind == reflect.Pointer {
			walk(parent.Elem())
		}
		if parent.Kind() != reflect.Struct {
			return
		}
		for _, field := range fieldsOf(parent) {
			if field.Type != reflect.TypeFor[time.Duration]() {
				walk(field.Type)
				continue
			}
			checked++
			inputtest.CheckDurations(t, keyOf(field), func(text string) (time.Duration, error) {
				into := reflect.New(parent)
				err := new(Config).decode([]byte(keyOf(field)+": "+text), into.Interface(), "")
				return time.Duration(into.Elem().FieldByIndex(field.Index).Int()), err
			})
		}
	}
	walk(reflect.TypeFor[Config]())
	walk(reflect.TypeFor[ProviderFile]())
	if checked < 11 {
		t.Errorf("found only %d keys", checked)
	}
}
