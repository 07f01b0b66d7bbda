package core_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
)

func TestIssueNeverReturnsAGrantThatWasNotApprovedAsGiven(t *testing.T) { // [A9, A4]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(nil))
		issue := func(id string, change func(*pawl.Approval)) error {
			approval := pawl.Approval{ID: id, By: "bob", For: ana, Intent: credit250}
			change(&approval)
			_, err := p.Issue(w.Context(), approval)
			return err
		}
		forEve := func(a *pawl.Approval) { a.For.Principal = "eve" }

		request := w.issue(p, "ticket-1")
		w.wantErr("an unused grant's ID for another caller", issue("ticket-1", forEve), pawl.ErrKeyReused)
		_, err := p.Execute(w.Context(), request)
		w.must(err)
		w.wantErr("a used grant's ID for another caller", issue("ticket-1", forEve), pawl.ErrKeyReused)

		for _, lifetime := range []time.Duration{-time.Second, w.store.Identity().Timings.MaxGrantLifetime + 1} {
			err := issue("ticket-2", func(a *pawl.Approval) { a.Lifetime = lifetime })
			w.wantErr("the lifetime "+lifetime.String(), err, pawl.ErrInvalid)
		}
	})
}

func TestIssueAdvisesACheckAfterAnOperatorsFailure(t *testing.T) { // [X4]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) { return pawl.Outcome{}, nil }
		}))
		op, _ := p.Execute(w.Context(), w.issue(p, "ticket-1"))
		_, err := admin.Resolve(w.Context(), w.store, op.ID,
			admin.Resolution{By: "nina", Reason: "gone", MayStillRun: true})
		w.must(err)
		_, err = p.Issue(w.Context(), pawl.Approval{ID: "ticket-1", By: "bob", For: ana, Intent: credit250})
		w.wantErr("the second approval", err, pawl.ErrRefused)
		if !strings.Contains(err.Error(), "check at the provider") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestIssueDoesNotReturnTheGrantOfAFailedAction(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				return pawl.Failed("account closed"), nil
			}
		}))
		_, err := p.Execute(w.Context(), w.issue(p, "ticket-1"))
		w.wantErr("the action", err, pawl.ErrFailed)
		_, err = p.Issue(w.Context(), pawl.Approval{ID: "ticket-1", By: "bob", For: ana, Intent: credit250})
		if err == nil {
			w.Error("Issue returned a grant that can never run")
		}
	})
}

func TestMalformedSignedGrantRunsNothing(t *testing.T) { // [A4, A5]
	scenario(t, func(w *fixture) {
		p := w.start(w.newHandler(nil))
		for name, change := range map[string]func(*driver.SignedGrant){
			"no ID":            func(g *driver.SignedGrant) { g.ID = "" },
			"no issuer":        func(g *driver.SignedGrant) { g.Issuer = "" },
			"no lifetime":      func(g *driver.SignedGrant) { g.ExpiresAt = g.IssuedAt },
			"no caller":        func(g *driver.SignedGrant) { g.For.Principal = "" },
			"a repeated field": func(g *driver.SignedGrant) { g.Intent.Details = `{"amount":"1.00","amount":"250.00"}` },
		} {
			_, err := p.Execute(w.Context(), pawl.Request{Under: w.sign(change), Caller: ana})
			w.wantErr("a grant with "+name, err, pawl.ErrInvalid)
		}
		if calls := w.bank.callCount(); calls != 0 {
			w.Errorf("the provider got %d calls", calls)
		}
	})
}

// The grant would stay usable in its own store, so the revocation must not look successful [R1].
func TestRevokeRejectsTheGrantOfAnotherRealm(t *testing.T) {
	scenario(t, func(w *fixture) {
		token := w.sign(func(g *driver.SignedGrant) { g.Realm = "billing" })
		err := w.start(w.newHandler(nil)).Revoke(w.Context(), token, pawl.Revocation{By: "bob", Reason: "a mistake"})
		w.wantErr("the revocation", err, pawl.ErrRefused)
	})
}
