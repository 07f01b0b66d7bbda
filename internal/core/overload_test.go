package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// throttledStore is a store that writes 200 times a second, in order. It drops what would wait for two seconds.
type throttledStore struct {
	driver.Store
	mu        sync.Mutex
	busyUntil time.Time
}

func (s *throttledStore) throttle(errClass driver.Class) error {
	s.mu.Lock()
	wait := max(0, time.Until(s.busyUntil))
	if wait <= 2*time.Second {
		s.busyUntil = time.Now().Add(wait + 5*time.Millisecond)
	}
	s.mu.Unlock()
	time.Sleep(min(wait, 2*time.Second) + 5*time.Millisecond)
	if wait > 2*time.Second {
		return driver.Errorf(errClass, "the request waited too long")
	}
	return nil
}

func (s *throttledStore) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	if err := s.throttle(driver.ErrNotConfirmed); err != nil {
		return driver.Operation{}, false, err
	}
	return s.Store.Admit(ctx, n)
}

func (s *throttledStore) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	if err := s.throttle(driver.ErrUnavailable); err != nil {
		return err
	}
	return s.Store.Change(ctx, id, decide)
}

// Report saves nothing, so that every outcome goes through Change.
func (*throttledStore) Report(context.Context, driver.Report) (bool, error) { return false, nil }

// loadStats is what the callers of one period saw.
type loadStats struct {
	mu                      sync.Mutex
	accepted, refused, slow int // slow: refused after a wait
	longest                 time.Duration
}

// sendLoad sends requests at a steady rate, and doesn't wait for their responses.
func (w *fixture) sendLoad(p *process, callers *sync.WaitGroup, name string, perSecond, seconds int) *loadStats {
	l := &loadStats{}
	for i := range perSecond * seconds {
		callers.Go(func() {
			begun := time.Now()
			_, err := p.Execute(w.Context(), keyRequest(fmt.Sprint(name, i)))
			l.mu.Lock()
			defer l.mu.Unlock()
			l.longest = max(l.longest, time.Since(begun))
			if driver.ReasonOf(err) != rules.ReasonOverloaded || !errors.Is(err, pawl.ErrNotConfirmed) {
				l.accepted++
				return
			}
			l.refused++
			if time.Since(begun) > 0 {
				l.slow++
			}
		})
		time.Sleep(time.Second / time.Duration(perSecond))
	}
	return l
}

func TestOverloadShedsNewWorkAndFinishesAdmittedWork(t *testing.T) { // [G2]
	scenario(t, func(w *fixture) {
		const capacity = 100
		w.config.OnEvent = nil
		w.wrap = func(*storeConn) driver.Store { return &throttledStore{Store: w.store} }
		p := w.startNoFind()
		var callers sync.WaitGroup
		burst := w.sendLoad(p, &callers, "burst ", 5*capacity, 30)
		burstCalls := w.bank.callCount()
		cooldown := w.sendLoad(p, &callers, "calming ", 70, 15)
		steady := w.sendLoad(p, &callers, "calm ", 70, 10)
		callers.Wait()
		time.Sleep(time.Minute)
		if burstCalls < capacity*30*8/10 {
			w.Errorf("%d calls in 30 s of overload, and the store can take %d a second", burstCalls, capacity)
		}
		if burst.refused == 0 || burst.slow > burst.refused/10 {
			w.Errorf("of %d refusals, %d came after a wait", burst.refused, burst.slow)
		}
		if steady.refused > 0 || steady.longest > 50*time.Millisecond {
			w.Errorf("15 s after the overload, %d requests are refused, and one takes %v", steady.refused,
				steady.longest)
		}
		facts, err := admin.Check(w.Context(), w.store)
		w.must(err)
		if accepted := burst.accepted + cooldown.accepted + steady.accepted; w.bank.callCount() != accepted ||
			facts.Unsettled != 0 {
			w.Errorf("%d requests were accepted, and %d called; %d operations are unsettled",
				accepted, w.bank.callCount(), facts.Unsettled)
		}
		if lines := strings.Count(w.log(), "reason=overloaded"); lines == 0 || lines > 45 {
			w.Errorf("the log has %d lines about the overload, want one a second", lines)
		}
	})
}

// No request is rejected in a burst that the store can process within the callers' timeout.
func TestShortBurstGetsThrough(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.startNoFind()
		p.conn.setFaults(slowCommits(10 * time.Millisecond))
		var callers sync.WaitGroup
		for i := range 2000 {
			callers.Go(func() {
				if _, err := p.Execute(w.Context(), keyRequest(fmt.Sprint("order-", i))); err != nil {
					w.addViolationf("request %d: %v", i, err)
				}
			})
		}
		callers.Wait()
	})
}

// Writes that hang on a dead connection don't keep new requests from a store that works.
func TestDeadConnectionIsNoOverload(t *testing.T) { // [G2]
	scenario(t, func(w *fixture) {
		p := w.startNoFind()
		var admissions atomic.Int32
		p.conn.setFaults(func(call string) fault {
			if call == "Admit" && admissions.Add(1) <= 256 {
				return fault{before: 20 * time.Second}
			}
			return fault{}
		})
		var callers sync.WaitGroup
		w.sendLoad(p, &callers, "hanging ", 256, 4)
		later := w.sendLoad(p, &callers, "later ", 256, 1)
		callers.Wait()
		if later.refused > 0 {
			w.Errorf("%d requests are refused, three seconds after the last write began to hang", later.refused)
		}
	})
}

// A store that doesn't say whether it wrote makes the gate look for each row. That must end soon after the outage.
func TestAdmitsAgainAfterAnOutage(t *testing.T) { // [G2]
	scenario(t, func(w *fixture) {
		w.config.OnEvent = nil
		p := w.startNoFind()
		p.conn.setFaults(func(string) fault { return fault{fail: true} })
		var callers sync.WaitGroup
		outage := w.sendLoad(p, &callers, "outage ", 1000, 5)
		p.conn.setFaults(nil)
		time.Sleep(2 * time.Second)
		later := w.sendLoad(p, &callers, "later ", 100, 1)
		callers.Wait()
		if outage.accepted > 256 || later.refused > 0 {
			w.Errorf("%d admissions are unconfirmed, and %d requests are refused two seconds after the outage",
				outage.accepted, later.refused)
		}
	})
}

func TestCloseDoesNotWaitForASearch(t *testing.T) { // [E7]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.startNoFind()
		p.conn.setFaults(func(call string) fault {
			if call == "Admit" {
				return fault{fail: true}
			}
			return fault{before: time.Minute}
		})
		_, _ = p.Execute(w.Context(), keyRequest("order-17"))
		time.Sleep(time.Second)
		closing := time.Now()
		w.must(p.Close())
		if took := time.Since(closing); took > 4*time.Second {
			w.Errorf("Close took %v on a silent store", took)
		}
	})
}

// hangingPrecheck never answers for the account "stuck".
type hangingPrecheck struct{ bankHandler }

func (hangingPrecheck) Precheck(ctx context.Context, c pawl.Call[credit]) error {
	if c.Intent.Account == "stuck" {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestHangingPrechecksDontStarveApprovedActions(t *testing.T) { // [Q9]
	scenario(t, func(w *fixture) {
		w.store = w.storeWith(timings.Timings{})
		w.wrap = func(*storeConn) driver.Store { return w.store } // a link keeps no requests for approval
		p := w.start(pawl.Handle[credit](hangingPrecheck{bankHandler{bank: w.bank}}))
		desk, err := approvals.New(w.Context(), p.Gate, approvals.Rule{Kind: "credit.create"})
		w.must(err)
		for i := range 70 {
			w.approve(desk, fmt.Sprint("stuck-", i), credit{"stuck", "1.00"})
		}
		time.Sleep(time.Millisecond)
		w.approve(desk, "ticket-42", credit250)
		time.Sleep(time.Minute)
		if w.bank.callCount() != 1 {
			w.Errorf("%d calls", w.bank.callCount())
		}
	})
}

// failingPrecheck rejects every action before a given time.
type failingPrecheck struct {
	bankHandler
	until time.Time
}

func (p failingPrecheck) Precheck(context.Context, pawl.Call[credit]) error {
	if time.Now().Before(p.until) {
		return errors.New("the account is locked")
	}
	return nil
}

func TestApprovedActionIsRetriedAfterAFailedStart(t *testing.T) { // [Q9]
	scenario(t, func(w *fixture) {
		w.store = w.storeWith(timings.Timings{})
		w.wrap = func(*storeConn) driver.Store { return w.store } // a link keeps no requests for approval
		p := w.start(pawl.Handle[credit](failingPrecheck{bankHandler{bank: w.bank}, time.Now().Add(30 * time.Second)}))
		desk, err := approvals.New(w.Context(), p.Gate, approvals.Rule{Kind: "credit.create"})
		w.must(err)
		w.approve(desk, "ticket-42", credit250)
		time.Sleep(time.Minute)
		if calls := w.bank.callCount(); calls != 1 {
			w.Errorf("got %d provider calls, want 1", calls)
		}
	})
}

// If only writes fail, as on a full disk, the searches for their rows must not fill the concurrency limiter.
func TestAdmitsAgainAfterFailedWrites(t *testing.T) { // [G2]
	scenario(t, func(w *fixture) {
		w.config.OnEvent = nil
		p := w.startNoFind()
		p.conn.setFaults(faultOn("Admit", fault{fail: true}))
		var callers sync.WaitGroup
		w.sendLoad(p, &callers, "full ", 1000, 6)
		p.conn.setFaults(nil)
		later := w.sendLoad(p, &callers, "later ", 100, 1)
		callers.Wait()
		if later.refused > 0 {
			w.Errorf("%d requests are refused after the store writes again", later.refused)
		}
	})
}
