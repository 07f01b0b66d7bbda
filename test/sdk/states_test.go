package sdk

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// A requestState is one state of an approval request's ID, with what its requester learns in it.
type requestState struct {
	name  string
	setUp func(*stateFixture)

	// result is what Result and the packages' status return. run is what Run and ask then return, each time. See
	// describeResult.
	result, run string
	calls       int // to the provider, by Run

	duringWait func(*stateFixture) // if set, Run waits, and this function ends the wait
	goOnly     string              // why the packages don't take part
}

func requestStates() []requestState {
	const (
		decisionDeadline = 25 * time.Hour
		startDeadline    = time.Hour
	)
	return []requestState{
		{name: "new", result: "not found", run: "waiting", setUp: func(*stateFixture) {}},
		{name: "waiting", result: "waiting", run: "waiting", setUp: (*stateFixture).ask},
		{name: "approved", result: "approved", run: "succeeded", calls: 1, setUp: (*stateFixture).approve},
		{name: "auto-approved", result: "not found", run: "succeeded", calls: 1, setUp: func(f *stateFixture) {
			f.amount = smallAmount
		}},
		{name: "denied", result: "denied", run: "denied", setUp: (*stateFixture).deny},
		{name: "withdrawn", result: "withdrawn", run: "withdrawn", setUp: (*stateFixture).withdraw},
		{name: "revoked", result: "withdrawn", run: "withdrawn", setUp: func(f *stateFixture) {
			f.approve()
			must.Succeed(f, f.worker.Revoke(f.Context(), f.grant(), pawl.Revocation{By: "olga", Reason: "fraud"}))
		}},
		{name: "not approved in time", result: "expired", run: "waiting", setUp: func(f *stateFixture) {
			f.ask()
			f.advance(decisionDeadline)
		}},
		{name: "not started in time", result: "expired", run: "expired permanently", setUp: func(f *stateFixture) {
			f.approve()
			f.advance(startDeadline)
		}},
		{
			name: "expired permanently", result: "expired permanently", run: "expired permanently",
			setUp: func(f *stateFixture) {
				f.approve()
				f.advance(startDeadline)
				f.ask()
			},
		},
		{name: "invalidated", result: "expired", run: "waiting", setUp: func(f *stateFixture) {
			f.approve()
			must.Succeed(f, admin.InvalidateGrants(f.Context(), f.store))
		}},

		{name: "running", result: "admitted", run: "admitted", setUp: (*stateFixture).startElsewhere},
		{name: "pending at the provider", result: "unknown", run: "unknown", setUp: func(f *stateFixture) {
			f.runElsewhere(alice(), pawl.Pending("re_1"))
		}},
		{name: "escalated", result: "needs_reconciliation", run: "needs_reconciliation", setUp: func(f *stateFixture) {
			f.runElsewhere(alice(), pawl.Outcome{})
			f.advance(time.Hour)
			must.Succeed(f, f.worker.Recover(f.Context()))
		}},
		{name: "failed", result: "failed", run: "failed", setUp: func(f *stateFixture) {
			f.runElsewhere(alice(), pawl.Failed("declined"))
		}},
		{name: "run by a worker", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.runElsewhere(alice(), pawl.Succeeded(refundID))
			f.advance(startDeadline)
		}},
		// [M5, Q19]
		{name: "run in another session", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.runElsewhere(pawl.Caller{Principal: "alice", Generation: "earlier"}, pawl.Succeeded(refundID))
		}},
		{name: "erased", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			op := f.runElsewhere(alice(), pawl.Succeeded(refundID))
			must.Succeed(f, admin.Erase(f.Context(), f.store, op.ID))
		}},

		{
			name: "other details", result: "reused", run: "reused", goOnly: "status takes no details",
			setUp: func(f *stateFixture) {
				f.ask()
				f.amount = "900.00"
			},
		},
		// [S1] Alice has the approvers' role, so she can read these requests.
		{
			name: "another user's open request", result: "not found", run: "reused", goOnly: "Alice has no role",
			setUp: func(f *stateFixture) {
				f.asCarol(f.ask)
			},
		},
		{
			name: "another user's denied request", result: "not found", run: "reused", goOnly: "Alice has no role",
			setUp: func(f *stateFixture) {
				f.asCarol(f.deny)
			},
		},

		// [Q16, Q19]
		{name: "key, then auto-approval", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.amount = smallAmount
			f.runAsKey(f.intent(), pawl.Succeeded(refundID))
		}},
		{name: "key, then approvers", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.runAsKey(f.intent(), pawl.Succeeded(refundID))
		}},
		{name: "waiting, then key", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.ask()
			f.runAsKey(f.intent(), pawl.Succeeded(refundID))
		}},
		{name: "key, then denial", result: "succeeded", run: "succeeded", setUp: func(f *stateFixture) {
			f.ask()
			f.runAsKey(f.intent(), pawl.Succeeded(refundID))
			f.deny()
		}},
		{name: "failed key", result: "failed", run: "failed", setUp: func(f *stateFixture) {
			f.runAsKey(f.intent(), pawl.Failed("declined"))
		}},
		{name: "key of another kind", result: "not found", run: "waiting", setUp: func(f *stateFixture) {
			f.runAsKey(intentOf("receipt.send", details{"order": "17"}), pawl.Succeeded("sent"))
		}},

		{
			name: "approved during the wait", result: "not found", run: "succeeded", calls: 1,
			setUp: func(*stateFixture) {},
			duringWait: func(f *stateFixture) {
				f.awaitStatus("waiting")
				f.approve()
			},
		},
		{
			name: "denied during the wait", result: "not found", run: "denied",
			setUp: func(*stateFixture) {},
			duringWait: func(f *stateFixture) {
				f.awaitStatus("waiting")
				f.deny()
			},
		},
		{
			name: "settled during the wait", result: "approved", run: "succeeded", calls: 1,
			setUp: func(f *stateFixture) {
				f.approve()
				f.provider.stubCalls("perform", fixedReply(command{Do: "pend", Reason: refundID}))
			},
			duringWait: func(f *stateFixture) {
				must.Succeed(f, f.worker.Observe(f.Context(), pawl.Observation{
					OperationID: f.awaitStatus("unknown").OperationID,
					Intent:      f.intent(),
					Outcome:     pawl.Succeeded(refundID),
					Source:      "webhook",
				}))
			},
		},
	}
}

// describeResult names a result as an application can: with errors.Is, and the operation's status. It also checks the
// error's class.
func describeResult(op pawl.Operation, err error) string {
	is := func(status, class error) bool { return errors.Is(err, status) && errors.Is(err, class) }
	switch {
	case op.ID != "" && (err == nil) == (op.Status == pawl.StatusSucceeded) && !errors.Is(err, approvals.ErrWaiting):
		return string(op.Status)
	case op.ID != "":
	case is(approvals.ErrWaiting, pawl.ErrPending):
		return "waiting"
	case is(approvals.ErrDenied, pawl.ErrRefused) && driver.ReasonOf(err) == "revoked":
		return "denied"
	case is(approvals.ErrWithdrawn, pawl.ErrRefused) && driver.ReasonOf(err) == "revoked":
		return "withdrawn"
	case is(approvals.ErrRequestExpired, pawl.ErrExpired):
		return "expired"
	case is(approvals.ErrRequestExpired, pawl.ErrRefused) && driver.ReasonOf(err) == "revoked":
		return "expired permanently"
	case errors.Is(err, pawl.ErrPending):
		return "approved"
	case errors.Is(err, pawl.ErrNotFound):
		return "not found"
	case errors.Is(err, pawl.ErrKeyReused):
		return "reused"
	}
	return "unexpected: " + string(op.Status) + ", " + cmp.Or(err, errors.New("no error")).Error()
}

// packageResults maps each result of describeResult to the status and the reason that the packages return for it.
func packageResults() map[string]string {
	return map[string]string{
		"not found":            "",
		"waiting":              "waiting approval_pending",
		"approved":             "waiting approved",
		"denied":               "refused denied",
		"withdrawn":            "refused withdrawn",
		"expired":              "refused expired",
		"expired permanently":  "refused expired",
		"admitted":             "unknown running",
		"unknown":              "unknown recovering",
		"needs_reconciliation": "unknown needs_reconciliation",
		"failed":               "refused failed",
		"succeeded":            "done",
	}
}

// A runner is an approvals.Desk or a client.Client.
type runner interface {
	Run(context.Context, approvals.Request) (pawl.Operation, error)
	Result(context.Context, approvals.Request) (pawl.Operation, error)
}

func TestRunAndResultInEveryState(t *testing.T) {
	t.Parallel()
	user := pawl.Caller{Principal: "alice", Scopes: []string{"lead"}}
	for name, open := range map[string]func(*stateFixture) (runner, pawl.Caller){
		"desk":                     func(f *stateFixture) (runner, pawl.Caller) { return f.desk, user },
		"client with a handler":    func(f *stateFixture) (runner, pawl.Caller) { return f.openClient(appToken, f.handler()), user },
		"client without a handler": func(f *stateFixture) (runner, pawl.Caller) { return f.openClient(appToken), user },
		"client with Alice's token": func(f *stateFixture) (runner, pawl.Caller) {
			return f.openClient(aliceToken), pawl.Caller{}
		},
	} {
		for _, state := range requestStates() {
			t.Run(name+"/"+state.name, func(t *testing.T) {
				f := newStateFixture(t)
				state.setUp(f)
				r, caller := open(f)
				request := approvals.Request{ID: stateID, For: caller, Intent: f.intent()}
				f.check(state, func(want string) string { return want },
					func() string { return describeResult(r.Result(t.Context(), request)) },
					func(wait time.Duration) string {
						request.Wait = wait
						return describeResult(r.Run(t.Context(), request))
					})
			})
		}
	}
}

func TestPackagesAgreeWithRunAndResult(t *testing.T) {
	t.Parallel()
	r := &harness{tools: requireTools(t)}
	for _, l := range r.languages(t, r.newProject(t)) {
		if l.name == golang {
			continue
		}
		p := r.start(t, l)
		for _, state := range requestStates() {
			if state.goOnly != "" {
				continue
			}
			t.Run(l.name+"/"+state.name, func(t *testing.T) {
				f := newStateFixture(t)
				state.setUp(f)
				call := f.openPackage(p)
				describe := func(m message) string {
					reason := strings.Replace(m.Reason, "revoked", "withdrawn", 1) // as in a review, Go has one status
					return strings.TrimSpace(cmp.Or(m.Error, m.Status) + " " + reason)
				}
				f.check(state, func(want string) string { return packageResults()[want] },
					func() string { return describe(call(command{Do: "status"})) },
					func(wait time.Duration) string {
						return describe(call(command{Do: "ask", Wait: int(wait.Seconds())}))
					})
			})
		}
	}
}

// The recipe for a fixed caller reads that caller's status, which must not describe the real user's request.
func TestStatusIgnoresAnotherUsersRequest(t *testing.T) {
	t.Parallel()
	r := &harness{tools: requireTools(t)}
	for _, l := range r.languages(t, r.newProject(t))[1:] { // Go's Status reads no requests
		p := r.start(t, l)
		t.Run(l.name, func(t *testing.T) {
			f := newStateFixture(t)
			f.approve()
			f.moreRights = []service.Right{service.Audit}
			call := f.openPackage(p)
			if m := call(command{Do: "status", User: "shop"}); m.Error != "" || m.Status != "" {
				t.Errorf("the status for another user is %q, %q; want none", m.Status, m.Error)
			}
		})
	}
}

// After a rollback to keys, once returns what the request has done, and starts nothing that the request can.
func TestPackagesFindTheRequestOfAKey(t *testing.T) { // [Q20]
	t.Parallel()
	r := &harness{tools: requireTools(t)}
	earlier := pawl.Caller{Principal: "alice", Generation: "earlier"}
	for _, l := range r.languages(t, r.newProject(t))[1:] { // package approvals tests Go
		p := r.start(t, l)
		for name, c := range map[string]struct {
			setUp  func(*stateFixture)
			fields []string // that the action declares
			want   string
		}{
			"another session": {setUp: func(f *stateFixture) { f.runElsewhere(earlier, pawl.Succeeded(refundID)) }, want: "done"},
			"approved":        {setUp: (*stateFixture).approve, want: "Unavailable"},
			"other fields":    {setUp: (*stateFixture).approve, fields: []string{"order", "total"}, want: "waiting"},
		} {
			t.Run(l.name+"/"+name, func(t *testing.T) {
				f := newStateFixture(t)
				c.setUp(f)
				f.release()
				m := f.openPackage(p, c.fields...)(command{Do: "once"})
				if got := cmp.Or(m.Error, m.Status); got != c.want || len(f.provider.callsOf("perform")) > 0 {
					t.Errorf("once returns %s, want %s and no call: %s", got, c.want, m.Text)
				}
			})
		}
	}
}

func TestClientWithoutTheHandlerAwaitsTheRequestOfAKey(t *testing.T) { // [Q20]
	f := newStateFixture(t)
	f.approve()
	c := f.openClient(appToken, pawl.Handle[pawl.Intent](goHandler{kind: "receipt.send"}))
	_, err := c.Execute(t.Context(), pawl.Request{Under: pawl.Key(stateID), Caller: alice(), Intent: f.intent()})
	if !errors.Is(err, pawl.ErrNotConfirmed) {
		t.Errorf("got %v, although a worker can still start the action", err)
	}
}
