package core_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// wantStatus checks the status of a request's operation now, and the number of calls so far.
func (w *fixture) wantStatus(p *process, r pawl.Request, want pawl.Status, calls int) {
	w.Helper()
	if op, _ := p.Status(w.Context(), r); op.Status != want || w.bank.callCount() != calls {
		w.Errorf("the operation is %q after %d calls, want %q after %d", op.Status, w.bank.callCount(), want, calls)
	}
}

func TestAfterACrashOnlyRecoveryCalls(t *testing.T) { // [A2, E5]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		victim, other := w.start(), w.start(w.newHandler((*bankHandler).enableDedup))
		r := w.issue(other, "ticket-42")
		victim.conn.setFaults(faultOn("Admit", fault{after: time.Second}))
		w.inFlight.Go(func() { time.Sleep(time.Second / 2); victim.conn.killed.Store(true) })
		_, err := victim.Execute(w.Context(), r)
		w.wantErr("the process that died", err, pawl.ErrNotConfirmed)
		for range 2 { // within its lease, and after it
			_, err = other.Execute(w.Context(), r)
			w.wantErr("the repeated request", err, pawl.ErrPending)
			w.wantStatus(other, r, pawl.StatusAdmitted, 0)
			time.Sleep(time.Minute)
		}
		w.wantErr("a revocation of the used grant",
			other.Revoke(w.Context(), r.Under, pawl.Revocation{By: "bob"}), pawl.ErrRefused)
		w.must(other.Recover(w.Context()))
		w.wantStatus(other, r, pawl.StatusSucceeded, 1)
	})
}

func TestAnUnreachableStoreRunsNothing(t *testing.T) { // [A6]
	scenario(t, func(w *fixture) {
		p := w.start()
		r := w.issue(p, "ticket-42")
		p.conn.setFaults(func(string) fault { return fault{fail: true} })
		_, err := p.Execute(w.Context(), r)
		w.wantErr("the request", err, pawl.ErrNotConfirmed)
		time.Sleep(5 * time.Minute)
		p.conn.setFaults(nil)
		w.wantStatus(p, r, "", 0)
		_, err = p.Execute(w.Context(), r)
		w.must(err)
		w.wantStatus(p, r, pawl.StatusSucceeded, 1)
	})
}

func TestRecoveryFindsASuccessThatWasNotWritten(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p, other := w.start(), w.start()
		r := w.issue(p, "ticket-42")
		p.conn.setFaults(func(call string) fault { return fault{fail: call == "Report" || call == "Change"} })
		_, err := p.Execute(w.Context(), r)
		w.wantErr("the request", err, pawl.ErrPending)
		time.Sleep(time.Minute)
		w.wantStatus(other, r, pawl.StatusAdmitted, 1)
		w.must(other.Recover(w.Context()))
		w.wantStatus(other, r, pawl.StatusSucceeded, 1)
	})
}

func TestASuspendedOwnersTimeoutKeepsTheRecoveredSuccess(t *testing.T) { // [M2, O1]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		sleeper := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				time.Sleep(2 * time.Minute)
				return pawl.Outcome{}, errors.New("no response")
			}
		}))
		other := w.start()
		r := w.issue(other, "ticket-42")
		var request sync.WaitGroup
		request.Go(func() { _, _ = sleeper.Execute(w.Context(), r) })
		time.Sleep(time.Minute)
		w.must(other.Recover(w.Context()))
		recovered, err := other.Status(w.Context(), r)
		w.must(err)
		time.Sleep(5 * time.Minute)
		request.Wait()
		if op := w.wantOutcome(other, r, pawl.StatusSucceeded, 1); op.Result == "" ||
			op.Result != recovered.Result || op.DuplicateSuspected {
			w.Errorf("after the late report, the operation is %+v, want %+v", op, recovered)
		}
	})
}

// TestNoPurgeFreesASignedGrant presents a used and a revoked grant after each purge, under the shortest retention
// [P1, R3].
func TestNoPurgeFreesASignedGrant(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		w.store = w.storeWith(timings.Timings{MaxGrantLifetime: time.Minute, RetainOperations: 100 * time.Second})
		time.Sleep(time.Minute) // a new store refuses other issuers
		p := w.start()
		sign := func(id string) pawl.Token {
			return w.sign(func(g *driver.SignedGrant) { g.ID, g.ExpiresAt = id, g.IssuedAt.Add(time.Minute) })
		}
		used, revoked := sign("used"), sign("revoked")
		w.must(p.Revoke(w.Context(), revoked, pawl.Revocation{By: "bob"}))
		for range 120 {
			for _, token := range []pawl.Token{used, revoked} {
				_, _ = p.Execute(w.Context(), pawl.Request{Under: token, Caller: ana})
			}
			time.Sleep(time.Second)
			_, err := admin.Purge(w.Context(), w.store)
			w.must(err)
		}
		if w.bank.callCount() != 1 || len(w.operations()) != 0 {
			w.Errorf("%d calls, and %d operations are left; want one call, and both operations purged",
				w.bank.callCount(), len(w.operations()))
		}
	})
}

// insertsNothing is a store whose admissions write nothing, as during a rule that is released right afterward.
type insertsNothing struct {
	driver.Store
	rulesErr error
}

func (insertsNothing) Admit(context.Context, driver.NewOperation) (driver.Operation, bool, error) {
	return driver.Operation{}, false, nil
}

func (s insertsNothing) Guarded(context.Context) ([]string, error) { return nil, s.rulesErr }

func TestOnlyAKnownRuleRejectsAValidGrant(t *testing.T) { // [Q5]
	for _, rulesErr := range []error{nil, driver.ErrUnavailable} {
		scenario(t, func(w *fixture) {
			r := w.issue(w.start(), "ticket-42")
			p := w.startOn(&storeConn{Store: insertsNothing{Store: w.store, rulesErr: rulesErr}, fixture: w},
				w.newHandler(nil))
			_, err := p.Execute(w.Context(), r)
			w.wantErr("the request", err, pawl.ErrNotConfirmed)
		})
	}
}
