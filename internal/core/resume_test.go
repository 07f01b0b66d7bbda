package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/timings"
)

// startBehindRateLimit starts a process with the default timings, whose provider accepts a call each interval.
func (w *fixture) startBehindRateLimit(interval time.Duration) *process {
	w.store = w.storeWith(timings.Timings{})
	w.config.Logger, w.config.OnEvent = slog.New(slog.DiscardHandler), nil
	limiter := rate.NewLimiter(rate.Every(interval), 5)
	return w.start(w.newHandler(func(h *bankHandler) {
		h.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
			if !limiter.Allow() {
				return pawl.NotSent("status 429"), nil
			}
			return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
		}
	}))
}

// submitEach submits count actions, one each interval, and returns their IDs.
func (w *fixture) submitEach(p *process, prefix string, count int, interval time.Duration) (ids []string) {
	for i := range count {
		time.Sleep(interval * 2 / 3) // between two of recovery's scans
		op, _ := p.Execute(w.Context(), keyRequest(fmt.Sprint(prefix, i)))
		ids = append(ids, op.ID)
		time.Sleep(interval - interval*2/3)
	}
	return ids
}

func (w *fixture) countUnpaid(ids []string) (count int) {
	for _, id := range ids {
		if w.row(id).Status != driver.Succeeded {
			count++
		}
	}
	return count
}

func TestBacklogDrainsWithoutStarvingNewActions(t *testing.T) { // [H2]
	scenario(t, func(w *fixture) {
		p := w.startBehindRateLimit(time.Second)
		w.pauseCredits()
		held := w.submitEach(p, "held-", 900, 2*time.Second)
		w.resumeCredits()
		added := w.submitEach(p, "new-", 1200, 2*time.Second)
		time.Sleep(30 * time.Minute)
		if heldUnpaid, newUnpaid := w.countUnpaid(held), w.countUnpaid(added); heldUnpaid > 0 || newUnpaid > 50 {
			w.Errorf("%d held actions are unpaid, and %d new ones", heldUnpaid, newUnpaid)
		}
	})
}

func TestOnlyALongBacklogBacksOffFurther(t *testing.T) { // [H2]
	for name, tt := range map[string]struct {
		kind    timings.Kind
		isHeld  bool
		longest time.Duration // after the 20th takeover
	}{
		"held":                      {isHeld: true, longest: 5 * time.Minute},
		"held, with a short window": {isHeld: true, kind: timings.Kind{Provider: keysFor(time.Hour)}, longest: 3 * time.Minute},
		"never held":                {kind: timings.Kind{CallWindow: 24 * time.Hour}, longest: 30 * time.Second},
	} {
		scenario(t, func(f *fixture) {
			w := f.serveTasks(tt.kind)
			notSent := rules.Outcome{Type: rules.OutcomeNotSent}
			if tt.isHeld {
				w.pauseCredits()
				w.admit("a", "")
				w.resumeCredits()
			} else {
				w.report(w.admit("a", ""), notSent)
			}
			delay := time.Minute
			for takeovers := 1; takeovers <= 20; takeovers++ {
				task := w.recoverAfter(delay)[0]
				w.report(task, notSent)
				delay = w.row(task.Operation.ID.String()).RecoverAt.Sub(w.now())
				limit := min(30*time.Second<<max(takeovers-15, 0), tt.longest)
				if delay > limit || takeovers > 15 && delay < limit/3 {
					w.Errorf("%s: the backoff after takeover %d is %v", name, takeovers, delay)
				}
			}
		})
	}
}

func keysFor(retention time.Duration) timings.Provider {
	provider := deduplication
	provider.KeepsKeysFor = retention
	return provider
}

func TestUnsentActionFailsADayAfterItsLastHold(t *testing.T) { // [H2, G6]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.NotSent("status 429"), nil
			}
		}))
		w.pauseCredits()
		id := w.wantHeld(p.Execute(w.Context(), keyRequest("a")))
		time.Sleep(time.Hour)
		w.resumeCredits()
		time.Sleep(timings.PausedCallWindow - 10*time.Minute)
		synctest.Wait() // a retry that is due now has a permit until it reports NotSent
		if row := w.row(id); !rules.NeverCalled(*row) {
			w.Errorf("within the extended window, the action is %v: %s", row.Status, row.Reason)
		}
		time.Sleep(11 * time.Minute)
		if row := w.row(id); !rules.HasNeverStarted(*row) {
			w.Errorf("after the extended window, the action is %v: %s", row.Status, row.Reason)
		}
	})
}

// A lostResponse is a provider that rejects calls until opensAt, and then loses its response to the first call.
type lostResponse struct {
	lookups string // "late record", "no record", or "errors"

	mu       sync.Mutex
	opensAt  time.Time
	calledAt time.Time
}

func (l *lostResponse) sinceCall() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.calledAt)
}

func (l *lostResponse) configure(h *bankHandler) {
	h.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		switch {
		case time.Now().Before(l.opensAt):
			return pawl.NotSent("status 429"), nil
		case c.Intent != credit250: // the action that has opened the breaker
			return pawl.Failed("declined"), nil
		}
		l.calledAt = time.Now()
		return pawl.Outcome{}, errors.New("status 502")
	}
	h.find = func(_ context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
		switch {
		case l.lookups == "errors":
			return credit{}, pawl.Outcome{}, errors.New("status 401")
		case l.lookups == "late record" && l.sinceCall() >= 30*time.Second:
			return c.Intent, pawl.Succeeded(h.bank.create(c.OperationID, c.Intent)), nil
		}
		return credit{}, pawl.Absent(), nil
	}
}

func TestDeadlinesCountFromAHeldActionsFirstCall(t *testing.T) { // [H2, G5, G9]
	for name, tt := range map[string]struct {
		kind       timings.Kind
		pausedFor  time.Duration
		limitedFor time.Duration // after the resume
	}{
		"a pause":                   {pausedFor: time.Hour},
		"a pause and a rate limit":  {pausedFor: time.Hour, limitedFor: 3 * time.Hour},
		"a pause of days":           {pausedFor: 50 * time.Hour, limitedFor: time.Minute},
		"a pause and a long window": {pausedFor: time.Hour, kind: timings.Kind{CallWindow: 30 * time.Hour}},
		"a pause and a breaker":     {pausedFor: time.Hour, kind: timings.Kind{PauseAfter: 5}},
		"an open breaker":           {limitedFor: time.Hour, kind: timings.Kind{PauseAfter: 1}},
	} {
		for lookups, earliest := range map[string]time.Duration{
			"late record": 0, "no record": 10 * time.Minute, "errors": 10 * time.Minute,
		} {
			scenario(t, func(w *fixture) {
				provider := &lostResponse{lookups: lookups, opensAt: time.Now().Add(tt.pausedFor + tt.limitedFor)}
				var escalatedAfter atomic.Int64
				w.config.OnEvent = func(_ context.Context, e pawl.Event) {
					if e.Type == pawl.EventWaiting {
						escalatedAfter.CompareAndSwap(0, int64(provider.sinceCall()))
					}
				}
				id := w.holdAndRelease(provider, tt.kind, tt.pausedFor)
				time.Sleep(tt.limitedFor + earliest + time.Hour)

				waited := time.Duration(escalatedAfter.Load())
				isOnTime := waited >= earliest && waited <= earliest+6*time.Minute // one more backoff
				if earliest == 0 && (waited > 0 || w.row(id).Status != driver.Succeeded) || !isOnTime {
					w.Errorf("%s, %s: the action is %v, and was escalated after %v",
						name, lookups, w.row(id).Status, waited)
				}
			})
		}
	}
}

// holdAndRelease submits an action that a pause holds for the given time. If that is zero, the breaker holds it.
func (w *fixture) holdAndRelease(provider *lostResponse, kind timings.Kind, pausedFor time.Duration) (id string) {
	p := w.start(w.newHandler(func(h *bankHandler) {
		provider.configure(h)
		h.timings = kind
	}))
	if pausedFor > 0 {
		w.pauseCredits()
		defer w.resumeCredits()
	} else {
		_, _ = p.Execute(w.Context(), pawl.Request{Under: pawl.Key("first"), Caller: ana, Intent: credit{"B", "1.00"}})
	}
	op, _ := p.Execute(w.Context(), keyRequest("held"))
	if !rules.IsHeld(*w.row(op.ID)) {
		w.Fatalf("the action isn't held: %s", op.Reason)
	}
	time.Sleep(pausedFor)
	return op.ID
}

func TestWorkersCallRestartsTheWindow(t *testing.T) { // [H2, G5]
	for _, kind := range []timings.Kind{{}, {PauseAfter: 5}} {
		for _, crashes := range []bool{false, true} {
			scenario(t, func(f *fixture) {
				w := f.serveTasks(kind)
				w.pauseCredits()
				w.admit("a", "")
				w.resumeCredits()
				w.report(w.recoverAfter(time.Hour)[0], rules.Outcome{Type: rules.OutcomeNotSent})
				task := must.Value(w.gate.StartTask(w.Context(), w.recoverAfter(time.Hour)[0].Token))
				if !crashes {
					w.report(task, rules.Outcome{Reason: "status 502"})
				}
				early, late := w.recoverAfter(9 * time.Minute)[0], w.recoverAfter(time.Minute)[0]
				if early.Overdue || !late.Overdue {
					w.Errorf("%+v, crash %v: overdue after nine minutes: %v, and after ten: %v",
						kind, crashes, early.Overdue, late.Overdue)
				}
			})
		}
	}
}
