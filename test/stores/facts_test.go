package stores_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// storetest skips the optional facts that a store doesn't report, so this test checks that each real store reports
// them.
func TestStoresReportOptionalFacts(t *testing.T) {
	eachStore(t, func(t *testing.T, o opener) {
		s := o.open(t, timings.Timings{})
		if !s.Identity().TakesFence {
			t.Error("the store doesn't take a fence")
		}
		_, _, err := s.Admit(t.Context(), driver.NewOperation{
			StoreID: s.Identity().StoreID, ID: driver.OperationID{1}, Use: driver.Use{Name: "order-17"},
			Terms:  driver.TermsNone,
			Intent: driver.Intent{Kind: "credit.create", Details: "{}"}, Lease: time.Minute, CallWindow: time.Hour,
		})
		must(t, err)
		for facts := (driver.Facts{}); facts.Oldest == 0; { // until the store's clock has moved
			facts, err = s.Check(t.Context())
			must(t, err)
			if facts.OldestOpen != facts.Oldest {
				t.Errorf("the oldest open operation has the age %v, want %v", facts.OldestOpen, facts.Oldest)
			}
		}
	})
}
