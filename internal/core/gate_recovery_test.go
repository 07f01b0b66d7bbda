package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// noFindHandler is a handler that can't look a call up.
type noFindHandler struct{ pawl.Performer[credit] }

func TestCase_CD1_CF14_AProcessSleepsAfterTheAdmission(t *testing.T) {
	for _, alone := range []bool{true, false} {
		scenario(t, func(w *fixture) {
			w.config.Passive = true
			sleeper := w.start(w.newHandler((*bankHandler).enableDedup))
			if !alone {
				w.config.Passive = false
				w.start(w.newHandler((*bankHandler).enableDedup)) // recovers meanwhile
			}
			sleeper.conn.setFaults(faultOn("Admit", fault{after: 2 * time.Minute}))
			_, err := sleeper.Execute(w.Context(), keyRequest("order-17"))
			w.wantErr("the sleeper's request", err, pawl.ErrNotConfirmed)
			time.Sleep(3 * time.Minute)
			op := w.wantOutcome(sleeper, keyRequest("order-17"), pawl.StatusSucceeded, 1)
			// The first permit had expired, so the call used a later owner's permit [O5].
			if row := w.row(op.ID); row.Takeovers != 1 || w.bank.callCount() != 1 {
				w.Errorf("alone=%v: %d takeovers and %d calls, want one", alone, row.Takeovers, w.bank.callCount())
			}
		})
	}
}

func TestCase_CD5_CallsEndBeforeTheLease(t *testing.T) {
	// The lookup before the second call takes too long, and ignores its context.
	for lookup, again := range map[time.Duration]bool{0: true, 30 * time.Second: true, 42 * time.Second: false} {
		scenario(t, func(w *fixture) {
			called := 0
			p := w.start(w.newHandler(func(t *bankHandler) {
				t.enableDedup()
				t.perform = func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
					called++
					<-ctx.Done()
					tm := w.store.Identity().Timings
					if left := w.row(c.OperationID).LeaseUntil.Sub(w.now()); left < tm.LeaseMargin+tm.ClockStepBound {
						w.Errorf("call %d ended %v before the lease", called, left)
					}
					return pawl.Outcome{}, ctx.Err()
				}
				t.find = func(context.Context, pawl.Call[credit]) (credit, pawl.Outcome, error) {
					time.Sleep(lookup)
					return credit{}, pawl.Absent(), nil
				}
			}))
			_, err := p.Execute(w.Context(), keyRequest("order-17"))
			w.wantErr("Execute", err, pawl.ErrPending)
			time.Sleep(10 * time.Minute) // until the call window has ended
			synctest.Wait()
			if (called > 1) != again {
				w.Errorf("a lookup of %v: %d calls, want more than one: %v", lookup, called, again)
			}
		})
	}
}

// An explicit FirstCallWithin applies to every permit, and to every confirmation of a permit.
func TestCase_CF14_ALatePermitIsntUsed(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.store = w.storeWith(timings.Timings{FirstCallWithin: time.Second})
		p := w.start()
		p.conn.setFaults(slowCommits(1500 * time.Millisecond))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		op := w.wantOutcome(p, keyRequest("order-17"), pawl.StatusFailed, 0) // when the call window ends [E5]
		if !strings.Contains(op.Reason, "never started") || w.bank.callCount() != 0 {
			w.Errorf("%d calls, and the reason %q", w.bank.callCount(), op.Reason)
		}
	})
}

func TestCase_CD6_AProcessIsKilled(t *testing.T) {
	for moment, c := range map[string]struct {
		admitting bool          // killed before the response to the admission
		latency   time.Duration // how long the call is in flight
	}{
		"after the admission":          {admitting: true},
		"while the call is on its way": {latency: 20 * time.Second},
		"after the provider's success": {},
	} {
		for _, recoverable := range []bool{true, false} { // with lookups and idempotency support, or with neither
			t.Run(fmt.Sprintf("%s, helpful=%v", moment, recoverable), func(t *testing.T) {
				scenario(t, func(w *fixture) { runKillScenario(w, c.admitting, c.latency, recoverable) })
			})
		}
	}
}

func runKillScenario(w *fixture, admitting bool, latency time.Duration, recoverable bool) {
	next := w.newHandler((*bankHandler).enableDedup)
	if !recoverable {
		w.bank.keyTTL = 0
		next = pawl.Handle[credit](noFindHandler{bankHandler{bank: w.bank}})
	}
	var victim *process
	victim = w.start(w.newHandler(func(t *bankHandler) {
		t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
			victim.conn.killed.Store(true)
			w.inFlight.Go(func() { time.Sleep(latency); w.bank.create(c.OperationID, c.Intent) })
			return pawl.Outcome{}, errors.New("killed")
		}
	}))
	if admitting {
		victim.conn.setFaults(faultOn("Admit", fault{after: time.Second}))
		w.inFlight.Go(func() { time.Sleep(time.Second / 2); victim.conn.killed.Store(true) })
	}
	if _, err := victim.Execute(w.Context(), keyRequest("order-17")); err == nil {
		w.Error("a killed process reported a success")
	}
	p := w.start(next)
	if recoverable {
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		return
	}
	credits := 1
	if admitting {
		credits = 0
	}
	op := w.wantOutcome(p, keyRequest("order-17"), pawl.StatusNeedsReconciliation, credits)
	_, err := admin.Resolve(w.Context(), w.store, op.ID, admin.Resolution{
		Succeeded: credits > 0, By: "bob", Reason: "the bank's records", MayStillRun: true,
	})
	w.must(err)
}

func TestCase_CD7_TheOutcomeCantBeWritten(t *testing.T) {
	scenario(t, func(w *fixture) {
		// only this process knows the outcome
		p := w.start(pawl.Handle[credit](noFindHandler{bankHandler{bank: w.bank}}))
		p.conn.setFaults(func(call string) fault { return fault{fail: call == "Report" || call == "Change"} })
		longCtx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		_, err := p.Execute(longCtx, keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		w.must(longCtx.Err()) // it answered by itself
		p.conn.setFaults(nil)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		if w.bank.callCount() != 1 {
			w.Errorf("%d calls, want 1", w.bank.callCount())
		}
	})
}

func TestCase_CD8_ALookupFindsNothingYet(t *testing.T) { // [E2]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.inFlight.Go(func() { time.Sleep(2 * time.Hour); w.bank.create(c.OperationID, c.Intent) })
				<-ctx.Done()
				return pawl.Outcome{}, ctx.Err()
			}
		}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		op := w.wantOutcome(p, keyRequest("order-17"), pawl.StatusNeedsReconciliation, 0)
		time.Sleep(2 * time.Hour)
		w.must(p.Observe(w.Context(), pawl.Observation{
			OperationID: op.ID, Intent: credit250, Outcome: pawl.Succeeded("cr_1"), Source: "webhook",
		}))
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		if w.bank.callCount() != 1 {
			w.Errorf("%d calls, want 1", w.bank.callCount())
		}
	})
}

func TestLaggingProviderRecordsDontCauseEscalation(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				return pawl.Outcome{}, errors.New("no answer")
			}
			created := time.Now()
			t.find = func(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
				if time.Since(created) < 15*time.Second {
					return credit{}, pawl.Absent(), nil
				}
				return c.Intent, pawl.Succeeded("cr_1"), nil
			}
		}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1) // without escalation
	})
}

// hangCalls makes the handler's calls hang.
func (w *fixture) hangCalls(t *bankHandler) {
	t.perform = func(ctx context.Context, _ pawl.Call[credit]) (pawl.Outcome, error) {
		<-ctx.Done()
		return pawl.Outcome{}, ctx.Err()
	}
}

func TestCase_CD9_ALookupFindsAnotherIntent(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			w.hangCalls(t)
			t.find = func(context.Context, pawl.Call[credit]) (credit, pawl.Outcome, error) {
				return credit{"A-1187", "2500.00"}, pawl.Succeeded("cr_9"), nil
			}
		}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		if op := w.wantOutcome(p, keyRequest("order-17"), pawl.StatusConflict, 0); op.Result != "" ||
			!op.DuplicateSuspected {
			w.Errorf("the operation is %+v, want no result, and a mark", op)
		}
	})
}

func TestCase_CD10_TheProviderAnswersTooLate(t *testing.T) {
	scenario(t, func(w *fixture) {
		calls, healthyAt := 0, time.Now().Add(20*time.Minute)
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.enableDedup()
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				calls++
				return pawl.Outcome{}, errors.New("no answer")
			}
			t.find = func(context.Context, pawl.Call[credit]) (credit, pawl.Outcome, error) {
				if time.Now().Before(healthyAt) {
					return credit{}, pawl.Outcome{}, errors.New("no answer")
				}
				return credit{}, pawl.Absent(), nil
			}
		}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusNeedsReconciliation, 0)
		if calls != 1 {
			w.Errorf("%d calls, want 1: the provider can have forgotten the key", calls)
		}
	})
}

func TestCase_CD12_CloseWaitsForCallsAndRejectsNewWork(t *testing.T) { // [E7]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(5 * time.Second)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		var requests sync.WaitGroup
		for i := range 50 {
			requests.Go(func() { _, err := p.Execute(w.Context(), keyRequest(fmt.Sprint("order-", i))); w.must(err) })
		}
		time.Sleep(time.Second)
		w.must(p.Close())
		requests.Wait()
		if w.bank.callCount() != 50 {
			w.Errorf("%d calls, want 50", w.bank.callCount())
		}
		_, err := p.Execute(w.Context(), keyRequest("late"))
		w.wantErr("a request after Close", err, pawl.ErrNotConfirmed)

		p = w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(10 * time.Minute) // it ignores its context
				return pawl.Outcome{}, nil
			}
		}))
		requests.Go(func() { _, _ = p.Execute(w.Context(), keyRequest("hanging")) })
		time.Sleep(time.Second)
		w.wantErr("Close with a handler that hangs", p.Close(), pawl.ErrUnavailable)
		requests.Wait()
	})
}

func TestCase_CD14_CF5_AHandlerThatBreaks(t *testing.T) {
	for name, perform := range map[string]func() (pawl.Outcome, error){
		"an error":                  func() (pawl.Outcome, error) { return pawl.Outcome{}, &leakyError{"secret"} },
		"an outcome and an error":   func() (pawl.Outcome, error) { return pawl.Succeeded("cr_1"), &leakyError{"secret"} },
		"the zero outcome":          func() (pawl.Outcome, error) { return pawl.Outcome{}, nil },
		"Absent, which is for Find": func() (pawl.Outcome, error) { return pawl.Absent(), nil },
		"a panic": func() (pawl.Outcome, error) {
			credits := map[string]map[string]int{}
			credits["A-1187"]["secret"]++
			return pawl.Succeeded(""), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(w *fixture) {
				w.config.Passive = true
				p := w.start(pawl.Handle[credit](bankHandler{
					perform: func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) { return perform() },
				}))
				op, err := p.Execute(w.Context(), keyRequest("order-17"))
				w.wantErr("Execute", err, pawl.ErrPending)
				if op.Status != pawl.StatusUnknown ||
					name == "Absent, which is for Find" && !strings.Contains(op.Reason, "Absent") {
					w.Errorf("the operation is %s (%s), want unknown", op.Status, op.Reason)
				}
				if strings.Contains(w.log(), "secret") {
					w.Error("the log has the error's text [S2]")
				}
				hasErrorEvent := w.hasEvent(func(e pawl.Event) bool { return e.Type == pawl.EventCall && e.Err != nil })
				switch name {
				case "a panic":
					if !hasErrorEvent || !strings.Contains(w.log(), "runtime.plainError") ||
						!strings.Contains(w.log(), "recovery_test.go") {
						w.Errorf("the log lacks the panic's type or stack:\n%s", w.log())
					}
				case "an error":
					if !hasErrorEvent || !strings.Contains(w.log(), "leaky") {
						w.Errorf("the log lacks the error's type:\n%s", w.log())
					}
				}
			})
		})
	}
}

// leakyError is an error whose text must not be logged.
type leakyError struct{ text string }

func (e *leakyError) Error() string { return e.text }

func TestCase_CD15_DeclinedCallFailsWithoutRetry(t *testing.T) {
	scenario(t, func(w *fixture) {
		calls := 0
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				calls++
				return pawl.Failed("declined"), nil
			}
		}))
		r := w.issue(p, "ticket-42")
		for range 2 {
			op, err := p.Execute(w.Context(), r)
			w.wantErr("Execute", err, pawl.ErrFailed)
			if op.Reason != "declined" || calls != 1 {
				w.Errorf("the reason is %q after %d calls", op.Reason, calls)
			}
		}
	})
}

func TestCase_CD17_TimingsThatDontFit(t *testing.T) {
	_, err := memstore.New(&memstore.Options{
		Timings: timings.Timings{ExecutionLease: 9 * time.Second, RecoveryLease: 8 * time.Second},
	})
	if driver.ClassOf(err) != pawl.ErrMisconfigured {
		t.Errorf("got %v, want ErrMisconfigured", err)
	}
	for _, part := range []string{"ExecutionLease", "9s", "RecoveryLease", "8s", "31s", "41s"} {
		if !strings.Contains(fmt.Sprint(err), part) {
			t.Errorf("%q lacks %s", err, part)
		}
	}
	scenario(t, func(w *fixture) {
		short := w.newHandler(func(t *bankHandler) {
			t.timings = timings.Kind{CallTimeout: 11 * 365 * 24 * time.Hour, Provider: deduplication}
		})
		_, err := pawl.New(w.Context(), w.store, nil, short)
		w.wantErr("New", err, pawl.ErrMisconfigured)
		if !strings.Contains(err.Error(), "CallTimeout must be at most 58s") {
			w.Errorf("%q doesn't give the longest timeout", err)
		}
	})
}

func TestAFailureWithNullSettlesNothing(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start()
		op, _ := pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest("order-17"),
			func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.Outcome{}, nil
			})
		null, err := pawl.NewIntent(op.Kind, []byte(`{"account":"A-1187","amount":null}`))
		w.must(err)
		w.must(p.Observe(w.Context(), pawl.Observation{
			OperationID: op.ID, Intent: null, Outcome: pawl.Failed("declined"), Source: "webhook",
		}))
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusUnknown, 0)
	})
}

func TestOutcomeWakesAWaiterBeforeItsNextPoll(t *testing.T) {
	scenario(t, func(w *fixture) {
		answered := make(chan struct{})
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				<-answered
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		r, ended := keyRequest("slow"), make(chan error, 2)
		for _, call := range []func(context.Context, pawl.Request) (pawl.Operation, error){p.Execute, p.Wait} {
			go func() {
				_, err := call(w.Context(), r)
				ended <- err
			}()
			synctest.Wait()
		}
		close(answered)
		if synctest.Wait(); len(ended) != 2 { // no time has passed
			w.Errorf("%d of 2 calls have ended", len(ended))
		}
		w.must(errors.Join(<-ended, <-ended))
	})
}

func TestWaitBlocksUntilAnOperatorResolves(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.Outcome{}, errors.New("connection reset")
			}
		}))
		r := keyRequest("lost")
		op, err := p.Execute(w.Context(), r)
		w.wantErr("a lost call", err, driver.ErrPending)

		waited := make(chan error, 1)
		go func() {
			_, err := p.Wait(w.Context(), r)
			waited <- err
		}()
		time.Sleep(20 * time.Minute)
		synctest.Wait() // a lookup that is due now must not find the credit below
		if status := w.row(op.ID).Status; status != driver.NeedsReconciliation || len(waited) > 0 {
			w.Errorf("the operation is %v, and %d waits have ended", status, len(waited))
		}
		w.bank.create(op.ID, r.Intent.(credit))
		resolution := admin.Resolution{Succeeded: true, By: "olga", Reason: "paid"}
		_, err = admin.Resolve(w.Context(), w.store, op.ID, resolution)
		w.must(err)
		w.must(<-waited)
	})
}

// Recovery reads a second batch if it has skipped an operation that its own process is still running.
func TestHungCallDoesNotRaiseRecoveryConcurrency(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		var calls atomic.Int32
		release := make(chan struct{})
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				calls.Add(1)
				<-release
				return pawl.Failed("declined"), nil
			}
		}))
		var running sync.WaitGroup
		defer running.Wait()
		defer close(release)
		unsent := performFunc(func(context.Context) (pawl.Outcome, error) { return pawl.NotSent("offline"), nil })
		recoverUnsent := func(prefix string, count int) {
			for i := range count {
				_, err := pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest(fmt.Sprint(prefix, i)), unsent.Perform)
				w.wantErr("an unsent call", err, driver.ErrPending)
			}
			time.Sleep(time.Second) // the backoff
			running.Go(func() { _ = p.Recover(w.Context()) })
			synctest.Wait()
		}
		recoverUnsent("hung", 1)
		time.Sleep(time.Minute) // its lease ends, which frees its slot

		recoverUnsent("later", 3*core.DefaultSlots)
		if recovering := calls.Load() - 1; recovering != core.DefaultSlots {
			w.Errorf("recovery makes %d calls at once, want %d", recovering, core.DefaultSlots)
		}
	})
}
