package core_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// click is what a web handler does with one click.
func click(w *fixture, p *process) error {
	grant, err := p.Issue(w.Context(), pawl.Approval{ID: "ticket-42", By: "bob", For: ana, Intent: credit250})
	if err != nil {
		return err
	}
	r := pawl.Request{Under: grant, Caller: ana}
	_, err = p.Execute(w.Context(), r)
	if errors.Is(err, pawl.ErrPending) {
		_, err = p.Wait(w.Context(), r)
	}
	return err
}

func TestCase_CA3_CF2_CF3_CF16_ManyClicksAreOneCredit(t *testing.T) {
	scenario(t, func(w *fixture) {
		slow := w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(time.Second) // the row came first, so the other clicks find it
				w.row(c.OperationID)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		})
		processes := []*process{w.start(slow), w.start(slow)}
		var clicks sync.WaitGroup
		for i := range 20 {
			clicks.Go(func() { w.must(click(w, processes[i%2])) })
		}
		clicks.Wait()
		if w.bank.callCount() != 1 || len(w.operations()) != 1 {
			w.Errorf("%d calls and %d operations, want one", w.bank.callCount(), len(w.operations()))
		}
	})
}

func TestCase_CF4_ARefusedConnectionIsTriedAgainSoon(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				if c.Attempt < 3 {
					return pawl.NotSent("connection refused"), nil
				}
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		start := time.Now()
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		if passed := time.Since(start); passed > 30*time.Second { // in the bubble's time
			w.Errorf("it took %v", passed)
		}
	})
}

// C-D18: the provider reads the call and drops the connection. net/http sends a request with an
// Idempotency-Key again, unless its GetBody is nil.
func TestCase_CD18_ADroppedConnection(t *testing.T) {
	t.Parallel()
	for _, repeatable := range []bool{false, true} {
		var created atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.Method == http.MethodPost {
				created.Add(1)
				panic(http.ErrAbortHandler)
			}
		}))
		defer server.Close()
		store, err := memstore.New(nil)
		if err != nil {
			t.Fatal(err)
		}
		gate, err := pawl.New(t.Context(), store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		op, err := pawl.ExecuteFunc(t.Context(), gate, keyRequest("order-17"),
			func(ctx context.Context, c pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
				// Open a connection for the next request to reuse.
				if r, err := server.Client().Get(server.URL); err == nil {
					_, _ = io.Copy(io.Discard, r.Body)
					_ = r.Body.Close()
				}
				r, err := http.NewRequestWithContext(ctx, http.MethodPost, server.URL, strings.NewReader("{}"))
				if err != nil {
					return pawl.Outcome{}, err
				}
				r.Header.Set("Idempotency-Key", c.OperationID)
				if !repeatable {
					r.GetBody = nil
				}
				_, err = server.Client().Do(r)
				return pawl.Succeeded(""), err
			})
		if !errors.Is(err, pawl.ErrPending) || op.Status != pawl.StatusUnknown {
			t.Errorf("got %s, %v; want unknown", op.Status, err)
		}
		if sentAgain := created.Load() > 1; sentAgain != repeatable {
			t.Errorf("GetBody=%v: %d calls arrived", repeatable, created.Load())
		}
	}
}

func TestCase_CF6_AKindThatNoProcessHandles(t *testing.T) { // [E6]
	scenario(t, func(w *fixture) {
		p := w.start()
		p.conn.setFaults(func(call string) fault { return fault{lose: true, fail: call != "Admit"} })
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrNotConfirmed)
		w.must(p.Close())
		p = w.start(pawl.Handle[pawl.Intent](refunds{w.bank}))
		time.Sleep(rules.AnnounceStalledAfter(w.store.Identity().Timings) + 2*time.Minute)
		op, err := p.Status(w.Context(), keyRequest("order-17"))
		w.wantErr("Status", err, pawl.ErrPending)
		stalled := func(e pawl.Event) bool { return e.Type == pawl.EventStalled && e.Operation == op.ID }
		facts, err := admin.Check(w.Context(), w.store)
		w.must(err)
		if !w.hasEvent(stalled) || !strings.Contains(w.log(), "stalled") || facts.Stalled != 1 {
			w.Errorf("event %v, %d stalled in Check, and this log:\n%s", w.hasEvent(stalled), facts.Stalled, w.log())
		}
		_, err = admin.Resolve(w.Context(), w.store, op.ID, admin.Resolution{
			By: "bob", Reason: "the bank has no such credit", MayStillRun: true,
		})
		w.must(err)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusFailed, 0)
	})
}

func TestCase_CA23_CF9_ABackupIsRestored(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		lookups := 0
		handler := w.newHandler(func(t *bankHandler) {
			t.find = func(_ context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
				lookups++
				recorded, _ := w.bank.find(c.OperationID)
				return recorded, pawl.Succeeded("cr_1"), nil
			}
		})
		p := w.start(handler)
		// The backup is made between the admission and the call.
		p.conn.setFaults(faultOn("Admit", fault{after: 200 * time.Millisecond}))
		var request sync.WaitGroup
		request.Go(func() { _, _ = p.Execute(w.Context(), keyRequest("order-17")) })
		time.Sleep(100 * time.Millisecond)
		backup := w.operations()
		request.Wait()
		p.conn.setFaults(nil)
		var used []pawl.Request
		for i := range 10 {
			r := w.issue(p, fmt.Sprint("ticket-", i))
			if i%2 == 0 {
				r.Under = w.sign(nil)
			}
			_, err := p.Execute(w.Context(), r)
			w.must(err)
			used = append(used, r)
		}
		calls := w.bank.callCount()
		w.restore(backup)
		w.must(admin.InvalidateGrants(w.Context(), w.store))
		p = w.start(handler)
		for _, r := range used {
			_, err := p.Execute(w.Context(), r)
			w.wantErr("a grant from before the restore", err, pawl.ErrRefused)
		}
		time.Sleep(time.Minute)
		w.must(p.Recover(w.Context()))
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		if w.bank.callCount() != calls || lookups != 1 {
			w.Errorf("%d calls before the restore, %d after it, and %d lookups", calls, w.bank.callCount(), lookups)
		}
	})
}

func TestCase_CF10_AProviderThatForgetsRefusals(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.enableDedup()
			t.perform = func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				if c.Attempt > 1 {
					return pawl.Failed("declined"), nil
				}
				w.inFlight.Go(func() { time.Sleep(2 * time.Minute); w.bank.create(c.OperationID, c.Intent) })
				<-ctx.Done()
				return pawl.Outcome{}, ctx.Err()
			}
		}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("Execute", err, pawl.ErrPending)
		// The operation must never be marked as failed, because the first call's credit still arrives.
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
		if op, _ := p.Status(w.Context(), keyRequest("order-17")); op.DuplicateSuspected {
			w.Error("the operation is marked")
		}
	})
}

// The last connections are broken when the gate closes, for example because the database was restarted too. An outcome
// that only this process knows is still saved [E7].
func TestCloseSavesOutcomeDespiteBrokenConnections(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(5 * time.Second)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		broken := 3
		p.conn.setFaults(func(call string) fault {
			if (call == "Report" || call == "Change") && broken > 0 {
				broken--
				return fault{fail: true}
			}
			return fault{}
		})
		var request sync.WaitGroup
		request.Go(func() { _, _ = p.Execute(w.Context(), keyRequest("order-17")) })
		time.Sleep(time.Second)
		w.must(p.Close())
		request.Wait()
		w.config.Passive = true // without recovery
		w.wantOutcome(w.start(), keyRequest("order-17"), pawl.StatusSucceeded, 1)
	})
}

func TestRestartedGateGivesWorkersTimeBeforeItLogsAStall(t *testing.T) { // [E6]
	scenario(t, func(f *fixture) {
		w := f.serveTasks(timings.Kind{})
		w.admit("a", "")
		time.Sleep(time.Hour)
		f.start(pawl.Handle[pawl.Intent](refunds{f.bank}))
		isStall := func(e pawl.Event) bool { return e.Type == pawl.EventStalled }
		time.Sleep(rules.AnnounceStalledAfter(f.store.Identity().Timings) - time.Minute)
		if f.hasEvent(isStall) {
			f.Error("it logs the stall before a worker can have reconnected")
		}
		time.Sleep(3 * time.Minute)
		if !f.hasEvent(isStall) {
			f.Error("it never logs the stall")
		}
	})
}
