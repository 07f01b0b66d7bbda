package core_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/timings"
)

// performFunc is a handler that has only Perform.
type performFunc func(context.Context) (pawl.Outcome, error)

func (f performFunc) Perform(ctx context.Context, _ pawl.Call[credit]) (pawl.Outcome, error) {
	return f(ctx)
}

func TestErrorSaysHowTheHandlerEnded(t *testing.T) { // [S2]
	own := errors.New("confidential")
	returning := func(out pawl.Outcome, err error) performFunc {
		return func(context.Context) (pawl.Outcome, error) { return out, err }
	}
	for want, perform := range map[string]performFunc{
		"returned an error":   returning(pawl.Outcome{}, own),
		"ignored its outcome": returning(pawl.Failed("confidential"), own),
		"not sent":            returning(pawl.NotSent("confidential"), own),
		"the zero Outcome":    returning(pawl.Outcome{}, nil),
		"panicked":            func(context.Context) (pawl.Outcome, error) { panic(own) },
		"timed out after": func(ctx context.Context) (pawl.Outcome, error) {
			<-ctx.Done()
			return pawl.Outcome{}, own
		},
	} {
		scenario(t, func(w *fixture) {
			w.config.Passive = true
			gate := must.Value(pawl.New(w.Context(), w.store, &w.config, pawl.Handle(perform)))
			defer gate.Close()
			check := func(op pawl.Operation, err error) {
				w.Helper()
				if driver.ClassOf(err) != pawl.ErrPending || errors.Is(err, own) {
					w.Fatalf("%s: the error is %v, want only ErrPending", want, err)
				}
				for _, text := range []string{err.Error(), op.Reason, w.log()} {
					if !strings.Contains(text, want) || strings.Contains(text, own.Error()) {
						w.Errorf("got %q, want %q without the handler's text", text, want)
					}
				}
				received := w.hasEvent(func(e pawl.Event) bool { return errors.Is(e.Err, own) })
				if strings.Count(err.Error()+w.log(), "OnEvent") >= 2 != received {
					w.Errorf("OnEvent has the error: %v; but Pawl says %v\n%s", received, err, w.log())
				}
			}
			check(gate.Execute(w.Context(), keyRequest("a")))
			check(pawl.ExecuteFunc(w.Context(), gate, keyRequest("b"), perform.Perform))
			desk := must.Value(approvals.New(w.Context(), gate, approvals.Rule{Kind: "credit.create", Free: true}))
			check(desk.Run(w.Context(), approvals.Request{ID: "c", For: ana, Intent: credit250, Wait: time.Minute}))
		})
	}
}

// A workerFixture plays the workers of a passive gate.
type workerFixture struct {
	*fixture
	gate taskGate
}

func (w *fixture) serveTasks(kind timings.Kind) workerFixture {
	config := core.Config{Passive: true, Logger: slog.New(slog.NewTextHandler(w, nil))}
	config.OnEvent = func(ctx context.Context, e core.Event) {
		w.onEvent(ctx, pawl.Event{Type: pawl.EventType(e.Type), Status: pawl.Status(e.Status.String()), Err: e.Err})
	}
	handlers := []core.Handler{{Kind: "credit.create", Timings: kind}}
	gate := must.Value(newTaskGate(w.Context(), w.store, config, handlers))
	w.Cleanup(func() { w.must(gate.Close()) })
	return workerFixture{fixture: w, gate: gate}
}

func (w workerFixture) admit(key, tenant string) core.Task {
	task, _, err := w.gate.AdmitTask(w.Context(), core.Request{
		Under:  core.Under{Type: core.UnderKey, Name: key},
		Caller: driver.Caller{Principal: "ana", Tenant: tenant},
		Intent: driver.Intent{Kind: "credit.create", Details: "{}"},
	}, true, "")
	w.must(err)
	return task
}

func (w workerFixture) report(task core.Task, outcome rules.Outcome) {
	must.Value(w.gate.ReportTask(w.Context(), task.Token, outcome))
}

// recoverAfter returns the tasks that a worker gets after a delay.
func (w workerFixture) recoverAfter(delay time.Duration) []core.Task {
	time.Sleep(delay)
	return must.Value(w.gate.RecoverTasks(w.Context(), []string{"credit.create"}, "worker", 100))
}

func (w workerFixture) callAgain() core.Task {
	return must.Value(w.gate.StartTask(w.Context(), w.recoverAfter(time.Minute)[0].Token))
}

// reasonsOf returns the reasons in a task's history.
func (w workerFixture) reasonsOf(task core.Task) (reasons []string) {
	_, events, err := admin.History(w.Context(), w.store, task.Operation.ID.String())
	w.must(err)
	for _, e := range events {
		if e.Reason != "" {
			reasons = append(reasons, e.Reason)
		}
	}
	return reasons
}

func (w *fixture) countEvents(of pawl.EventType) (all, failed int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.events {
		if e.Type == of {
			all++
		}
		if e.Type == of && e.Err != nil {
			failed++
		}
	}
	return all, failed
}

func dayOfDeduplication() timings.Kind {
	kind := timings.Kind{Provider: deduplication}
	kind.Provider.KeepsKeysFor = 24 * time.Hour
	return kind
}

func TestKilledCallShowsNoEarlierCause(t *testing.T) { // [M12]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(dayOfDeduplication())
		w.report(w.admit("a", ""), rules.Outcome{Reason: "status 500"})
		silent := w.callAgain()
		last := w.recoverAfter(time.Minute)[0]
		if got := w.reasonsOf(last); !slices.Equal(got, []string{"status 500"}) {
			w.Errorf("the history has %q", got)
		}
		_, err := w.gate.ReportTask(w.Context(), silent.Token, rules.Outcome{Reason: "timeout"})
		w.wantErr("the late report", err, driver.ErrNotOwner)
		if got := w.reasonsOf(last); !slices.Equal(got, []string{"status 500", "timeout"}) {
			w.Errorf("after the late report, the history has %q", got)
		}
		w.report(last, rules.Outcome{Type: rules.OutcomeSucceeded}) // a lookup
		if all, failed := w.countEvents(pawl.EventCall); all != 2 || failed != 2 {
			w.Errorf("%d of %d calls count as failed, want 2 of 2", failed, all)
		}
		w.must(admin.Erase(w.Context(), w.store, last.Operation.ID.String()))
		if got := w.reasonsOf(last); got != nil {
			w.Errorf("after an erasure, the history has %q", got)
		}
	})
}

func TestFirstCauseSurvivesAFullLog(t *testing.T) { // [M6, M12]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(dayOfDeduplication())
		task := w.admit("a", "")
		for range rules.MaxEntries + 5 {
			w.report(task, rules.Outcome{Type: rules.OutcomeNotSent, Reason: "no connection"})
			task = w.callAgain()
		}
		w.report(task, rules.Outcome{Reason: "status 400"})
		for range 3 {
			w.report(w.recoverAfter(5 * time.Minute)[0], rules.Outcome{Reason: "a lookup failed"})
		}
		if got := w.reasonsOf(task)[rules.MaxEntries:]; !slices.Equal(got, []string{"status 400"}) {
			w.Errorf("beyond its limit, the history has %q", got)
		}
	})
}

func TestWorkersCallCountsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		outcome    rules.Outcome
		wantFailed int
	}{
		"success":  {outcome: rules.Outcome{Type: rules.OutcomeSucceeded}},
		"decline":  {outcome: rules.Outcome{Type: rules.OutcomeFailed}},
		"pending":  {outcome: rules.Pending("", "")},
		"unknown":  {outcome: rules.Outcome{Reason: "confidential"}, wantFailed: 1},
		"not sent": {outcome: rules.Outcome{Type: rules.OutcomeNotSent, Reason: "confidential"}, wantFailed: 1},
	} {
		scenario(t, func(f *fixture) {
			w := f.serveTasks(timings.Kind{})
			task := w.admit("a", "")
			w.report(task, c.outcome)
			w.report(task, c.outcome)
			for _, withoutPermit := range w.recoverAfter(time.Minute) {
				w.report(withoutPermit, c.outcome)
			}
			all, failed := w.countEvents(pawl.EventCall)
			if all != 1 || failed != c.wantFailed || strings.Contains(w.log(), "confidential") {
				w.Errorf("%s: %d of %d calls count as failed\n%s", name, failed, all, w.log())
			}
		})
	}
}

func TestTaskThatNeverStartedIsCountedAndLogged(t *testing.T) {
	scenario(t, func(f *fixture) {
		w := f.serveTasks(timings.Kind{})
		w.report(w.admit("a", ""), rules.Outcome{Type: rules.OutcomeNotSent})
		task := w.recoverAfter(time.Hour)[0]
		for range 2 {
			_, err := w.gate.ConfirmTask(w.Context(), task.Token)
			w.wantErr("the permit", err, driver.ErrNotOwner)
		}
		if all, _ := w.countEvents(pawl.EventReport); all != 2 || strings.Count(w.log(), "never started") != 1 {
			w.Errorf("got %d outcomes, want the unsent call's and the failure\n%s", all, w.log())
		}
	})
}

func TestGateDoesNotReportWhatItRecovers(t *testing.T) { // [E6]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(timings.Kind{})
		for _, key := range strings.Fields("a b c d e f g h i j k l m n o p q r s t u v w x y z") {
			w.report(w.admit(key, ""), rules.Outcome{Type: rules.OutcomeNotSent})
		}
		time.Sleep(5 * time.Minute)
		slow := func(context.Context, core.Call) (rules.Outcome, error) {
			time.Sleep(time.Second)
			return rules.Outcome{Type: rules.OutcomeSucceeded}, nil
		}
		handlers := []core.Handler{{Kind: "credit.create", Perform: slow}}
		gate := must.Value(core.New(w.Context(), w.store, core.Config{Logger: w.config.Logger}, handlers))
		defer gate.Close()
		time.Sleep(time.Minute)
		status := w.admit("z", "").Operation.Status
		if status != driver.Succeeded || strings.Contains(w.log(), "ERROR") {
			w.Errorf("the last operation is %v\n%s", status, w.log())
		}
	})
}
