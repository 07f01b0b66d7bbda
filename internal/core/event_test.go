package core_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

func TestTaskCallsEmitEvents(t *testing.T) {
	o := &taskFixture{T: t, now: startTime}
	store, err := memstore.New(&memstore.Options{Now: func() time.Time { return o.now }})
	must.Succeed(o, err)
	var events []string
	o.taskGate, err = newTaskGate(t.Context(), store, core.Config{
		Passive: true,
		Logger:  slog.New(slog.DiscardHandler),
		OnEvent: func(_ context.Context, e core.Event) {
			events = append(events, e.Type+" "+e.Kind)
		},
	}, nil)
	must.Succeed(o, err)
	wantEvents := func(what string, want ...string) {
		t.Helper()
		if diff := cmp.Diff(want, events); diff != "" {
			t.Errorf("%s: the events differ (-want +got):\n%s", what, diff)
		}
		events = nil
	}

	first := o.admit(true)
	wantEvents("a new task", "admission credit.create", "request credit.create")
	_, _, err = o.AdmitTask(t.Context(), creditRequest, true, "")
	must.Succeed(o, err)
	wantEvents("the same again", "repeat credit.create")
	o.now = o.now.Add(time.Hour)
	recovered, err := o.RecoverTasks(t.Context(), []string{"credit.create"}, "worker", 1)
	must.Succeed(o, err)
	wantEvents("a recovery after a lost call", "takeover credit.create", "call credit.create")
	_, err = o.ReportTask(t.Context(), recovered[0].Token, rules.Outcome{Type: rules.OutcomeSucceeded})
	must.Succeed(o, err)
	wantEvents("a success", "report credit.create")
	for range 2 { // [M7]
		_, err = o.ReportTask(t.Context(), first.Token, rules.Outcome{Type: rules.OutcomeFailed})
		must.Succeed(o, err)
	}
	wantEvents("two late failures", "duplicate credit.create", "report credit.create", "report credit.create")
}

func TestLogAllocatesNothingIfItsLevelIsOff(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	if n := testing.AllocsPerRun(10, func() { core.Log(t.Context(), log, core.Event{Type: core.EventReport}) }); n > 0 {
		t.Errorf("an event takes %v allocations", n)
	}
}
