package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

type waitingRefund struct{ ID string }

func (waitingRefund) Kind() string { return "refund" }

// A stoppingFixture has the request "target", which bob has approved during an outage. It is also the handler.
type stoppingFixture struct {
	store            *memstore.Store
	gate             *pawl.Gate
	desk             *approvals.Desk
	alice, bob, dana pawl.Caller
	target           approvals.Review // as dana saw it while it was pending

	state             string
	repaired, reached atomic.Bool
}

func (*stoppingFixture) Timings() timings.Kind { return timings.Kind{PauseAfter: 1} }

func (f *stoppingFixture) Perform(_ context.Context, c pawl.Call[waitingRefund]) (pawl.Outcome, error) {
	if f.state == "unsent" && !f.repaired.Load() {
		return pawl.NotSent("connection refused"), nil
	}
	if c.Intent.ID == "target" {
		f.reached.Store(true)
	}
	if !f.repaired.Load() {
		return pawl.Outcome{}, errors.New("status 500")
	}
	return pawl.Succeeded("paid"), nil
}

// newStoppingFixture leaves the target's action approved, held, unsent, or sent.
func newStoppingFixture(t *testing.T, state string) *stoppingFixture {
	ctx := t.Context()
	f := &stoppingFixture{
		store: must.Value(memstore.New(nil)), state: state,
		alice: pawl.Caller{Principal: "alice"}, bob: pawl.Caller{Principal: "bob"},
		dana: pawl.Caller{Principal: "dana"},
	}
	f.gate = must.Value(pawl.New(ctx, f.store, &pawl.Config{Logger: slog.New(slog.DiscardHandler)}, pawl.Handle(f)))
	t.Cleanup(func() { must.Succeed(t, f.gate.Close()) })
	f.desk = must.Value(approvals.New(ctx, f.gate, approvals.Rule{Kind: "refund"}))
	run := func(id string) {
		_, err := f.desk.Run(ctx, approvals.Request{ID: id, For: f.alice, Intent: waitingRefund{ID: id}})
		if !errors.Is(err, pawl.ErrPending) {
			t.Fatalf("%s isn't pending: %v", id, err)
		}
	}
	approve := func(id string, by pawl.Caller) {
		must.Value(f.desk.Approve(ctx, by, must.Value(f.desk.Get(ctx, by, id)).Seen, ""))
	}
	if state == "held" {
		run("another-refund")
		approve("another-refund", f.dana)
		run("another-refund")
	}
	run("target")
	f.target = must.Value(f.desk.Get(ctx, f.dana, "target"))
	approve("target", f.bob)
	if state != "approved" {
		run("target")
	}
	return f
}

// tryToStop returns the text that the user gets, or "" if the call reports that it has stopped the action.
func (f *stoppingFixture) tryToStop(ctx context.Context, way string) string {
	var err error
	switch way {
	case "withdraw":
		_, err = f.desk.Withdraw(ctx, f.alice, "target", "")
	case "deny":
		_, err = f.desk.Deny(ctx, f.dana, f.target.Seen, "")
	case "retract":
		_, err = f.desk.Deny(ctx, f.bob, f.target.OperationID, "")
	case "revoke":
		err = f.gate.Revoke(ctx, pawl.Grant{ID: "target"}, pawl.Revocation{By: "dana", Reason: "fraud"})
	case "void":
		return fmt.Sprint(display.Voided("bob", must.Value(f.desk.Void(ctx, f.dana, "bob", ""))))
	case "resolve":
		_, err = admin.Resolve(ctx, f.store, f.target.OperationID, admin.Resolution{By: "dana", Reason: "fraud"})
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func TestEachWayOfStoppingWorksOrSaysThatItDidNot(t *testing.T) { // [Q11]
	const (
		stops      = "^$"
		useRevoke  = "(changed nothing|already taken effect).*revoke"
		useResolve = "(wasn't stopped|already taken effect).*pawl resolve OPERATION failed"
		tooLate    = "(wasn't stopped|already taken effect).*may have been sent"
	)
	states := []string{"approved", "held", "unsent", "sent"}
	for way, responses := range map[string][]string{
		"withdraw": {stops, useResolve, useResolve, tooLate},
		"deny":     {useRevoke, useResolve, useResolve, tooLate},
		"retract":  {useRevoke, useResolve, useResolve, tooLate},
		"revoke":   {stops, useResolve, useResolve, tooLate},
		"void":     {useRevoke, useResolve, useResolve, tooLate},
		"resolve":  {"no such operation", stops, stops, "may have been called"},
	} {
		for i, want := range responses {
			t.Run(way+"/"+states[i], func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newStoppingFixture(t, states[i])
					got := strings.ReplaceAll(f.tryToStop(t.Context(), way), f.target.OperationID, "OPERATION")
					if !regexp.MustCompile(want).MatchString(got) || strings.Contains(got, "another-refund") {
						t.Errorf("the response is %q, want %q", got, want)
					}
					f.repaired.Store(true)
					time.Sleep(10 * time.Minute) // on the simulated clock
					if reached := f.reached.Load(); reached == (want == stops) {
						t.Errorf("whether the action reached the provider is %v after the response %q", reached, got)
					}
				})
			})
		}
	}
}

// Clients of every version read "admitted" with a reason as "nothing has run".
func TestRestoredActionIsNotShownAsUnsent(t *testing.T) { // [A12]
	for _, state := range []string{"held", "unsent"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, f := t.Context(), newStoppingFixture(t, state)
			must.Succeed(t, admin.InvalidateGrants(ctx, f.store))
			op, err := f.desk.Result(ctx, approvals.Request{ID: "target", For: f.alice})
			served, _ := access.Direct(ctx, f.store, access.DirectOptions{}).Get(ctx, f.target.OperationID, nil)
			reasons := op.Reason + served.Reason + must.Value(f.desk.Get(ctx, f.alice, "target")).Reason
			if served.Status != pawl.StatusAdmitted || reasons != "" ||
				!strings.Contains(err.Error(), "isn't finished") {
				t.Errorf("%s: it is %s, with the reasons %q and the error %v", state, served.Status, reasons, err)
			}
			if got := f.tryToStop(ctx, "void"); !strings.Contains(got, "may have been sent") {
				t.Errorf("%s: pawl void prints %s", state, got)
			}
		})
	}
}
