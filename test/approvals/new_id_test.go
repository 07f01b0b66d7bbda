package approvals_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// end runs an action that ends with outcome.
func (w *fixture) end(r pawl.Request, outcome pawl.Outcome) (pawl.Operation, error) {
	return pawl.ExecuteFunc(w.Context(), w.gate, r,
		func(context.Context, pawl.Call[Credit]) (pawl.Outcome, error) { return outcome, nil })
}

func grantOf(name string) pawl.Request {
	return pawl.Request{Under: pawl.Grant{ID: name}, Caller: alice}
}

// wantNewIDSafe checks the field and the error's text in each response about a failed operation.
func (w *fixture) wantNewIDSafe(r pawl.Request, want bool) {
	w.Helper()
	check := func(what string, op pawl.Operation, err error) {
		w.Helper()
		if !errors.Is(err, pawl.ErrFailed) || op.NewIDSafe != want ||
			strings.Contains(err.Error(), "nothing happened") != want {
			w.Errorf("%v: %s returns NewIDSafe %t and %v", r.Under, what, op.NewIDSafe, err)
		}
	}
	op, err := w.gate.Status(w.Context(), pawl.Request{Under: r.Under, Caller: r.Caller})
	check("Status without an intent", op, err)
	if got := must.Value(w.gate.Get(w.Context(), op.ID, r.Caller)); got.NewIDSafe != want {
		w.Errorf("%v: Get returns NewIDSafe %t", r.Under, got.NewIDSafe)
	}
	op, err = w.gate.Execute(w.Context(), r)
	check("a retry", op, err)
}

func TestNewIDIsntSafeAfterAKeyWhoseNameRanAsARequest(t *testing.T) { // [X4]
	onEachStore(t, func(w *fixture) {
		w.release()
		names := []string{"alone", "paid", "waiting", "withdrawn", "declined", "of-eve"}
		for _, name := range names {
			op, _ := w.end(keyOf(name, "999.00"), pawl.Failed("too much"))
			if !op.NewIDSafe {
				w.Errorf("%s: the decline returns %+v", name, op)
			}
		}
		link := w.unlinkForms()
		w.restoreRules()
		must.Value(w.ask("paid", usd("5.00"))) // with a corrected amount
		must.Value(w.execute("paid", alice))
		must.Value(w.ask("declined", usd("5.00")))
		_, err := w.end(grantOf("declined"), pawl.Failed("closed"))
		w.wantErr("the decline", err, pawl.ErrFailed)
		for _, name := range []string{"waiting", "withdrawn"} {
			_, err := w.ask(name, usd("250.00"))
			w.wantErr("the request", err, pawl.ErrPending)
		}
		must.Value(w.desk.Withdraw(w.Context(), alice, "withdrawn", ""))
		_, err = w.desk.Ask(w.Context(), approvals.Request{ID: "of-eve", For: eve, Intent: usd("250.00")})
		w.wantErr("another caller's request", err, pawl.ErrPending)
		link()

		for _, name := range names {
			w.wantNewIDSafe(keyOf(name, "999.00"), name != "paid" && name != "waiting" && name != "of-eve")
		}
		for _, name := range []string{"alone", "paid"} { // an erasure changes nothing
			op, _ := w.gate.Status(w.Context(), keyOf(name, "999.00"))
			must.Succeed(w.T, admin.Erase(w.Context(), w.store, op.ID))
			if op, _ = w.gate.Status(w.Context(), keyOf(name, "999.00")); op.NewIDSafe != (name == "alone") {
				w.Errorf("%s: after an erasure, NewIDSafe is %t", name, op.NewIDSafe)
			}
		}
	})
}

func TestNewIDIsntSafeAfterARequestWhoseNameRanAsAKey(t *testing.T) { // [X4]
	onEachStore(t, func(w *fixture) {
		for _, name := range []string{"declined", "declined-and-paid"} {
			must.Value(w.ask(name, usd("5.00")))
			_, err := w.end(grantOf(name), pawl.Failed("closed"))
			w.wantErr("the decline", err, pawl.ErrFailed)
		}
		for _, name := range []string{"withdrawn", "withdrawn-and-paid"} {
			_, err := w.ask(name, usd("250.00"))
			w.wantErr("the request", err, pawl.ErrPending)
		}
		w.release()
		link := w.unlinkForms()
		must.Value(w.gate.Execute(w.Context(), keyOf("declined-and-paid", "4.00")))
		must.Value(w.gate.Execute(w.Context(), keyOf("withdrawn-and-paid", "4.00")))
		link()

		w.wantNewIDSafe(grantOf("declined"), true)
		w.wantNewIDSafe(grantOf("declined-and-paid"), false)
		for _, name := range []string{"withdrawn", "withdrawn-and-paid"} {
			review := must.Value(w.desk.Withdraw(w.Context(), alice, name, ""))
			if review.NewIDSafe != (name == "withdrawn") {
				w.Errorf("%s: Withdraw returns NewIDSafe %t", name, review.NewIDSafe)
			}
		}
		for _, name := range []string{"declined", "declined-and-paid", "withdrawn", "withdrawn-and-paid"} {
			review := must.Value(w.desk.Get(w.Context(), alice, name))
			op, _ := w.desk.Result(w.Context(), approvals.Request{ID: name, For: alice})
			if want := !strings.HasSuffix(name, "paid"); review.NewIDSafe != want || op.NewIDSafe != want {
				w.Errorf("%s: NewIDSafe is %t in Get, and %t in Result", name, review.NewIDSafe, op.NewIDSafe)
			}
		}
	})
}

func TestErasureDoesntMakeAnOperatorsFailureSafe(t *testing.T) { // [X4]
	onEachStore(t, func(w *fixture) {
		w.release()
		op := w.startPending(keyOf("pending", "5.00"))
		failure := admin.Resolution{By: "nina", Reason: "gone", MayStillRun: true}
		must.Value(admin.Resolve(w.Context(), w.store, op.ID, failure))
		w.wantNewIDSafe(keyOf("pending", "5.00"), false)
		must.Succeed(w.T, admin.Erase(w.Context(), w.store, op.ID))
		w.wantNewIDSafe(keyOf("pending", "5.00"), false)
	})
}
