package access_test

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// A fixture has a rule that requires two approvals, and a people list with one user.
type fixture struct {
	*testing.T
	gates access.Gates
}

func newFixture(t *testing.T) fixture {
	o := fixture{T: t}
	store, err := memstore.New(nil)
	o.ok(err)
	gate, err := pawl.New(t.Context(), store, &pawl.Config{Passive: true})
	o.ok(err)
	t.Cleanup(func() { gate.Close() })
	desk, err := approvals.New(t.Context(), gate, approvals.Rule{Kind: "payout", People: 2})
	o.ok(err)
	o.ok(desk.SetPeople(approvals.People{List: []approvals.Person{{Name: "u-9", DisplayName: "Nina Chief"}}}))
	o.gates, err = access.New(t.Context(), gate, nil, pawl.Config{}, nil)
	o.ok(err)
	o.gates = o.gates.WithDesk(desk)
	return o
}

func (o fixture) ok(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o fixture) as(principal, name string, rights ...string) *access.Session {
	return o.gates.NewSession(access.Credential{
		Caller: driver.Caller{Principal: principal}, DisplayName: name, Rights: rights,
	})
}

func (o fixture) ask(by *access.Session, id string) {
	o.Helper()
	_, err := by.Ask(o.Context(), api.Ask{
		ID:     id,
		Intent: api.Intent{Kind: "payout", Details: []byte(`{"ticket":"` + id + `"}`)},
	})
	if !errors.Is(err, driver.ErrPending) {
		o.Fatal(err)
	}
}

func (o fixture) read(by *access.Session, id string) approvals.Review {
	o.Helper()
	r, err := by.Review(o.Context(), id, nil)
	o.ok(err)
	return r
}

func TestReviewOffersOnlyPermittedActions(t *testing.T) {
	o := newFixture(t)
	o.ask(o.as("alice", "", access.Execute), "t-1")
	id := o.read(o.as("alice", "", access.Execute), "t-1").OperationID
	foreign := o.gates.NewSession(access.Credential{
		Caller: driver.Caller{Principal: "otto", Tenant: "globex"},
		Rights: []string{access.Audit, access.Revoke},
		Limits: rules.Limits{Tenants: []string{"", "globex"}},
	})
	operator := o.as("nina", "", access.Audit, access.Revoke)
	for session, want := range map[*access.Session]string{
		o.as("alice", "", access.Execute): "withdraw",
		o.as("alice", "", access.Approve): "",
		o.as("bob", "", access.Approve):   "approve deny",
		o.as("nina", "", access.Operate):  "",
		foreign:                           "",
		operator:                          "revoke",
	} {
		if got := strings.Join(o.read(session, id).Can, " "); got != want {
			t.Errorf("a person can do %q, want %q", got, want)
		}
		if want != "revoke" && !errors.Is(session.Stop(t.Context(), id, "no"), driver.ErrRefused) {
			t.Errorf("a person who can do %q isn't refused a stop", want)
		}
	}
	if err := operator.Stop(t.Context(), id, ""); !errors.Is(err, driver.ErrInvalid) {
		t.Errorf("a stop without a reason got the error %v", err)
	}
	o.ok(operator.Stop(t.Context(), id, "a test order"))
	if r := o.read(operator, id); r.Status != "withdrawn" || r.Reason != "a test order" || len(r.Can) > 0 {
		t.Errorf("after the stop, the request is %+v", r)
	}
}

func TestInvalidOrMisleadingDisplayNamesAreIgnored(t *testing.T) {
	o := newFixture(t)
	for name, want := range map[string]string{
		"Bob Stone":              "Bob Stone",
		"nina\u200b chief":       "", // a listed person's
		"U-9":                    "",
		"two\nlines":             "",
		strings.Repeat("x", 300): "",
	} {
		id := rand.Text()
		o.ask(o.as("u-9", "Another Name", access.Execute), id)
		bob := o.as("u-2", name, access.Approve)
		r, err := bob.Answer(t.Context(), api.Answer{Seen: o.read(bob, id).Seen, Approve: new(true)})
		o.ok(err)
		names := map[string]string{"u-9": "Nina Chief"}
		if want != "" {
			names["u-2"] = want
		}
		if !maps.Equal(r.DisplayNames, names) || bob.DisplayName() != want {
			t.Errorf("the name %q gives %q and %q", name, r.DisplayNames, bob.DisplayName())
		}
	}

	// An application's display name must not be shown for the user that it acts for.
	app := o.as("app", "The Shop", access.Execute, access.OnBehalf)
	_, _ = app.Ask(t.Context(), api.Ask{
		ID:     "t-1",
		Intent: api.Intent{Kind: "payout", Details: []byte(`{}`)},
		From:   api.FromCaller(pawl.Caller{Principal: "alice"}),
	})
	if names := o.read(o.as("bob", "", access.Approve), "t-1").DisplayNames; names != nil {
		t.Errorf("the names are %q", names)
	}
}

type payout struct{}

func (payout) Kind() string { return "payout" }

type decliningProvider struct{}

func (decliningProvider) Perform(context.Context, pawl.Call[payout]) (pawl.Outcome, error) {
	return pawl.Failed("declined"), nil
}

// The runbooks send operators to the history before they pay again.
func TestHistoryChecksTheOtherFormOfAName(t *testing.T) { // [X4]
	store := must.Value(memstore.New(nil))
	gate := must.Value(pawl.New(t.Context(), store, &pawl.Config{Passive: true}, pawl.Handle(decliningProvider{})))
	t.Cleanup(func() { gate.Close() })
	policy := access.Policy{Rules: []desk.Rule{{Kind: "payout"}}}
	session := access.Direct(t.Context(), store, access.DirectOptions{Policy: policy})
	_, err := session.Ask(t.Context(), api.Ask{
		ID:     "requested",
		Intent: api.Intent{Kind: "payout", Details: []byte(`{"corrected":true}`)},
		From:   api.From{Caller: &api.Caller{Principal: "alice"}},
	})
	if !errors.Is(err, driver.ErrPending) {
		t.Fatal(err)
	}
	must.Succeed(t, approvals.Release(t.Context(), store, "payout"))
	declined := make(map[string]string)
	for _, name := range []string{"alone", "requested"} {
		op, _ := gate.Execute(t.Context(), pawl.Request{
			Under:  pawl.Key(name),
			Caller: pawl.Caller{Principal: "alice"},
			Intent: payout{},
		})
		declined[name] = op.ID
	}
	for name, id := range declined {
		if got := must.Value(session.History(t.Context(), id)).Operation; got.NewIDSafe != (name == "alone") {
			t.Errorf("%s: the history has %+v", name, got)
		}
	}
}
