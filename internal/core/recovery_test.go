package core_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/memstore"
)

// slowOutcomes is a store that holds back the outcomes of permitted calls.
type slowOutcomes struct {
	driver.Store
	release chan struct{}
}

func (s slowOutcomes) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	if found, _ := s.Find(ctx, id); found.Operation.Permits > 0 {
		<-s.release
	}
	return s.Store.Change(ctx, id, decide)
}

// Report saves nothing, so that every outcome goes through Change.
func (slowOutcomes) Report(context.Context, driver.Report) (bool, error) { return false, nil }

// Recovery makes 16 calls at a time. It starts more while their outcomes are being saved, up to a limit.
func TestRecoveryOverlapsCallsWithOutcomeWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, err := memstore.New(nil)
		if err != nil {
			t.Fatal(err)
		}
		var calls atomic.Int32
		s, respond := slowOutcomes{memory, make(chan struct{})}, make(chan struct{})
		g, err := core.New(t.Context(), s, core.Config{Passive: true}, []core.Handler{{
			Kind: "credit",
			Perform: func(context.Context, core.Call) (rules.Outcome, error) {
				calls.Add(1)
				<-respond
				return rules.Outcome{Type: rules.OutcomeSucceeded}, nil
			},
		}})
		for i := 0; i < 100 && err == nil; i++ {
			_, _, err = s.Admit(t.Context(), driver.NewOperation{
				StoreID: s.Identity().StoreID, ID: uuid.New(), Terms: driver.TermsNone,
				Intent: driver.Intent{Kind: "credit"}, CallWindow: time.Hour,
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		want := func(when string, least, most int32) {
			synctest.Wait()
			if n := calls.Load(); n < least || n > most {
				t.Errorf("%s, there are %d calls, want %d to %d", when, n, least, most)
			}
		}
		go func() { _ = g.Recover(t.Context()) }()
		want("before the provider responds", 16, 16)
		close(respond)
		want("before an outcome is written", 32, 48)
		close(s.release)
		want("in the end", 100, 100)
	})
}
