package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
)

func TestCase_CB2_CB3_SignedGrants(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		token := w.sign(nil)
		_, err := p.Execute(w.Context(), pawl.Request{Under: "forged " + token, Caller: ana})
		w.wantErr("a forged token", err, pawl.ErrRefused)
		if len(w.operations()) > 0 {
			w.Error("a forged token was written down")
		}
		for _, issuer := range []string{"https://issuer.example", "https://other.example"} { // the same grant ID
			_, err := p.Execute(w.Context(), pawl.Request{
				Under: w.sign(func(g *driver.SignedGrant) { g.Issuer = issuer }), Caller: ana,
			})
			w.must(err)
		}
		if w.bank.callCount() != 2 {
			w.Errorf("%d calls, want one for each issuer", w.bank.callCount())
		}
	})
}

func TestCase_CB4_AWrongRequestUsesNothing(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		stored := w.issue(p, "ticket-42")
		signed := pawl.Request{Under: w.sign(nil), Caller: ana}
		refund, err := pawl.NewIntent("refund", []byte(`{"account":"A-1187","amount":"250.00"}`))
		w.must(err)
		for what, right := range map[string]pawl.Request{"a stored grant": stored, "a signed grant": signed} {
			for why, wrong := range map[string]pawl.Request{
				"amount":  {Caller: ana, Intent: credit{"A-1187", "2500.00"}},
				"account": {Caller: ana, Intent: credit{"A-1188", "250.00"}},
				"kind":    {Caller: ana, Intent: refund},
				"caller":  {Caller: pawl.Caller{Principal: "eve", Tenant: "acme"}, Intent: credit250},
			} {
				wrong.Under = right.Under
				_, err := p.Execute(w.Context(), wrong)
				w.wantErr(what+" with another "+why, err, pawl.ErrRefused)
			}
			if _, err := p.Status(w.Context(), right); driver.ClassOf(err) != pawl.ErrNotFound {
				w.Errorf("%s was used by a wrong request [A9]", what)
			}
			right.Intent = credit250
			_, err := p.Execute(w.Context(), right)
			w.must(err)
		}
	})
}

func TestCase_CB5_CB6_CB12_InvalidRequestsDontReachTheStore(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start()
		var calls atomic.Int32
		p.conn.setFaults(func(string) fault { calls.Add(1); return fault{} })
		requests := map[string]pawl.Request{
			"no Under":  {Caller: ana, Intent: credit250},
			"no intent": {Under: pawl.Key("k"), Caller: ana},
		}
		for what, id := range map[string]string{
			"empty": "", "NUL": "a\x00", "a control character": "a\n", "invalid UTF-8": "a\xff", "a surrogate": "\xed\xa0\x80",
			"256 bytes": strings.Repeat("é", 128), "1 MB": strings.Repeat("a", 1<<20),
		} {
			requests["key: "+what] = keyRequest(id)
			requests["grant: "+what] = pawl.Request{Under: pawl.Grant{ID: id}, Caller: ana}
			requests["principal: "+what] = pawl.Request{
				Under: pawl.Key("k"), Caller: pawl.Caller{Principal: id}, Intent: credit250,
			}
			requests["scope: "+what] = pawl.Request{
				Under: pawl.Key("k"), Caller: pawl.Caller{Principal: "ana", Scopes: []string{id}}, Intent: credit250,
			}
		}
		for _, text := range []string{"a\x00", "a\xff", "a\xed\xa0\x80", strings.Repeat("a", 16<<10)} {
			requests[fmt.Sprintf("details: %.9q", text)] = pawl.Request{
				Under: pawl.Key("k"), Caller: ana, Intent: credit{text, "1"},
			}
		}
		for what, r := range requests {
			_, err := p.Execute(w.Context(), r)
			w.wantErr(what, err, pawl.ErrInvalid)
		}
		for _, details := range []string{
			`{"n":9007199254740993}`, `{"n":1e400}`, `{"n":1,"n":2}`, `{"n":"\u0000"}`, `{"n":"\ud800"}`, `[1]`, `{}{}`, ``,
		} {
			_, err := pawl.NewIntent("credit.create", []byte(details))
			w.wantErr(details, err, pawl.ErrInvalid)
		}
		if calls.Load() > 0 {
			w.Errorf("%d calls reached the store", calls.Load())
		}
		_, err := p.Execute(w.Context(), pawl.Request{
			Under: pawl.Key(strings.Repeat("a", 255)), Caller: ana, Intent: credit{"9007199254740993", "1e400"},
		})
		w.must(err)
	})
}

func TestCase_CB8_GrantIsRejectedOnceTheLeewayEnds(t *testing.T) { // [A4]
	for pastExpiry, want := range map[time.Duration]driver.Class{ // AdmissionLeeway is five seconds
		4 * time.Second: "",
		5 * time.Second: pawl.ErrExpired,
		6 * time.Second: pawl.ErrExpired,
	} {
		scenario(t, func(w *fixture) {
			p := w.start()
			r := pawl.Request{
				Under: w.sign(func(g *driver.SignedGrant) { g.ExpiresAt = g.IssuedAt.Add(time.Minute) }), Caller: ana,
			}
			time.Sleep(time.Minute + pastExpiry)
			if _, err := p.Execute(w.Context(), r); driver.ClassOf(err) != want {
				w.Errorf("%v after the expiry: %v, want %q", pastExpiry, err, want)
			}
		})
	}
}

func TestCase_CB11_SpellingsOfOneIntent(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(pawl.Handle[pawl.Intent](refunds{w.bank}))
		var first pawl.Operation
		for i, details := range []string{`{"a":1,"b":"é"}`, ` { "b" : "é", "a" : 1.0 } `, `{"b":"\u00e9","a":10e-1}`} {
			intent, err := pawl.NewIntent("refund", []byte(details))
			w.must(err)
			op, err := p.Execute(w.Context(), pawl.Request{Under: pawl.Key("order-17"), Caller: ana, Intent: intent})
			w.must(err)
			if i == 0 {
				first = op
			}
			if !cmp.Equal(op, first) || w.bank.callCount() != 1 {
				w.Errorf("%s: %+v and %d calls, want the first operation", details, op, w.bank.callCount())
			}
		}
	})
}

// refunds performs refunds, whose details it doesn't know.
type refunds struct{ bank *bank }

func (refunds) Kind() string { return "refund" }

func (r refunds) Perform(_ context.Context, c pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	r.bank.create(c.OperationID, credit{})
	return pawl.Succeeded(c.Intent), nil
}

func TestCase_CB13_ChangesAfterTheCallBegan(t *testing.T) {
	scenario(t, func(w *fixture) {
		scopes := []string{"b", "a"}
		details := []byte(`{"account":"A-1187","amount":"250.00"}`)
		result := []byte("cr_1")
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(_ context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
				w.bank.create(c.OperationID, c.Intent)
				out := pawl.Succeeded(result)
				scopes[0], details[12], result[0], c.Caller.Scopes[0] = "x", 'x', 'x', "x"
				return out, nil
			}
		}))
		intent, err := pawl.NewIntent("credit.create", details)
		w.must(err)
		caller := pawl.Caller{Principal: "ana", Scopes: scopes}
		op, err := p.Execute(w.Context(), pawl.Request{Under: pawl.Key("order-17"), Caller: caller, Intent: intent})
		w.must(err)
		row := w.row(op.ID)
		if fmt.Sprint(row.Caller.Scopes) != "[a b]" ||
			row.Intent.Details != `{"account":"A-1187","amount":"250.00"}` || op.Result != "cr_1" {
			w.Errorf("the row has %v, %s, %s", row.Caller.Scopes, row.Intent.Details, op.Result)
		}
	})
}

func TestCase_CB14_CF7_ANewSession(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		r := keyRequest("order-17")
		r.Caller.Generation = "7"
		_, err := p.Execute(w.Context(), r)
		w.must(err)
		r.Caller.Generation = "8"
		_, err = p.Execute(w.Context(), r)
		w.wantErr("the new session", err, pawl.ErrRefused)
		if !strings.Contains(fmt.Sprint(err), "query its status") {
			w.Errorf("%q doesn't say how to read the outcome", err)
		}
		w.wantOutcome(p, r, pawl.StatusSucceeded, 1) // [M5]
	})
}

func TestCase_CF18_ATokenThatWasSignedAgain(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		_, err := p.Execute(w.Context(), pawl.Request{Under: w.sign(nil), Caller: ana})
		w.must(err)
		time.Sleep(time.Second)
		later := pawl.Request{Under: w.sign(nil), Caller: ana} // C-A5: a later iat and exp
		w.wantOutcome(p, later, pawl.StatusSucceeded, 1)
		_, err = p.Execute(w.Context(), later)
		w.must(err)
		other := pawl.Request{
			Under:  w.sign(func(g *driver.SignedGrant) { g.Intent.Details = `{"account":"A-1","amount":"1"}` }),
			Caller: ana,
		}
		_, err = p.Status(w.Context(), other)
		w.wantErr("Status for another intent", err, pawl.ErrKeyReused)
		_, err = p.Execute(w.Context(), other)
		w.wantErr("Execute for another intent", err, pawl.ErrKeyReused)
	})
}

// replacedStore is a store whose reads fail because its database was replaced.
type replacedStore struct{ *storeConn }

func (replacedStore) Find(context.Context, driver.OperationID) (driver.Known, error) {
	return driver.Known{}, driver.Errorf(driver.ErrMisconfigured, "the store was replaced")
}

// A permanent read error must not look retryable.
func TestPermanentReadErrorIsNotRetryable(t *testing.T) {
	scenario(t, func(w *fixture) {
		granted := w.issue(w.start(), "ticket-42")
		w.wrap = func(l *storeConn) driver.Store { return replacedStore{l} }
		p := w.start()
		for name, r := range map[string]pawl.Request{
			"under a grant":        granted,
			"without the grant":    {Under: pawl.Grant{ID: "missing"}, Caller: ana, Intent: credit250},
			"a non-normalized key": keyRequest("order-17 "),
		} {
			_, err := p.Execute(w.Context(), r)
			w.wantErr(name, err, pawl.ErrMisconfigured)
		}
	})
}
