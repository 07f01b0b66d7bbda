package core_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/timings"
)

// These tests follow an operation whose owner has reported "not sent".

// describeOperation returns the state and log that an operator sees, without times and fencing tokens.
func describeOperation(w *fixture, id string) string {
	o := w.row(id)
	s := fmt.Sprintf("%v, standing %d, %q:", o.Status, o.Permits, o.Reason)
	log, err := w.store.Entries(w.Context(), uuid.MustParse(id))
	w.must(err)
	for _, e := range log {
		s += fmt.Sprintf(" [%s by %s: %s]", e.Type, e.Source, e.Outcome)
	}
	return s
}

// A retry of a "not sent" report that was already saved must not suggest that another owner's call wasn't sent.
func TestRetriedNotSentReportDoesNotMisleadOperator(t *testing.T) { // [G3]
	scenario(t, func(w *fixture) {
		w.store = w.storeWith(timings.Timings{})
		w.config.Passive = true
		a := w.start(pawl.Handle[credit](noFindHandler{bankHandler{
			bank: w.bank,
			perform: func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.NotSent("no connection"), nil
			},
		}}))
		w.config.Passive = false
		b := w.start(pawl.Handle[credit](noFindHandler{bankHandler{
			bank: w.bank,
			perform: func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				return pawl.Outcome{}, errors.New("no response")
			},
		}}))
		var changes atomic.Int32
		until := time.Now().Add(20 * time.Second)
		a.conn.setFaults(func(call string) fault {
			if call != "Change" {
				return fault{}
			}
			first := changes.Add(1) == 1
			return fault{lose: first, fail: !first && time.Now().Before(until)}
		})
		_, _ = a.Execute(w.Context(), keyRequest("order-17"))
		time.Sleep(time.Minute)
		op, _ := b.Status(w.Context(), keyRequest("order-17"))
		log, _ := w.store.Entries(w.Context(), uuid.MustParse(op.ID))
		for _, e := range log {
			if e.Outcome == "not sent" {
				w.Errorf("%d credits, and the person reads: %s", w.bank.creditCount(op.ID), describeOperation(w, op.ID))
			}
		}
	})
}

func TestFunctionRunsAfterAFailedTakeover(t *testing.T) { // [G3]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.startNoFind()
		var changes atomic.Int32
		p.conn.setFaults(func(call string) fault {
			if call == "Admit" {
				return fault{after: 40 * time.Second} // longer than the lease
			}
			return fault{fail: call == "Change" && changes.Add(1) == 3} // confirm, not sent, takeover
		})
		_, _ = pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest("order-17"), bankHandler{bank: w.bank}.Perform)
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
	})
}

// If another owner has called meanwhile, the request leaves the operation to recovery, which looks it up.
func TestRequestRetakesOnlyWhatWasNotCalled(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.store = w.storeWith(timings.Timings{})
		w.config.Passive = true
		a := w.start() // has Find
		b := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				return pawl.Outcome{}, errors.New("no response")
			}
		}))
		var changes atomic.Int32
		a.conn.setFaults(func(call string) fault {
			if call == "Admit" {
				return fault{after: 40 * time.Second}
			}
			if call == "Change" && changes.Add(1) == 3 { // the takeover waits for its turn
				return fault{before: 3 * time.Second}
			}
			return fault{}
		})
		start := time.Now()
		_, _ = a.Execute(w.Context(), keyRequest("order-17"))
		time.Sleep(41*time.Second - time.Since(start))
		w.must(b.Recover(w.Context()))
		time.Sleep(10 * time.Second)
		if op, _ := b.Status(w.Context(), keyRequest("order-17")); op.Status != pawl.StatusUnknown {
			w.Errorf("Find would return the credit, but the operation is %s", describeOperation(w, op.ID))
		}
	})
}

func TestSlowStore_MiddlewareAfterNotSent(t *testing.T) { // [G1]
	scenario(t, func(w *fixture) {
		p := w.start()
		middleware := idempotency.New(p.Gate, func(*http.Request) pawl.Caller { return ana }, nil)
		created := http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
			w.bank.create(idempotency.OperationID(r.Context()), credit250)
			response.WriteHeader(http.StatusCreated)
		})
		send := func() int {
			request, response := httptest.NewRequest(http.MethodPost, "/credits", nil), httptest.NewRecorder()
			request.Header.Set("Idempotency-Key", "order-17")
			middleware(created).ServeHTTP(response, request)
			return response.Code
		}
		p.conn.setFaults(func(call string) fault { return fault{lose: call == "Admit", after: time.Millisecond} })
		codes := []int{send()}
		time.Sleep(time.Second)
		p.conn.setFaults(slowCommits(7 * time.Second))
		for range 4 {
			time.Sleep(40 * time.Second)
			codes = append(codes, send())
		}
		time.Sleep(time.Minute)
		if w.bank.callCount() != 1 {
			w.Errorf("%d calls after the responses %v", w.bank.callCount(), codes)
		}
	})
}

// Only this process knows the outcome, so it retries after any error that isn't a verdict [G3, M3].
func TestSuccessOutlastsAStoreThatRejectsReports(t *testing.T) {
	for name, rejection := range map[string]error{
		"a wrong setting":   driver.Errorf(driver.ErrMisconfigured, "synchronous_standby_names is empty"),
		"not confirmed":     driver.Errorf(driver.ErrNotConfirmed, "no standby has confirmed"),
		"an internal error": errors.New("the disk is full"),
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(w *fixture) {
				p := w.startNoFind()
				until := time.Now().Add(10 * time.Second)
				p.conn.setFaults(func(call string) fault {
					if (call == "Report" || call == "Change") && time.Now().Before(until) {
						return fault{reject: rejection}
					}
					return fault{}
				})
				_, _ = p.Execute(w.Context(), keyRequest("order-17"))
				w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)
			})
		})
	}
}

// An owner can't know whether a write that failed has recorded its permit, so it must release that permit if it makes
// no call [G3].
func TestOwnerReleasesAPermitWhoseResponseWasLost(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		first := w.start(pawl.Handle[credit](noFindHandler{bankHandler{
			bank: w.bank,
			perform: func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.NotSent("no connection"), nil
			},
		}}))
		op, _ := first.Execute(w.Context(), keyRequest("order-17"))
		time.Sleep(10 * time.Second) // until recovery is due

		second := w.start(pawl.Handle[credit](noFindHandler{bankHandler{bank: w.bank}}))
		second.conn.setFaults(func(call string) fault {
			return fault{lose: call == "Change" && w.row(op.ID).Takeovers > 0}
		})
		var recovery sync.WaitGroup
		recovery.Go(func() { _ = second.Recover(w.Context()) }) // it fails, because the gate closes
		time.Sleep(time.Second)
		if w.row(op.ID).Permits != 1 {
			w.Fatalf("the lost write recorded no permit: %s", describeOperation(w, op.ID))
		}
		w.must(second.Close())
		recovery.Wait()

		w.config.Passive = false
		w.wantOutcome(w.start(pawl.Handle[credit](noFindHandler{bankHandler{bank: w.bank}})), keyRequest("order-17"),
			pawl.StatusSucceeded, 1)
	})
}

// Clients report an admitted operation that has a reason as "nothing has run yet" [A6].
func TestSecondCallThatWasNotSentLeavesTheOutcomeUnknown(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		crashed := w.start(pawl.Handle[credit](bankHandler{bank: w.bank}))
		crashed.conn.setFaults(func(call string) fault { return fault{fail: call != "Admit"} })
		op, _ := crashed.Execute(w.Context(), keyRequest("order-17"))
		w.must(crashed.Close())
		time.Sleep(time.Minute)

		next := w.start(pawl.Handle[credit](idempotentWithoutLookup{noFindHandler{bankHandler{
			bank: w.bank,
			perform: func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.NotSent("no connection"), nil
			},
		}}}))
		w.must(next.Recover(w.Context()))
		if got, _ := next.Status(w.Context(), keyRequest("order-17")); got.Status != pawl.StatusUnknown ||
			w.bank.creditCount(op.ID) != 1 {
			w.Errorf("with %d credits, the operation is %s", w.bank.creditCount(op.ID), describeOperation(w, op.ID))
		}
	})
}
