package core_test

import (
	"context"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// lockCountingStore counts the changes that lock their row.
type lockCountingStore struct {
	*memstore.Store
	changes int
}

func (s *lockCountingStore) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	s.changes++
	return s.Store.Change(ctx, id, decide)
}

// Only the success of a cached, unsettled task avoids the row lock. The response must match the stored row.
func TestOnlyCachedTaskSuccessSkipsRowLock(t *testing.T) {
	success := rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte("credit-9")}
	failure := rules.Outcome{Type: rules.OutcomeFailed, Reason: "declined"}
	for _, c := range []struct {
		name    string
		details string
		before  *rules.Outcome // what the owner has already reported to another instance
		outcome rules.Outcome
		changes int
	}{
		{name: "a success", outcome: success, changes: 0},
		{name: "a success after no call", before: &rules.Outcome{Type: rules.OutcomeNotSent, Reason: "busy"}, outcome: success, changes: 0},
		{name: "a failure that keeps the provider's ID", before: &rules.Outcome{Type: rules.OutcomeNotSent, ProviderID: "cr_1"}, outcome: failure, changes: 1},
		{name: "a success after a failure", before: &failure, outcome: success, changes: 1},
		{name: "large details", details: `{"note":"` + strings.Repeat("x", 4096) + `"}`, outcome: success, changes: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := &taskFixture{T: t}
			memory, err := memstore.New(nil)
			must.Succeed(o, err)
			store := &lockCountingStore{Store: memory}
			o.taskGate, err = newTaskGate(t.Context(), store, core.Config{Passive: true}, nil)
			must.Succeed(o, err)
			other, err := newTaskGate(t.Context(), memory, core.Config{Passive: true}, nil)
			must.Succeed(o, err)

			request := creditRequest
			if c.details != "" {
				request.Intent.Details = c.details
			}
			task, _, err := o.AdmitTask(t.Context(), request, true, "")
			must.Succeed(o, err)
			if c.before != nil {
				_, err = other.ReportTask(t.Context(), task.Token, *c.before)
				must.Succeed(o, err)
			}
			got, err := o.ReportTask(t.Context(), task.Token, c.outcome)
			must.Succeed(o, err)
			known, err := memory.Find(t.Context(), task.Operation.ID)
			must.Succeed(o, err)
			want := known.Operation
			if !want.Status.Settled() || got.Status != want.Status || string(got.Result) != string(want.Result) ||
				got.Reason != want.Reason || got.Marks != want.Marks || got.Intent != want.Intent {
				t.Errorf("the response is %+v, and the store has %+v", got, want)
			}
			if store.changes != c.changes {
				t.Errorf("%d changes locked the row, want %d", store.changes, c.changes)
			}
		})
	}
}

// A gate can't report the success of a task outside its limits.
func TestFastTaskReportRespectsGateLimits(t *testing.T) {
	o := newTaskFixture(t)
	task := o.admit(true)
	_, err := o.Tasks.Within(rules.Limits{Kinds: []string{"another"}}).
		ReportTask(t.Context(), task.Token, rules.Outcome{Type: rules.OutcomeSucceeded})
	if driver.ClassOf(err) != driver.ErrNotFound {
		t.Errorf("the error is %v, want ErrNotFound", err)
	}
}
