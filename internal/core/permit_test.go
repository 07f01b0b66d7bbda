package core_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// slowAdmission is a store that confirms an insert so late that the owner reads the row before it calls the provider.
type slowAdmission struct {
	driver.Store
	suspendAfterRead bool // simulates a process that is suspended until the call window ends
}

func (s slowAdmission) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	op, fresh, err := s.Store.Admit(ctx, n)
	time.Sleep(s.Identity().Timings.FirstCallWithin + time.Millisecond)
	return op, fresh, err
}

func (s slowAdmission) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	found, err := s.Store.Find(ctx, id)
	if s.suspendAfterRead && found.Operation != nil {
		time.Sleep(time.Until(found.Operation.CallBy))
	}
	return found, err
}

// A read that shows a usable permit doesn't allow a call if the permit expires before the read returns [O5].
func TestInitialPermitExpiresDuringOwnershipCheck(t *testing.T) {
	for suspend, want := range map[bool]int32{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			memory, err := memstore.New(nil)
			if err != nil {
				t.Fatal(err)
			}
			var calls atomic.Int32
			g, err := core.New(t.Context(), slowAdmission{memory, suspend}, core.Config{Passive: true}, []core.Handler{{
				Kind: creditRequest.Intent.Kind,
				Perform: func(context.Context, core.Call) (rules.Outcome, error) {
					calls.Add(1)
					return rules.Outcome{Type: rules.OutcomeSucceeded}, nil
				},
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = g.Close() }()
			op, err := g.Execute(t.Context(), creditRequest)
			time.Sleep(time.Until(op.CallBy)) // the owner continues in the background if Execute times out
			synctest.Wait()
			if got := calls.Load(); got != want {
				t.Errorf("suspended %v: got %d provider calls (%v), want %d", suspend, got, err, want)
			}
		})
	}
}

// A takeover with an attempt ID gets no permit. If its response were lost, a retry couldn't reclaim that permit, and
// recovery would escalate an action that was never sent [G3].
func TestTask_TakeoverWithAttemptIDGetsNoPermit(t *testing.T) {
	for attempt, want := range map[string]int{"": 1, "a random string": 0} {
		o := newTaskFixture(t)
		o.now = o.admit(false).Operation.LeaseUntil
		task, fresh, err := o.AdmitTask(t.Context(), creditRequest, true, attempt)
		must.Succeed(o, err)
		if got := o.row(task.Operation.ID).Permits; !fresh || got != want {
			t.Errorf("attempt %q: got fresh=%v and %d permits, want true and %d", attempt, fresh, got, want)
		}
	}
}
