package access_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/storetest"
)

// outsideIssuer accepts every token as a grant of the issuer "billing" for alice. The token is the grant's ID.
type outsideIssuer struct {
	realm string
	clock *storetest.Clock
}

func (outsideIssuer) Issuers() []string { return []string{"billing"} }

func (i outsideIssuer) Verify(_ context.Context, token string) (driver.SignedGrant, error) {
	return i.Read(token)
}

func (i outsideIssuer) Read(token string) (driver.SignedGrant, error) {
	return driver.SignedGrant{
		Issuer: "billing", ID: token, Realm: i.realm,
		For: driver.Caller{Principal: "alice"}, Intent: driver.Intent{Kind: "refund", Details: "{}"},
		IssuedAt: i.clock.Now(), ExpiresAt: i.clock.Now().Add(time.Minute),
	}, nil
}

func from(principal string) api.From { return api.From{Caller: &api.Caller{Principal: principal}} }

// newOutsideGrants returns a direct and a remote session. The outside issuer's grants "used" and "also requested" have
// operations, and its grant "revoked" is revoked. Alice also has the pending requests "also requested" and "requested".
func newOutsideGrants(t *testing.T) (direct, remote *access.Session) {
	ctx, clock := t.Context(), &storetest.Clock{}
	store := must.Value(memstore.New(&memstore.Options{Now: clock.Now}))
	clock.Advance(time.Hour)
	issuer := outsideIssuer{realm: store.Identity().Realm, clock: clock}
	direct = access.Direct(ctx, store, access.DirectOptions{
		User: "operator", Verifier: issuer, Issuers: issuer.Issuers(),
		Policy: access.Policy{Rules: []desk.Rule{{Kind: "payout"}}},
	})
	for _, id := range []string{"used", "also requested"} {
		request := api.Request{Under: api.Under{"token": id}, From: from("alice")}
		must.Value(direct.AdmitTask(ctx, api.TaskRequest{Request: request}))
	}
	must.Succeed(t, direct.Revoke(ctx, api.Revocation{Under: api.Under{"token": "revoked"}}))
	for _, id := range []string{"requested", "also requested"} {
		ask := api.Ask{ID: id, Intent: api.Intent{Kind: "payout", Details: []byte("{}")}, From: from("alice")}
		if _, err := direct.Ask(ctx, ask); driver.ClassOf(err) != driver.ErrPending {
			t.Fatal(err)
		}
	}
	config := pawl.Config{Passive: true, Verifier: issuer, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(ctx, store, &config))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	gates := must.Value(access.New(ctx, gate, nil, config, nil))
	return direct, gates.NewSession(access.Credential{Rights: []string{access.Execute, access.OnBehalf}})
}

func TestStatusOfAGrantIDCoversOutsideIssuers(t *testing.T) {
	direct, remote := newOutsideGrants(t)
	for name, session := range map[string]*access.Session{"direct": direct, "remote": remote} {
		for _, c := range []struct {
			id, user             string
			found, unused, named bool // named is whether the error mentions the other issuer's operation
		}{
			{id: "used", user: "alice", found: true},
			{id: "used", user: "bob"},
			{id: "missing", user: "alice"},
			{id: "requested", user: "alice", unused: true},
			{id: "requested", user: "bob"},
			{id: "also requested", user: "alice", unused: true, named: true},
		} {
			op, err := session.Status(t.Context(), api.Request{Under: api.Under{"grant": c.id}, From: from(c.user)})
			named := err != nil && strings.Contains(err.Error(), "another issuer has used the same ID")
			if (err == nil) != c.found || (op.ID != "") != c.found ||
				rules.IsUnused(err) != c.unused || named != c.named {
				t.Errorf("%s session, %+v: got the operation %q and the error %v", name, c, op.ID, err)
			}
		}
	}
}

// With an intent, the caller is about to use the store's own grant, so another issuer's operation isn't its result.
func TestStatusWithAnIntentIgnoresOutsideIssuers(t *testing.T) {
	direct, remote := newOutsideGrants(t)
	intent := &api.Intent{Kind: "refund", Details: []byte("{}")}
	request := api.Request{Under: api.Under{"grant": "used"}, Intent: intent, From: from("alice")}
	for name, session := range map[string]*access.Session{"direct": direct, "remote": remote} {
		if op, err := session.Status(t.Context(), request); driver.ClassOf(err) != driver.ErrNotFound {
			t.Errorf("%s session: got the operation %q and the error %v", name, op.ID, err)
		}
	}
}

func TestFindByGrantCoversOutsideIssuers(t *testing.T) {
	direct, _ := newOutsideGrants(t)
	for _, c := range []struct {
		tenant, id string
		operations int
		class      driver.Class
	}{
		{id: "used", operations: 1},
		{id: "also requested", operations: 1},
		{id: "used", tenant: "acme"},
		{id: "missing"},
		{id: "requested", class: driver.ErrNotFound},
	} {
		uses, err := direct.FindByGrant(t.Context(), c.tenant, c.id)
		if len(uses.Operations) != c.operations || driver.ClassOf(err) != c.class {
			t.Errorf("%+v: got %d operations and the error %v", c, len(uses.Operations), err)
		}
	}
}

// "Not found" would let an operator conclude that nothing ran.
func TestRevokingByIDReportsAnOutsideIssuersOperation(t *testing.T) { // [R2]
	direct, _ := newOutsideGrants(t)
	for _, c := range []struct {
		id            string
		class         driver.Class
		namesTheOther bool
	}{
		{id: "used", class: driver.ErrRefused, namesTheOther: true},
		{id: "revoked", class: driver.ErrNotFound, namesTheOther: true},
		{id: "missing", class: driver.ErrNotFound},
	} {
		err := direct.Revoke(t.Context(), api.Revocation{Under: api.Under{"grant": c.id}})
		if driver.ClassOf(err) != c.class || strings.Contains(err.Error(), "another issuer's") != c.namesTheOther {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
