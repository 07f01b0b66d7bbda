package api

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
)

// Otherwise, the log would describe a filtered export as a complete one.
func TestEachFilterChangesAnExportsLogEntry(t *testing.T) { // [L3]
	checkFiltersAreLogged(t, ExportOfOperations)
	checkFiltersAreLogged(t, ExportOfAdminLog)
	checkFiltersAreLogged(t, func(f approvals.Filter) Export { return ExportOfRequests(f, "") })
}

func checkFiltersAreLogged[Filter any](t *testing.T, describe func(Filter) Export) {
	samples := []any{"a", []string{"a"}, true, 1, time.Hour, time.Unix(1, 0)}
	for field := range reflect.TypeFor[Filter]().Fields() {
		if slices.Contains([]string{"Limit", "Order", "MaxScanned", "OmitResults"}, field.Name) { // these omit no row
			continue
		}
		i := slices.IndexFunc(samples, func(sample any) bool { return reflect.TypeOf(sample) == field.Type })
		if i < 0 {
			t.Fatalf("add a sample of the type %v", field.Type)
		}
		var unfiltered, filtered Filter
		reflect.ValueOf(&filtered).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(samples[i]))
		if reflect.DeepEqual(describe(filtered), describe(unfiltered)) {
			t.Errorf("an export with %T.%s is logged as unfiltered", filtered, field.Name)
		}
	}
}
