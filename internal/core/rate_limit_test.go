package core_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/timings"
)

// A rateLimit accepts one call in five seconds.
type rateLimit struct {
	mu       sync.Mutex
	next     time.Time
	rejected int
}

// delay returns zero if it accepts a call now, and otherwise the value of Retry-After.
func (l *rateLimit) delay() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if left := time.Until(l.next); left > 0 {
		l.rejected++
		return left
	}
	l.next = time.Now().Add(5 * time.Second)
	return 0
}

// A batch takes 25 minutes at the rate limit, which is longer than the default call window.
const batchSize = 300

func TestGateSendsABatchAtTheProvidersRate(t *testing.T) { // [G6]
	scenario(t, func(w *fixture) {
		var limit rateLimit
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				if delay := limit.delay(); delay > 0 {
					return pawl.TryLater("rate limit", delay), nil
				}
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		for i := range batchSize {
			_, _ = p.Execute(w.Context(), keyRequest(fmt.Sprint(i)))
		}
		<-time.After(3 * time.Hour)
		for i := range batchSize {
			w.wantOutcome(p, keyRequest(fmt.Sprint(i)), pawl.StatusSucceeded, 1)
		}
		w.Logf("%d calls were rejected", limit.rejected)
		if limit.rejected > 3*batchSize {
			w.Error("the gate doesn't throttle its calls")
		}
	})
}

func TestWorkerFinishesABatchBehindARateLimit(t *testing.T) { // [G6]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(timings.Kind{})
		var limit rateLimit
		paid := 0
		call := func(task core.Task) {
			if delay := limit.delay(); delay > 0 {
				w.report(task, rules.TryLater("rate limit", delay))
				return
			}
			paid++
			w.report(task, rules.Outcome{Type: rules.OutcomeSucceeded})
		}
		for i := range batchSize {
			call(w.admit(fmt.Sprint(i), ""))
		}
		for start := time.Now(); paid < batchSize && time.Since(start) < 3*time.Hour; {
			for _, task := range w.recoverAfter(time.Second) {
				call(must.Value(w.gate.StartTask(w.Context(), task.Token)))
			}
		}
		w.Logf("%d calls were rejected", limit.rejected)
		if paid < batchSize {
			w.Errorf("only %d actions have succeeded", paid)
		}
	})
}

func TestOnlyARateLimitExtendsAnUnsentActionsWindow(t *testing.T) { // [G6]
	const day = 24 * time.Hour
	limited := rules.TryLater("rate limit", 5*time.Hour)
	for name, c := range map[string]struct {
		kind                  timings.Kind
		outcome               rules.Outcome
		reportAfter           time.Duration
		wantWindow, wantDelay time.Duration // the delay has jitter
	}{
		"a rate limit":     {outcome: limited, wantWindow: day, wantDelay: time.Hour},
		"without a delay":  {outcome: rules.TryLater("", -time.Hour), wantWindow: day, wantDelay: time.Second},
		"short-lived keys": {kind: timings.Kind{Provider: deduplication}, outcome: limited, wantWindow: day, wantDelay: time.Hour},
		"the kind's window": {
			kind: timings.Kind{CallWindow: 5 * time.Minute}, outcome: limited,
			wantWindow: 5 * time.Minute, wantDelay: 5 * time.Minute,
		},
		"a long timeout's window": {
			kind: timings.Kind{CallTimeout: 12*time.Hour - 21500*time.Millisecond}, outcome: limited,
			wantWindow: 72*time.Hour - 25*time.Second, wantDelay: time.Hour,
		},
		"not sent":        {outcome: rules.Outcome{Type: rules.OutcomeNotSent}, wantWindow: 10 * time.Minute},
		"an ended window": {outcome: limited, reportAfter: 10 * time.Minute, wantWindow: 10 * time.Minute},
	} {
		scenario(t, func(f *fixture) {
			w := f.serveTasks(c.kind)
			task := w.admit("a", "")
			<-time.After(c.reportAfter)
			w.report(task, c.outcome)
			op := w.row(task.Operation.ID.String())
			window, delay := op.CallBy.Sub(op.CreatedAt), op.RecoverAt.Sub(w.now())
			isOnTime := c.wantDelay == 0 || delay >= c.wantDelay && delay <= c.wantDelay*11/10
			if window != c.wantWindow || !isOnTime || op.Permits != 0 {
				w.Errorf("%s: the window is %v, and the delay %v, with %d permits", name, window, delay, op.Permits)
			}
		})
	}
}

func TestRateLimitDoesNotExtendTheWindowOfARetry(t *testing.T) { // [G6, E5]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(timings.Kind{Provider: deduplication})
		task := w.admit("a", "")
		w.report(task, rules.Outcome{Reason: "timeout"})
		w.report(w.callAgain(), rules.TryLater("rate limit", time.Minute))
		op := w.row(task.Operation.ID.String())
		if !op.CallBy.Equal(task.Operation.CallBy) || op.Status != driver.Unknown {
			w.Errorf("got %+v", op)
		}
	})
}

func TestEmptyLookupEscalatesTenMinutesAfterTheFirstCall(t *testing.T) { // [G5, G6]
	day := timings.Kind{CallWindow: 24 * time.Hour}
	for name, c := range map[string]struct {
		kind         timings.Kind
		unsent       pawl.Outcome
		sendAfter    time.Duration
		wantEscalate time.Duration // after the call, at the next lookup
	}{
		"by default":          {wantEscalate: 10 * time.Minute},
		"a longer window":     {kind: day, wantEscalate: 10 * time.Minute},
		"a shorter window":    {kind: timings.Kind{CallWindow: 2 * time.Minute}, wantEscalate: 2 * time.Minute},
		"after an outage":     {unsent: pawl.NotSent("down"), sendAfter: 8 * time.Minute, wantEscalate: 10 * time.Minute},
		"after a long outage": {kind: day, unsent: pawl.NotSent("down"), sendAfter: time.Hour, wantEscalate: 10 * time.Minute},
		"after a rate limit":  {unsent: pawl.TryLater("", time.Hour), sendAfter: time.Hour, wantEscalate: 10 * time.Minute},
	} {
		scenario(t, func(w *fixture) {
			sendAt, called := time.Now().Add(c.sendAfter), make(chan struct{})
			p := w.start(w.newHandler(func(h *bankHandler) {
				h.timings = c.kind
				h.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
					if time.Now().Before(sendAt) {
						return c.unsent, nil
					}
					close(called)
					return pawl.Outcome{}, context.DeadlineExceeded
				}
			}))
			_, _ = p.Execute(w.Context(), keyRequest("a"))
			<-called
			<-time.After(c.wantEscalate - time.Second)
			early, _ := p.Status(w.Context(), keyRequest("a"))
			<-time.After(6 * time.Minute) // recovery's longest backoff, and more
			late, _ := p.Status(w.Context(), keyRequest("a"))
			if early.Status != pawl.StatusUnknown || late.Status != pawl.StatusNeedsReconciliation ||
				late.Reason != "the lookup didn't find the call, which may exist, and can still arrive" {
				w.Errorf("%s: the status is %s, and then %s: %s", name, early.Status, late.Status, late.Reason)
			}
		})
	}
}

func TestLaggingLookupNeedsNoOperator(t *testing.T) { // [G5]
	scenario(t, func(w *fixture) {
		visibleAt := time.Now().Add(time.Minute)
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				return pawl.Outcome{}, context.DeadlineExceeded
			}
			h.find = func(_ context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
				if time.Now().Before(visibleAt) {
					return credit{}, pawl.Absent(), nil
				}
				return c.Intent, pawl.Succeeded("cr_1"), nil
			}
		}))
		_, _ = p.Execute(w.Context(), keyRequest("a"))
		<-time.After(4 * time.Minute)
		op, err := p.Status(w.Context(), keyRequest("a"))
		if err != nil || w.hasEvent(func(e pawl.Event) bool { return e.Type == pawl.EventWaiting }) {
			w.Errorf("an operator was needed; the status is %s", op.Status)
		}
	})
}

func TestPendingActionKeepsItsWindowWhileLookupsFail(t *testing.T) { // [G5]
	for _, providerID := range []string{"re_1", ""} {
		scenario(t, func(f *fixture) {
			w := f.serveTasks(timings.Kind{CallWindow: 24 * time.Hour})
			w.report(w.admit("a", ""), rules.Pending(providerID, ""))
			for range 3 {
				task := w.recoverAfter(time.Hour)[0]
				if task.Overdue {
					w.Errorf("with the ID %q, it is overdue: %s", providerID, task.Operation.Reason)
				}
				w.report(task, rules.Outcome{Reason: "the provider didn't answer a lookup"})
			}
			if !w.recoverAfter(21 * time.Hour)[0].Overdue {
				w.Errorf("with the ID %q, it isn't overdue after its window", providerID)
			}
		})
	}
}
