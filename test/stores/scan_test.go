package stores_test

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// storetest lets a store omit these fields, but the search needs them from ours.
func TestScanHasResultAndReason(t *testing.T) {
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		store := enginetest.Open(t, url)
		p := newOrderGate(t, store)
		must.Value(p.Execute(t.Context(), keyOf("shop", "17")))
		_, _ = p.Execute(t.Context(), keyOf("shop", "declined"))

		got := map[string]string{}
		for _, b := range must.Value(store.Scan(t.Context(), driver.Scan{Of: driver.AllOperations, Limit: 10})) {
			got[b.Name] = b.Result + "|" + b.Reason
		}
		if got["17"] != "paid|" || got["declined"] != "|card_declined" {
			t.Errorf("the results and reasons are %q", got)
		}
	})
}
