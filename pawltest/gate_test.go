package pawltest_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtgrant"
	"github.com/pawl-go/pawl/pawltest"
	"github.com/pawl-go/pawl/timings"
)

type losesResponses struct{ *Fake }

func (c losesResponses) CreateRefund(ctx context.Context, key string, r Refund) (Receipt, error) {
	_, _ = c.Fake.CreateRefund(ctx, key, r)
	return Receipt{}, io.EOF
}

func TestAdvanceRecoversAndPurges(t *testing.T) {
	gate := pawltest.NewGate(t, &pawl.Config{}, pawl.Handle(Payments{losesResponses{&Fake{}}}))
	r := pawl.Request{
		Under: pawl.Key("order-17"), Caller: pawl.Caller{Principal: "alice"}, Intent: Refund{"17", "25.00"},
	}
	_, _ = gate.Execute(t.Context(), r)
	for _, step := range []struct {
		by   time.Duration
		want error
	}{{0, pawl.ErrPending}, {time.Second, nil}, {3649 * 24 * time.Hour, nil}, {48 * time.Hour, pawl.ErrNotFound}} {
		gate.Advance(step.by)
		if _, err := gate.Status(t.Context(), r); !errors.Is(err, step.want) {
			t.Errorf("after %v more: got %v, want %v", step.by, err, step.want)
		}
	}
	r.Under = pawl.Key("order-18 ")
	if _, err := gate.Execute(t.Context(), r); !errors.Is(err, pawl.ErrInvalid) {
		t.Errorf("with an unclean key: %v", err)
	}
}

// lateLookups has no lookups until the test enables them.
type lateLookups struct {
	losesResponses
	enabled bool
}

func (c *lateLookups) RefundByKey(ctx context.Context, key string) (Receipt, error) {
	if !c.enabled {
		return Receipt{}, io.EOF
	}
	return c.Fake.RefundByKey(ctx, key)
}

func TestAdvanceLooksUpEscalatedOperations(t *testing.T) {
	provider := &lateLookups{losesResponses: losesResponses{&Fake{}}}
	gate := pawltest.NewGate(t, nil, pawl.Handle(Payments{provider}))
	r := pawl.Request{Under: pawl.Key("k"), Caller: pawl.Caller{Principal: "alice"}, Intent: Refund{"17", "25.00"}}
	_, _ = gate.Execute(t.Context(), r)
	gate.Advance(48 * time.Hour)
	provider.enabled = true
	for _, want := range []pawl.Status{pawl.StatusNeedsReconciliation, pawl.StatusSucceeded} {
		gate.Advance(3 * time.Minute)
		if op, _ := gate.Status(t.Context(), r); op.Status != want {
			t.Errorf("the status is %s, want %s", op.Status, want)
		}
	}
}

func TestSignedGrants(t *testing.T) { // [A8]
	t.Run("real time", testSignedGrants)
	synctest.Test(t, testSignedGrants)
}

func testSignedGrants(t *testing.T) {
	keys, err := jwtgrant.OpenKeys(filepath.Join(t.TempDir(), "grants.keys"))
	must.Succeed(t, err)
	verifier, err := jwtgrant.NewVerifier("pawltest", keys)
	must.Succeed(t, err)
	gate := pawltest.NewGate(t, &pawl.Config{Verifier: verifier}, pawl.Handle(Payments{&Fake{}}))
	alice := pawl.Caller{Principal: "alice"}
	issue := func(id string) pawl.Request {
		token, err := gate.IssueToken(t.Context(), keys,
			pawl.Approval{ID: id, By: "bob", For: alice, Intent: Refund{"17", "250.00"}})
		must.Succeed(t, err)
		return pawl.Request{Under: token, Caller: alice}
	}
	used, unused := issue("used"), issue("unused")
	_, err = gate.Execute(t.Context(), used)
	must.Succeed(t, err)
	gate.Advance(time.Hour)
	if _, err := gate.Execute(t.Context(), unused); !errors.Is(err, pawl.ErrExpired) {
		t.Errorf("got %v, want ErrExpired", err)
	}

	wantStatusAdvice := func(r pawl.Request) {
		t.Helper()
		_, err := gate.Execute(t.Context(), r)
		if !errors.Is(err, pawl.ErrRefused) || !strings.Contains(err.Error(), "check its status") {
			t.Errorf("got %v, want a rejection that points to the status", err)
		}
		_, err = gate.Status(t.Context(), used)
		must.Succeed(t, err)
	}
	wantStatusAdvice(pawl.Request{Under: used.Under, Caller: alice, Intent: Refund{"17", "250"}})
	all, err := keys.List()
	must.Succeed(t, err)
	for _, key := range all {
		must.Succeed(t, keys.Withdraw(key.ID))
	}
	wantStatusAdvice(used)
}

type incompleteTimings struct{ Payments }

func (h incompleteTimings) Timings() timings.Kind {
	kind := h.Payments.Timings()
	kind.Provider.ClockDifference = 0
	return kind
}

func TestIncompleteTimingsAreLogged(t *testing.T) {
	for want, handler := range []pawl.Handler{pawl.Handle(Payments{}), pawl.Handle(incompleteTimings{})} {
		var log strings.Builder
		pawltest.NewGate(t, &pawl.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, handler)
		if strings.Count(log.String(), "ClockDifference") != want {
			t.Errorf("want %d warnings, got %q", want, &log)
		}
	}
}

type decimalRefund struct {
	Lines []struct{ Amount *big.Float }
	Order string
}

func (decimalRefund) Kind() string { return "refund.create" }

func TestMisfitNamesItsField(t *testing.T) {
	gate := pawltest.NewGate(t, nil)
	for details, field := range map[string]string{
		`{"Lines":[{"Amount":"250.00"}],"Order":"17"}`: `"Lines.0.Amount"`,
		`{"Lines":[{"Amount":"much"}],"Order":"17"}`:   `"Lines.0.Amount"`,
		`{"Lines":[],"Note":{"a":1},"Order":"17"}`:     `"Note"`,
		`{"Lines":[]}`:            `"Order"`,
		`{"Lines":[],"Order":17}`: `"Order"`,
	} {
		intent, err := pawl.NewIntent("refund.create", []byte(details))
		must.Succeed(t, err)
		r := pawl.Request{Under: pawl.Key("k"), Caller: pawl.Caller{Principal: "alice"}, Intent: intent}
		_, err = pawl.ExecuteFunc(t.Context(), gate.Gate, r,
			func(context.Context, pawl.Call[decimalRefund]) (pawl.Outcome, error) { return pawl.Succeeded(nil), nil })
		if !errors.Is(err, pawl.ErrInvalid) || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want the field %s", details, err, field)
		}
	}
}
