package core_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
)

func TestCase_CA8_LostAdmission(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler((*bankHandler).enableDedup))
		r := w.issue(p, "ticket-42")
		// The row can be read, but no write is confirmed.
		p.conn.setFaults(func(call string) fault { return fault{lose: call != "Find"} })
		_, err := p.Execute(w.Context(), r)
		w.wantErr("the lost response", err, pawl.ErrNotConfirmed)
		time.Sleep(10 * time.Second)
		_, err = p.Execute(w.Context(), r)
		w.wantErr("the same request", err, pawl.ErrPending)
		if calls := w.bank.callCount(); calls != 0 {
			w.Errorf("%d calls, want none: nothing was confirmed [A3]", calls)
		}
		p.conn.setFaults(nil)
		time.Sleep(time.Hour)
		_, err = p.Execute(w.Context(), r)
		w.must(err) // the grant expired, and the operation is recorded
		w.wantOutcome(p, r, pawl.StatusSucceeded, 1)
	})
}

func TestCase_CA9_CD13_CallersLeaveAtAnyTime(t *testing.T) { // [E1]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(10 * time.Millisecond)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), ctx.Err()
			}
		}))
		p.conn.setFaults(func(string) fault { return fault{before: 5 * time.Millisecond, after: 5 * time.Millisecond} })
		seen := map[driver.Class]int{}
		for i := range 20 {
			r := keyRequest(fmt.Sprint("order-", i))
			ctx, cancel := context.WithTimeout(w.Context(), time.Duration(i+1)*2*time.Millisecond)
			_, err := p.Execute(ctx, r)
			cancel()
			seen[driver.ClassOf(err)]++
			time.Sleep(time.Second)
			w.wantOutcome(p, r, pawl.StatusSucceeded, 1)
		}
		canceled, cancel := context.WithCancel(w.Context())
		cancel()
		_, err := p.Execute(canceled, keyRequest("order-99"))
		w.wantErr("a caller who left before", err, pawl.ErrNotConfirmed)
		time.Sleep(time.Second)
		if len(w.operations()) != 20 {
			w.Errorf("%d operations, want 20", len(w.operations()))
		}
		if len(seen) != 3 || seen[""] == 0 || seen[pawl.ErrNotConfirmed] == 0 || seen[pawl.ErrPending] == 0 {
			w.Errorf("the callers got %v, want some successes, ErrNotConfirmed, and ErrPending", seen)
		}
	})
}

func TestCase_CA10_AUsedGrantIsRefusedToOthers(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		r := w.issue(p, "ticket-42")
		used, err := p.Execute(w.Context(), r)
		w.must(err)
		for _, c := range []pawl.Caller{
			{Principal: "eve", Tenant: "acme"},
			{Principal: "ana"},
			{Principal: "ana", Tenant: "acme", IdentityProvider: "x"},
		} {
			op, err := p.Execute(w.Context(), pawl.Request{Under: r.Under, Caller: c, Intent: credit250})
			w.wantErr(fmt.Sprint(c), err, pawl.ErrRefused)
			if op.ID != "" || op.Details != nil {
				w.Errorf("%v sees %+v", c, op)
			}
		}
		// A row with this ID and another grant is damage, never a use [A2].
		w.must(w.store.Change(w.Context(), w.row(used.ID).ID,
			func(o driver.Operation, _ time.Time) (driver.Change, error) {
				o.Use.Name = "ticket-43"
				return driver.Change{Write: true, Next: o}, nil
			}))
		_, err = p.Execute(w.Context(), r)
		w.wantErr("a planted row", err, "")
	})
}

func TestCase_CA19_CE8_ARequestInFlight(t *testing.T) { // [B1]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				time.Sleep(time.Second)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		var first pawl.Operation
		var click sync.WaitGroup
		click.Go(func() { first, _ = p.Execute(w.Context(), keyRequest("order-17")) })
		time.Sleep(5 * time.Millisecond)
		second, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("the second click", err, pawl.ErrPending)
		_, err = p.Execute(w.Context(), pawl.Request{
			Under: pawl.Key("order-17"), Caller: ana, Intent: credit{"A-1187", "300.00"},
		})
		w.wantErr("another intent, while the first is in flight", err, pawl.ErrKeyReused)
		click.Wait()
		if first.ID != second.ID || first.Status != pawl.StatusSucceeded || w.bank.callCount() != 1 {
			w.Errorf("the clicks got %+v and %+v with %d calls, want one operation and call",
				first, second, w.bank.callCount())
		}
	})
}

func TestCase_CA24_CF17_AnotherStoreUnderARunningProcess(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start()
		stored := w.issue(p, "ticket-42")
		foreign := w.sign(func(g *driver.SignedGrant) { g.Realm = "sales" })
		_, err := p.Execute(w.Context(), pawl.Request{Under: foreign, Caller: ana})
		w.wantErr("a grant for another realm", err, pawl.ErrRefused)

		other := w.newStore("support")
		p.conn.Store, w.store = other, other
		for what, r := range map[string]pawl.Request{
			"key":   keyRequest("order-17"),
			"grant": stored,
			"token": {Under: w.sign(nil), Caller: ana},
		} {
			if _, err := p.Execute(w.Context(), r); err == nil {
				w.Errorf("%s: Execute returned nil", what)
			}
		}
		if len(w.operations()) > 0 || w.bank.callCount() > 0 {
			w.Errorf("%d operations and %d calls, want none [A1]", len(w.operations()), w.bank.callCount())
		}
	})
}

type otherSecret struct{ driver.Store }

func (s otherSecret) Identity() driver.Identity {
	i := s.Store.Identity()
	i.Secret[0]++
	return i
}

func TestNewRefusesAStoreWithAnotherSecret(t *testing.T) { // [A2]
	scenario(t, func(w *fixture) {
		_, err := w.start().Execute(w.Context(), keyRequest("order-17"))
		w.must(err)
		_, err = pawl.New(w.Context(), otherSecret{w.store}, nil)
		w.wantErr("New", err, pawl.ErrMisconfigured)
	})
}

func TestCase_CA25_CA26_CF1_OneApprovalIsOneGrant(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		a := pawl.Approval{ID: "ticket-42", By: "bob", For: ana, Intent: credit250}
		p.conn.setFaults(faultOn("Issue", fault{lose: true}))
		_, err := p.Issue(w.Context(), a)
		w.wantErr("the lost response", err, pawl.ErrUnavailable)
		p.conn.setFaults(nil)
		var grants [2]pawl.Grant
		var clicks sync.WaitGroup
		for i := range grants {
			clicks.Go(func() { grants[i], _ = p.Issue(w.Context(), a) })
		}
		clicks.Wait()
		a.By = "carol"
		token, err := p.IssueToken(w.Context(), w.signer, a)
		w.must(err)
		elsewhere := a
		elsewhere.For.Tenant = "globex"
		other, err := p.Issue(w.Context(), elsewhere)
		w.must(err)
		first, err := p.Execute(w.Context(), pawl.Request{Under: grants[0], Caller: ana})
		w.must(err)
		for _, again := range []pawl.SingleUse{grants[1], token} {
			if op, err := p.Execute(w.Context(), pawl.Request{Under: again, Caller: ana}); !cmp.Equal(op, first) ||
				err != nil {
				w.Errorf("under %v: %+v, %v, want the first operation", again, op, err)
			}
		}
		_, err = p.Execute(w.Context(), pawl.Request{Under: other, Caller: elsewhere.For})
		w.must(err)
		if w.bank.callCount() != 2 {
			w.Errorf("%d calls, want one in each tenant", w.bank.callCount())
		}
		a.Intent = credit{"A-1187", "999.00"}
		_, err = p.Issue(w.Context(), a)
		w.wantErr("the same ID for another intent", err, pawl.ErrKeyReused)
	})
}

// A retry without an intent has no kind to compare with the limits, so Pawl must replay it before that check.
func TestRetryWithoutAnIntentWorksWithinLimitedKinds(t *testing.T) { // [A8]
	scenario(t, func(w *fixture) {
		p := w.start()
		r := w.issue(p, "ticket-42")
		credits := p.Within(pawl.Limits{Kinds: []string{credit250.Kind()}})
		first, err := credits.Execute(w.Context(), r)
		w.must(err)
		if again, err := credits.Execute(w.Context(), r); err != nil || again.ID != first.ID {
			w.Errorf("the retry got %+v and the error %v, want the first operation", again, err)
		}
		w.wantOutcome(p, r, first.Status, 1)
	})
}

func TestCase_CA27_CB15_WhatIsOutsideLooksAsIfItDidntExist(t *testing.T) { // [S1]
	scenario(t, func(w *fixture) {
		p := w.start()
		r := w.issue(p, "ticket-42")
		op, err := p.Execute(w.Context(), r)
		w.must(err)
		w.issue(p, "ticket-43")
		eve := pawl.Caller{Principal: "ana", Tenant: "globex"}
		refunds := p.Within(pawl.Limits{Kinds: []string{"refund"}})
		unknownID := "00000000-0000-4000-8000-000000000000"
		eveRequest := func(id string) pawl.Request {
			return pawl.Request{Under: pawl.Grant{Tenant: "acme", ID: id}, Caller: eve}
		}
		anaRequest := func(id string) pawl.Request { return pawl.Request{Under: pawl.Grant{ID: id}, Caller: ana} }
		errOf := func(_ pawl.Operation, err error) error { return err }
		revoke := func(id string) error {
			return refunds.Revoke(w.Context(), pawl.Grant{Tenant: "acme", ID: id}, pawl.Revocation{By: "eve"})
		}
		observe := func(id string) error {
			return refunds.Observe(w.Context(), pawl.Observation{OperationID: id, Intent: credit250, Source: "eve"})
		}
		for what, c := range map[string]struct{ hidden, missing error }{
			"Get of another tenant":       {errOf(p.Get(w.Context(), op.ID, eve)), errOf(p.Get(w.Context(), unknownID, eve))},
			"Status of another tenant":    {errOf(p.Status(w.Context(), eveRequest("ticket-42"))), errOf(p.Status(w.Context(), eveRequest("ticket-99")))},
			"Execute of another tenant":   {errOf(p.Execute(w.Context(), eveRequest("ticket-43"))), errOf(p.Execute(w.Context(), eveRequest("ticket-99")))},
			"a used grant of another":     {errOf(p.Execute(w.Context(), eveRequest("ticket-42"))), errOf(p.Execute(w.Context(), eveRequest("ticket-99")))},
			"Get beyond the limits":       {errOf(refunds.Get(w.Context(), op.ID, ana)), errOf(refunds.Get(w.Context(), unknownID, ana))},
			"Status beyond the limits":    {errOf(refunds.Status(w.Context(), anaRequest("ticket-42"))), errOf(refunds.Status(w.Context(), anaRequest("ticket-99")))},
			"Execute beyond the limits":   {errOf(refunds.Execute(w.Context(), anaRequest("ticket-43"))), errOf(refunds.Execute(w.Context(), anaRequest("ticket-99")))},
			"Revoke beyond the limits":    {revoke("ticket-43"), revoke("ticket-99")},
			"an observation, beyond them": {observe(op.ID), observe(unknownID)},
		} {
			text := func(err error) string {
				return strings.NewReplacer("ticket-42", "?", "ticket-43", "?", "ticket-99", "?", op.ID, "?", unknownID,
					"?").
					Replace(fmt.Sprint(err))
			}
			if c.hidden == nil || text(c.hidden) != text(c.missing) ||
				driver.ClassOf(c.hidden) != driver.ClassOf(c.missing) {
				w.Errorf("%s: %q, and without one: %q", what, c.hidden, c.missing)
			}
		}
		_, err = refunds.Issue(w.Context(), pawl.Approval{ID: "ticket-44", By: "eve", For: ana, Intent: credit250})
		w.wantErr("Issue beyond the limits", err, pawl.ErrRefused)
		w.wantOutcome(p, anaRequest("ticket-42"), pawl.StatusSucceeded, 1)
		if len(w.operations()) != 1 {
			w.Errorf("%d operations, want 1", len(w.operations()))
		}
	})
}

func TestCase_CC1_RevokeOrExecuteWins(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		rng := rand.New(rand.NewPCG(1, 1))
		p.conn.setFaults(func(string) fault { return fault{before: time.Duration(rng.IntN(5)) * time.Millisecond} })
		revoked := 0
		for i := range 100 {
			r := w.issue(p, fmt.Sprint("ticket-", i))
			var racers sync.WaitGroup
			var executeErr, revokeErr error
			racers.Go(func() { _, executeErr = p.Execute(w.Context(), r) })
			racers.Go(func() { revokeErr = p.Revoke(w.Context(), r.Under, pawl.Revocation{By: "bob"}) })
			racers.Wait()
			if (executeErr == nil) == (revokeErr == nil) ||
				!errors.Is(errors.Join(executeErr, revokeErr), pawl.ErrRefused) {
				w.Fatalf("Execute returned %v, and Revoke %v; want one ErrRefused [R1]", executeErr, revokeErr)
			}
			if revokeErr == nil {
				revoked++
			}
		}
		if revoked == 0 || revoked == 100 || w.bank.callCount() != 100-revoked {
			w.Errorf("%d revocations and %d calls", revoked, w.bank.callCount())
		}
	})
}

func TestCase_CC2_CC3_OnlyUnusedAuthenticGrantsCanBeRevoked(t *testing.T) {
	scenario(t, func(w *fixture) {
		var p *process
		var r pawl.Request
		by := pawl.Revocation{By: "bob", Reason: "wrong customer"}
		p = w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.wantErr("a revocation during the call", p.Revoke(ctx, r.Under, by), pawl.ErrRefused)
				return pawl.Succeeded(w.bank.create(c.OperationID, c.Intent)), nil
			}
		}))
		r = w.issue(p, "ticket-42")
		_, err := p.Execute(w.Context(), r)
		w.must(err)
		w.wantErr("a grant that doesn't exist",
			p.Revoke(w.Context(), pawl.Grant{Tenant: "acme", ID: "ticket-99"}, by), pawl.ErrNotFound)
		token := w.sign(nil)
		w.wantErr("a forged token", p.Revoke(w.Context(), "forged "+token, by), pawl.ErrRefused)
		w.wantErr("a key", p.Revoke(w.Context(), pawl.Key("order-17"), by), pawl.ErrInvalid)
		if len(w.operations()) != 1 {
			w.Errorf("%d operations, want 1 [R2]", len(w.operations()))
		}
		w.must(p.Revoke(w.Context(), token, by))
		w.must(p.Revoke(w.Context(), token, by))
		_, err = p.Execute(w.Context(), pawl.Request{Under: token, Caller: ana})
		w.wantErr("a revoked token", err, pawl.ErrRefused)
	})
}

func TestCase_CF12_OnlyARevocationMakesExpiryFinal(t *testing.T) {
	scenario(t, func(w *fixture) {
		p, other := w.start(), w.start()
		grant, err := p.Issue(w.Context(), pawl.Approval{
			ID: "ticket-42", By: "bob", For: ana, Intent: credit250, Lifetime: time.Minute,
		})
		w.must(err)
		r := pawl.Request{Under: grant, Caller: ana}
		p.conn.setFaults(faultOn("Admit", fault{before: 62 * time.Second})) // still within the leeway of 5 s
		_, err = p.Execute(w.Context(), r)
		w.wantErr("the delayed request", err, pawl.ErrNotConfirmed)
		_, err = other.Status(w.Context(), r)
		w.wantErr("its status", err, pawl.ErrNotFound)
		time.Sleep(2 * time.Minute)
		_, err = other.Execute(w.Context(), r)
		w.must(err)
		w.wantErr("a revocation", other.Revoke(w.Context(), grant, pawl.Revocation{By: "bob"}), pawl.ErrRefused)
		w.wantOutcome(other, r, pawl.StatusSucceeded, 1)

		_, err = p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("another delayed request", err, pawl.ErrNotConfirmed)
		token := w.sign(nil)
		_, err = p.Execute(w.Context(), pawl.Request{Under: token, Caller: ana})
		w.wantErr("a third one", err, pawl.ErrNotConfirmed)
		w.must(other.Revoke(w.Context(), token, pawl.Revocation{By: "bob"}))
		time.Sleep(2 * time.Minute)
		if w.bank.callCount() != 2 {
			w.Errorf("%d calls, want 2: the revoked grant must not be used", w.bank.callCount())
		}
	})
}

func TestReissueRejectsRevokedAndExpiredGrants(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		issue := func(id string) error {
			_, err := p.Issue(w.Context(), pawl.Approval{
				ID: id, By: "bob", For: ana, Intent: credit250, Lifetime: time.Minute,
			})
			return err
		}
		for _, id := range []string{"ticket-42", "orders/17"} {
			w.must(issue(id))
			w.must(p.Revoke(w.Context(), pawl.Grant{Tenant: "acme", ID: id}, pawl.Revocation{By: "bob"}))
			err := issue(id)
			w.wantErr("after a revocation", err, pawl.ErrRefused)
			if strings.Count(fmt.Sprint(err), `"`) != 2 { // orders/18 would be another order
				w.Errorf("%q suggests an ID", err)
			}
		}
		w.must(issue("ended"))
		w.must(admin.InvalidateGrants(w.Context(), w.store))
		r := pawl.Request{Under: pawl.Grant{ID: "ended"}, Caller: ana}
		_, err := p.Execute(w.Context(), r)
		w.wantErr("an invalidated grant", err, pawl.ErrRefused)
		w.must(issue("ended")) // it is renewed
		w.must(issue("unused"))
		_, err = p.Execute(w.Context(), r)
		w.must(err)
		time.Sleep(2 * time.Minute)
		w.must(issue("ended")) // it was used, so nothing changes
		w.wantErr("after it expired unused", issue("unused"), pawl.ErrRefused)
		w.must(p.Revoke(w.Context(), pawl.Grant{Tenant: "acme", ID: "unused"}, pawl.Revocation{By: "bob"}))
	})
}

func TestSignedGrantRejectionsStateTheCause(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		for want, change := range map[string]func(*driver.SignedGrant){
			"accepts none from before":    func(g *driver.SignedGrant) { g.IssuedAt = g.IssuedAt.Add(-time.Hour) },
			"ahead of the store's clock":  func(g *driver.SignedGrant) { g.IssuedAt = g.IssuedAt.Add(time.Minute) },
			"at most 30 days are allowed": func(g *driver.SignedGrant) { g.ExpiresAt = g.IssuedAt.Add(31 * 24 * time.Hour) },
		} {
			_, err := p.Execute(w.Context(), pawl.Request{Under: w.sign(change), Caller: ana})
			w.wantErr(want, err, pawl.ErrRefused)
			if !strings.Contains(fmt.Sprint(err), want) {
				w.Errorf("%q doesn't say %q", err, want)
			}
		}
	})
}

// A retry of a rejected request costs one read, and gets the same error. The rejection itself isn't cached [A9].
func TestRetryOfRejectedRequestSkipsTheInsert(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		r := pawl.Request{Under: pawl.Grant{ID: "ticket-1"}, Caller: ana, Intent: credit250}
		_, first := p.Execute(w.Context(), r)
		w.wantErr("without a grant", first, pawl.ErrRefused)
		p.conn.setFaults(faultOn("Admit", fault{fail: true}))
		if _, again := p.Execute(w.Context(), r); again == nil || again.Error() != first.Error() {
			w.Errorf("the second error is %v, want %v", again, first)
		}
		p.conn.setFaults(nil)
		w.issue(w.start(), "ticket-1")
		_, err := p.Execute(w.Context(), r)
		w.must(err)
	})
}
