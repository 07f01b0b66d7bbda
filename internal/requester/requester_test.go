package requester_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/requester"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// These tests cover what happens between and during the calls of Run, on a simulated clock. test/sdk has the table of
// states, which it runs against each client.

type refund struct {
	Order string `json:"order"`
}

func (refund) Kind() string { return "refund.create" }

// A fixture has a gate without handlers, and Alice's request for a refund.
type fixture struct {
	*testing.T
	gate    *pawl.Gate
	desk    *approvals.Desk
	request approvals.Request
}

func withFixture(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		store := must.Value(memstore.New(nil))
		f := &fixture{T: t}
		f.gate = must.Value(pawl.New(t.Context(), store,
			&pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}))
		defer f.gate.Close()
		f.desk = must.Value(approvals.New(t.Context(), f.gate, approvals.Rule{Kind: "refund.create", Role: "lead"}))
		alice := pawl.Caller{Principal: "alice"}
		f.request = approvals.Request{ID: "ticket-42", For: alice, Intent: refund{Order: "17"}}
		test(f)
	})
}

func (f *fixture) ask() {
	_, err := f.desk.Ask(f.Context(), approvals.Request{ID: f.request.ID, For: f.request.For, Intent: f.request.Intent})
	f.want(err, pawl.ErrPending)
}

func (f *fixture) approve() approvals.Review {
	f.ask()
	lead := pawl.Caller{Principal: "bob", Scopes: []string{"lead"}}
	review := must.Value(f.desk.Get(f.Context(), lead, f.request.ID))
	return must.Value(f.desk.Approve(f.Context(), lead, review.Seen, ""))
}

func (f *fixture) withdraw() {
	must.Value(f.desk.Withdraw(f.Context(), f.request.For, f.request.ID, ""))
}

// work runs the approved action as a worker in another process would.
func (f *fixture) work(outcome pawl.Outcome) {
	op, err := pawl.ExecuteFunc(f.Context(), f.gate,
		pawl.Request{Under: pawl.Grant{ID: f.request.ID}, Caller: f.request.For},
		func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) { return outcome, nil })
	if op.ID == "" {
		f.Errorf("the action didn't start: %v", err)
	}
}

func (f *fixture) want(err error, targets ...error) {
	f.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			f.Errorf("got %v, want %v", err, target)
		}
	}
}

// A hookedGate calls a function before each call of the gate. An error from the function replaces the call.
type hookedGate struct {
	*pawl.Gate
	before func(method string) error
}

func (g hookedGate) Execute(ctx context.Context, r pawl.Request) (pawl.Operation, error) {
	if err := g.before("Execute"); err != nil {
		return pawl.Operation{}, err
	}
	return pawl.ExecuteFunc(ctx, g.Gate, r,
		func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) { return pawl.Pending("re_1"), nil })
}

func (g hookedGate) Status(ctx context.Context, r pawl.Request) (pawl.Operation, error) {
	if err := g.before("Status"); err != nil {
		return pawl.Operation{}, err
	}
	return g.Gate.Status(ctx, r)
}

func (g hookedGate) Wait(ctx context.Context, r pawl.Request) (pawl.Operation, error) {
	if err := g.before("Wait"); err != nil {
		return pawl.Operation{}, err
	}
	return g.Gate.Wait(ctx, r)
}

// hooked returns the request with a handler whose action stays pending. It calls hook before each call of one method.
func (f *fixture) hooked(method string, hook func() error) requester.Request {
	before := func(called string) error {
		if called != method {
			return nil
		}
		return hook()
	}
	r := f.request
	gate := hookedGate{Gate: f.gate, before: before}
	search := requester.Search{
		ID: r.ID, For: r.For, Intent: r.Intent,
		Status: gate.Status,
		Read: func(ctx context.Context) (requester.Review, error) {
			if err := before("Read"); err != nil {
				return requester.Review{}, err
			}
			review, err := f.desk.Get(ctx, r.For, r.ID)
			return requester.Review(review), err
		},
	}
	return requester.Request{
		ID: r.ID, For: r.For, Intent: r.Intent, Wait: r.Wait,
		Gate:   gate,
		Ask:    func(ctx context.Context) (pawl.Grant, error) { return f.desk.Ask(ctx, r) },
		Search: search.Run,
	}
}

func TestRunExplainsAnApprovalThatEndsBeforeExecute(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*fixture)
		want error
	}{
		"expired":     {end: func(*fixture) { time.Sleep(time.Hour) }, want: approvals.ErrRequestExpired},
		"withdrawn":   {end: (*fixture).withdraw, want: approvals.ErrWithdrawn},
		"invalidated": {end: func(f *fixture) { must.Succeed(f, admin.InvalidateGrants(f.Context(), f.gate.Store())) }, want: approvals.ErrRequestExpired},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				f.approve()
				_, err := f.hooked("Execute", func() error {
					c.end(f)
					return nil
				}).Run(f.Context())
				f.want(err, c.want)
			})
		})
	}
}

func TestRunNeverRejectsAnActionThatCanStillRun(t *testing.T) { // [C2]
	expiredToken := rules.Refused(rules.ReasonUnauthorized, "the token has expired")
	for _, cause := range []error{expiredToken, rules.Overloaded()} {
		withFixture(t, func(f *fixture) {
			f.approve()
			_, err := f.hooked("Execute", func() error { return cause }).Run(f.Context())
			if !errors.Is(err, pawl.ErrNotConfirmed) || driver.ReasonOf(err) != rules.ReasonUncertain {
				f.Errorf("after %q, got %v", cause, err)
			}
		})
	}
}

// A caller that looks for ErrWithdrawn must not get a final error without it.
func TestRunRetriesIfItCantReadHowTheRequestEnded(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.ask()
		f.withdraw()
		_, err := f.hooked("Read", func() error { return driver.ErrUnavailable }).Run(f.Context())
		f.want(err, pawl.ErrUnavailable)
	})
}

func TestRunKeepsTheOperationIfItsWaitFails(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.approve()
		f.request.Wait = time.Minute
		op, err := f.hooked("Wait", func() error { return driver.ErrUnavailable }).Run(f.Context())
		f.want(err, pawl.ErrPending)
		if op.Status != pawl.StatusUnknown {
			f.Errorf("the status is %q", op.Status)
		}
	})
}

func TestWaitCoversTheDecisionAndTheOutcomeTogether(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.request.Wait = time.Minute
		time.AfterFunc(40*time.Second, func() { f.approve() })
		start := time.Now()
		op, err := f.hooked("", nil).Run(f.Context())
		f.want(err, pawl.ErrPending)
		if op.Status != pawl.StatusUnknown || time.Since(start) != time.Minute {
			f.Errorf("the status is %q after %v of simulated time", op.Status, time.Since(start))
		}
	})
}

func TestRunReportsAnExpiryDuringItsWait(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.ask()
		time.Sleep(24*time.Hour - time.Minute)
		f.request.Wait = time.Hour
		_, err := f.desk.Run(f.Context(), f.request)
		f.want(err, approvals.ErrRequestExpired, pawl.ErrExpired)
	})
}

func TestRunWithoutAHandlerWaitsForAWorker(t *testing.T) {
	for name, c := range map[string]struct {
		after func(*fixture)
		want  error
	}{
		"no worker": {after: func(*fixture) {}, want: pawl.ErrNotConfirmed},
		"success":   {after: func(f *fixture) { f.work(pawl.Succeeded("re_1")) }, want: nil},
		"decline":   {after: func(f *fixture) { f.work(pawl.Failed("closed")) }, want: pawl.ErrFailed},
		"pending":   {after: func(f *fixture) { f.work(pawl.Pending("re_1")) }, want: pawl.ErrPending},
		"withdrawn": {after: (*fixture).withdraw, want: approvals.ErrWithdrawn},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				f.approve()
				f.request.Wait = time.Minute
				time.AfterFunc(10*time.Second, func() { c.after(f) })
				_, err := f.desk.Run(f.Context(), f.request)
				f.want(err, c.want)
			})
		})
	}
}

func TestFailedKeyEndsTheWaitForItsRequest(t *testing.T) { // [Q19]
	withFixture(t, func(f *fixture) {
		key := pawl.Request{Under: pawl.Key(f.request.ID), Caller: f.request.For, Intent: f.request.Intent}
		f.ask()
		must.Succeed(f, approvals.Release(f.Context(), f.gate.Store(), "refund.create"))
		withoutRule := must.Value(pawl.New(f.Context(), f.gate.Store(), &pawl.Config{Passive: true}))
		defer withoutRule.Close()
		keyed, _ := pawl.ExecuteFunc(f.Context(), withoutRule, key,
			func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) { return pawl.Pending(""), nil })
		time.AfterFunc(time.Second, func() {
			must.Succeed(f, f.gate.Observe(f.Context(), pawl.Observation{
				OperationID: keyed.ID, Intent: key.Intent, Outcome: pawl.Failed("declined"), Source: "webhook",
			}))
		})
		f.request.Wait = time.Minute
		for range 2 {
			_, err := f.desk.Run(f.Context(), f.request)
			f.want(err, pawl.ErrFailed)
		}
	})
}

func TestResultFindsAnActionThatStartsBetweenItsReads(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.approve()
		_, err := f.hooked("Status", func() error {
			f.work(pawl.Succeeded("re_1"))
			return nil
		}).Result(f.Context())
		f.want(err, nil)
	})
}

func TestResultWithoutAnIntent(t *testing.T) {
	withFixture(t, func(f *fixture) {
		byID := approvals.Request{ID: f.request.ID, For: f.request.For}
		receipt := must.Value(pawl.NewIntent("receipt.send", []byte(`{}`)))
		must.Value(pawl.ExecuteFunc(f.Context(), f.gate,
			pawl.Request{Under: pawl.Key(byID.ID), Caller: byID.For, Intent: receipt},
			func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
				return pawl.Succeeded("sent"), nil
			}))
		_, err := f.desk.Result(f.Context(), byID) // the receipt's success isn't the refund's
		f.want(err, pawl.ErrNotFound)
		_, err = f.desk.Run(f.Context(), byID)
		f.want(err, pawl.ErrInvalid)

		f.ask()
		_, err = f.desk.Result(f.Context(), byID)
		f.want(err, approvals.ErrWaiting)
		f.approve()
		f.work(pawl.Succeeded("re_1"))
		if op, err := f.desk.Result(f.Context(), byID); err != nil || op.Result != "re_1" {
			f.Errorf("got %q, %v", op.Result, err)
		}
	})
}

func TestResultOfAnIDThatAnotherRequestHides(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.request.ID = f.approve().OperationID
		f.ask()
		_, err := f.desk.Result(f.Context(), f.request)
		f.want(err, pawl.ErrInvalid)
		_, err = f.desk.Run(f.Context(), f.request)
		f.want(err, approvals.ErrWaiting)
	})
}

func TestInvalidIDsAreReportedAsRequestIDs(t *testing.T) {
	withFixture(t, func(f *fixture) {
		for _, id := range []string{"", strings.Repeat("x", 256), "\xff"} {
			f.request.ID = id
			_, runErr := f.desk.Run(f.Context(), f.request)
			_, resultErr := f.desk.Result(f.Context(), f.request)
			for _, err := range []error{runErr, resultErr} {
				if !errors.Is(err, pawl.ErrInvalid) || !strings.Contains(err.Error(), "the request's ID") {
					f.Errorf("%.10q: got %v", id, err)
				}
			}
		}
	})
}
