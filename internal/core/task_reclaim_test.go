package core_test

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

const originalAttempt = "original"

// admitInEarlierSession admits the task of an approved action. It returns the same request from a new session.
func admitInEarlierSession(t *testing.T, withPermit bool) (*core.Tasks, core.Task, core.Request) {
	t.Helper()
	ctx := t.Context()
	gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), &pawl.Config{Passive: true}))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: credit{}.Kind(), Free: true}))
	must.Value(desk.Ask(ctx, approvals.Request{ID: "ticket-1", For: pawl.Caller{Principal: "alice"}, Intent: credit{}}))

	request := core.Request{
		Under:  core.Under{Type: core.UnderGrant, Name: "ticket-1"},
		Caller: driver.Caller{Principal: "alice", Generation: "monday"},
	}
	tasks := core.NewTasks(core.Unwrap(gate))
	task, _, err := tasks.AdmitTask(ctx, request, withPermit, originalAttempt)
	must.Succeed(t, err)
	request.Caller.Generation = "tuesday"
	return tasks, task, request
}

// Existing clients would retry a reclaim's ErrNotConfirmed without end.
func TestReclaim_AnotherSessionIsRefusedAnUnsentAction(t *testing.T) { // [A16]
	g, _, request := admitInEarlierSession(t, false)
	for _, attempt := range []string{originalAttempt, "other"} {
		if _, _, err := g.AdmitTask(t.Context(), request, false, attempt); !errors.Is(err, pawl.ErrNotConfirmed) {
			t.Errorf("the %s attempt's admission returns %v, want ErrNotConfirmed", attempt, err)
		}
		_, fresh, err := g.ReclaimTask(t.Context(), request, attempt)
		if fresh || driver.ClassOf(err) != pawl.ErrRefused || driver.ReasonOf(err) != "session_changed" {
			t.Errorf("the %s attempt's reclaim returns %v and %v, want ErrRefused", attempt, fresh, err)
		}
	}
}

func TestReclaim_OriginalAttemptGetsItsPermitInAnySession(t *testing.T) { // [G3]
	g, admitted, request := admitInEarlierSession(t, true)
	for attempt, want := range map[string]bool{originalAttempt: true, "other": false} {
		task, fresh, err := g.ReclaimTask(t.Context(), request, attempt)
		must.Succeed(t, err)
		if hasToken := task.Token == admitted.Token; fresh != want || hasToken != want {
			t.Errorf("the %s attempt: fresh is %v, and it has the token: %v; want %v", attempt, fresh, hasToken, want)
		}
	}
	request.Caller.Principal = "eve"
	if _, _, err := g.ReclaimTask(t.Context(), request, originalAttempt); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("another caller's reclaim returns %v, want ErrNotFound", err)
	}
}
