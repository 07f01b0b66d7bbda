package sdk

import (
	"encoding/json"
	"os"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/granttest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/sqlitestore"
)

// claims returns another service's grant for an order's refund.
func (w *fixture) claims(order string) driver.SignedGrant {
	text := must.Value(json.Marshal(details{"order": order, "amount": amount}))
	return driver.SignedGrant{
		ID: w.requestID(order), Realm: realm, IssuedAt: granttest.FirstIssueTime(w.server.createdAt),
		For:    driver.Caller{Principal: w.user(), Tenant: w.tenant},
		Intent: driver.Intent{Kind: w.kind, Details: string(text)},
	}
}

func (w *fixture) sign(claims driver.SignedGrant) string {
	token, err := w.server.issuer.Sign(w.ctx, claims)
	w.check(err)
	return token
}

// signedGrant returns the command that executes another service's grant for order 17.
func (w *fixture) signedGrant() command {
	return command{Do: "execute", SignedGrant: w.sign(w.claims("17")), Wait: 100}
}

// issuedGrant is like signedGrant, for a grant that the server issues.
func (w *fixture) issuedGrant() command {
	claims := w.claims("17")
	approval := must.Value(api.ApprovalOf(pawl.Approval{
		ID: claims.ID, By: "bob", For: pawl.Caller(claims.For),
		Intent: intentOf(w.kind, details{"order": "17", "amount": amount}),
	}, false))
	_, err := w.adminClient().Issue(w.ctx, approval)
	w.check(err)
	return command{Do: "execute", Wait: 100}
}

func (w *fixture) revoke(c command) error {
	under := api.Under{"grant": w.requestID("17")}
	if c.SignedGrant != "" {
		under = api.Under{"token": c.SignedGrant}
	}
	return w.adminClient().Revoke(w.ctx, api.Revocation{
		Under: under, Reason: "a mistake", From: api.FromCaller(pawl.Caller{Principal: "bob"}),
	})
}

// wantReplay checks that the action ran once, and that a replay and the status have its result.
func (w *fixture) wantReplay(a *app, execute command) {
	w.wantOutcome("succeeded", 1)
	for _, c := range []command{execute, {Do: "status"}, {Do: "status", Compare: true}} {
		if value, _ := w.want(a.do(c), "done").Value.(details); value["id"] != refundID {
			w.failf("%s returns the result %v", c.Do, value)
		}
	}
	if call := w.provider.callsOf("perform")[0]; call.RequestID != w.requestID("17") {
		w.failf("the function got the ID %q", call.RequestID)
	}
}

// grants returns the scenarios of the packages' execute method.
func grants() []scenario {
	all := []scenario{
		{name: "a signed grant's rejection names its cause, and doesn't use it", play: rejectSignedGrants},
		{name: "an expired grant isn't reported as unused", play: func(w *fixture) {
			claims := w.claims("17")
			claims.ExpiresAt = claims.IssuedAt.Add(time.Second)
			w.sleep(time.Until(claims.ExpiresAt.Add(shortBounds().Filled().AdmissionLeeway)))
			m := w.want(w.open(setup{}).do(command{Do: "execute", SignedGrant: w.sign(claims)}), "NotAllowed")
			if !strings.Contains(m.Text, "revoke the grant before") {
				w.failf("the error has no advice: %s", m.Text)
			}
		}},
	}
	for name, grant := range map[string]func(*fixture) command{
		"a signed grant": (*fixture).signedGrant, "an issued grant": (*fixture).issuedGrant,
	} {
		all = append(all, scenariosOfGrant(name, grant)...)
	}
	for i := range all {
		all[i].except = []string{golang}
		all[i].kind.rule = "none"
	}
	return all
}

func scenariosOfGrant(name string, grant func(*fixture) command) []scenario {
	return []scenario{
		{name: name + " runs once", play: func(w *fixture) {
			a, execute := w.open(setup{}), grant(w)
			w.want(a.do(command{Do: "status"}), "nothing")
			w.want(a.do(execute), "done")
			w.wantReplay(a, execute)
		}},
		{name: name + " has other details, also after an erasure", play: func(w *fixture) {
			a, execute := w.open(setup{}), grant(w)
			other := command{Do: "status", Compare: true, Details: details{"order": "17", "amount": "400.00"}}
			id := w.want(a.do(execute), "done").OperationID
			w.want(a.do(other), "Reused")
			store, err := sqlitestore.Open(w.ctx, w.server.store(), nil)
			w.check(err)
			defer store.Close()
			w.check(admin.Erase(w.ctx, store, id))
			w.want(a.do(other), "Reused")
			if execute.SignedGrant == "" { // the server compares only its own grants by their ID
				w.want(a.do(command{Do: "status", Compare: true}), "done")
			}
		}},
		{name: name + " is revoked", play: func(w *fixture) {
			a, execute := w.open(setup{}), grant(w)
			w.check(w.revoke(execute))
			if m := w.want(a.do(execute), "refused"); m.Reason != "revoked" {
				w.failf("the reason is %q", m.Reason)
			}
			w.wantOutcome("revoked", 0)
		}},
		{name: name + " runs after its task's response is lost", play: func(w *fixture) {
			a, execute := w.open(setup{}), grant(w)
			w.proxy.injectFirst(1, "tasks", func(x *exchange) *response {
				w.forwardUntilAccepted(x)
				return nil
			})
			w.want(a.do(execute), "done")
			w.wantReplay(a, execute)
		}},
		{name: name + " is recovered by a worker", kind: kindConfig{shortLease: true}, play: func(w *fixture) {
			a, execute := w.open(setup{hasLookup: true, ownProcess: true}), grant(w)
			awaitCall, _ := w.provider.refundSlowly()
			a.begin(execute)
			awaitCall()
			a.kill()
			w.wantReplay(w.open(setup{hasLookup: true, startWorker: true}), execute)
		}},
	}
}

func rejectSignedGrants(w *fixture) {
	a, execute := w.open(setup{}), w.signedGrant()
	for cause, c := range w.invalidUses(execute) {
		m := w.want(a.do(c), "NotAllowed")
		if !strings.Contains(m.Text, cause) || strings.Contains(m.Text, c.SignedGrant[:40]) {
			w.failf("the error must have %q, and not the token: %s", cause, m.Text)
		}
	}
	w.want(a.do(execute), "done")
	w.wantReplay(a, execute)
}

// invalidUses returns variants of the command that executes a signed grant, by a part of the error that each must get.
func (w *fixture) invalidUses(valid command) map[string]command {
	otherAudience, unknownKey, otherDetails, otherUser := valid, valid, valid, valid
	claims := w.claims("17")
	dir := must.Value(os.MkdirTemp(w.server.dir, "impostor"))
	unknownKey.SignedGrant = must.Value(must.Value(granttest.NewIssuer(w.server.issuer.Name, dir)).Sign(w.ctx, claims))
	claims.Realm = "payroll"
	otherAudience.SignedGrant = w.sign(claims)
	otherDetails.Details = details{"order": "17", "amount": "9000.00"}
	otherUser.User = "mallory"
	return map[string]command{
		`the realm "payroll"`: otherAudience, "has no usable key": unknownKey,
		"intent differs": otherDetails, "for another caller": otherUser,
	}
}
