package stores_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// revisionOf returns a request for a revision of id. The details say what the provider of an orderGate does.
func revisionOf(principal, id string, n int, details string) pawl.Request {
	r := keyOf(principal, id)
	r.Revision, r.Intent = n, orderPayment{Order: details}
	return r
}

// describe returns a result as "STEP NEXT_REVISION", "reused REVISION", or "invalid".
func describe(op pawl.Operation, err error) string {
	step, err := pawl.StepOf(op, err)
	switch {
	case errors.Is(err, pawl.ErrKeyReused):
		return fmt.Sprint("reused ", pawl.RevisionInTheWay(err))
	case errors.Is(err, pawl.ErrInvalid):
		return "invalid"
	case err != nil:
		return err.Error()
	}
	return fmt.Sprint(step, " ", op.NextRevision)
}

func TestRevisionStartsOnlyAfterEndingsWithoutEffect(t *testing.T) { // [A21]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		p := newOrderGate(t, enginetest.Open(t, url))
		for i, c := range []struct {
			principal, id string
			revision      int
			details, want string
		}{
			{"shop", "a", 2, "x", "invalid"},
			{"shop", "a", 201, "x", "invalid"},
			{"shop", "a", 1, "declined", "correct 2"},
			{"shop", "a", 1, "declined", "correct 2"},
			{"shop", "a", 1, "x", "reused 1"},
			{"shop", "a", 3, "x", "invalid"},
			{"shop", "a", 2, "declined", "correct 3"},
			{"shop", "a", 1, "declined", "reused 2"},
			{"renamed", "a", 2, "x", "reused 2"},
			{"renamed", "a", 3, "x", "done 3"},
			{"renamed", "a", 3, "x", "done 3"},
			{"shop", "a", 4, "x", "reused 3"},
			{"shop", "a", 1, "declined", "reused 3"},

			{"shop", "restored/20", 0, "x", "done 0"},
			{"alice", "restored", 1, "x", "reused 20"},
			{"shop", "restored", 0, "x", "done 0"}, // without a revision, it is an ordinary name
			{"shop", "restored", 1, "x", "done 1"},
		} {
			calls := p.calls.Load()
			got := describe(p.Execute(t.Context(), revisionOf(c.principal, c.id, c.revision, c.details)))
			if isRejected := got == "invalid" || got[0] == 'r'; got != c.want || isRejected && p.calls.Load() != calls {
				t.Errorf("step %d gets %q, want %q", i, got, c.want)
			}
		}
		granted := pawl.Request{Under: pawl.Grant{ID: "a"}, Caller: pawl.Caller{Principal: "shop"}, Revision: 1}
		if got := describe(p.Execute(t.Context(), granted)); got != "invalid" {
			t.Errorf("a grant with a revision gets %q", got)
		}
	})
}

func TestAnotherRecordUnderTheNameDoesNotSkipTheCheck(t *testing.T) { // [A21]
	p := newOrderGate(t, enginetest.Open(t, enginetest.Memory.NewURL(t)))
	must.Value(p.Execute(t.Context(), revisionOf("shop", "a", 1, "x")))
	shop := pawl.Caller{Principal: "shop"}
	grant := must.Value(p.Issue(t.Context(), pawl.Approval{ID: "a/2", By: "bob", For: shop, Intent: orderPayment{"y"}}))
	for range 2 { // before and after the grant's use
		if got := describe(p.Execute(t.Context(), revisionOf("shop", "a", 2, "x"))); got != "reused 1" {
			t.Errorf("beside a grant, the key gets %q", got)
		}
		must.Value(p.Execute(t.Context(), pawl.Request{Under: grant, Caller: shop}))
	}
}

func TestRequestReplacesItsPreviousRevision(t *testing.T) { // [A21, Q13]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		ctx, p := t.Context(), newOrderGate(t, enginetest.Open(t, url))
		desk := must.Value(approvals.New(ctx, p.Gate, approvals.Rule{Kind: "payout"}))
		bob := pawl.Caller{Principal: "bob"}
		request := func(principal, id string, n int, details string) approvals.Request {
			caller := pawl.Caller{Principal: principal}
			return approvals.Request{ID: id, Revision: n, For: caller, Intent: orderPayment{Order: details}}
		}
		want := func(r approvals.Request, want string) {
			t.Helper()
			if got := describe(desk.Run(ctx, r)); got != want {
				t.Errorf("%s by %s gets %q, want %q", r.Name(), r.For.Principal, got, want)
			}
		}
		review := func(name string) approvals.Review { return must.Value(desk.Get(ctx, bob, name)) }

		want(request("alice", "a", 1, "declined"), "retry 2")
		want(request("carol", "a", 2, "x"), "reused 1")
		uncovered := request("alice", "a", 2, "")
		uncovered.Intent = must.Value(pawl.NewIntent("other", []byte("{}")))
		want(uncovered, "reused 1")
		want(request("alice", "a", 2, "declined"), "retry 3")
		if r := review("a"); r.Status != "withdrawn" || r.NextStep != "stop" {
			t.Errorf("the replaced request is %q, with the step %q", r.Status, r.NextStep)
		}
		want(request("alice", "a", 1, "declined"), "reused 2")
		must.Value(desk.Deny(ctx, bob, review("a/2").Seen, ""))
		want(request("alice", "a", 2, "declined"), "stop 2")
		want(request("alice", "a", 3, "x"), "reused 2")

		for n := 1; n <= 12; n++ { // more than a warning lists
			r := request("alice", "b", n, "declined twice")
			want(r, fmt.Sprint("retry ", n+1))
			if shown := review(r.Name()); shown.Note != "" {
				t.Errorf("the approver of %s is warned: %s", r.Name(), shown.Note)
			}
			must.Value(desk.Approve(ctx, bob, review(r.Name()).Seen, ""))
			want(r, fmt.Sprint("correct ", n+1))
		}

		want(request("alice", "c", 1, "y"), "retry 2")
		must.Succeed(t, p.Revoke(ctx, pawl.Grant{ID: "c"}, pawl.Revocation{By: "nina", Reason: "wrong amount"}))
		want(request("alice", "c", 2, "y"), "reused 1")
		want(request("alice", "c", 2, "z"), "retry 3")
	})
}

// A lateProvider ends each call at random, and can still pay after some of the endings.
type lateProvider struct {
	random *rand.Rand
	paid   []string // operation IDs
	late   []string // declined operations that the provider pays after all
}

func (p *lateProvider) Perform(_ context.Context, c pawl.Call[orderPayment]) (pawl.Outcome, error) {
	switch p.random.IntN(6) {
	case 0:
		p.paid = append(p.paid, c.OperationID)
		return pawl.Succeeded("paid"), nil
	case 1:
		p.late = append(p.late, c.OperationID)
		return pawl.Failed("declined"), nil
	case 2:
		p.paid = append(p.paid, c.OperationID)
		return pawl.Outcome{}, errors.New("the response is lost")
	}
	return pawl.Failed("declined"), nil
}

func TestRandomRevisionsPayTwiceOnlyWithAnAlert(t *testing.T) { // [A21]
	ctx, store := t.Context(), enginetest.Open(t, enginetest.Memory.NewURL(t))
	p := &lateProvider{random: rand.New(rand.NewPCG(1, 13))}
	gate := must.Value(pawl.New(ctx, store, &pawl.Config{Passive: true, Logger: discardLogger()}, pawl.Handle(p)))
	defer gate.Close()
	var paidOnce, paidTwice int
	for order := range 300 {
		id := fmt.Sprint("order-", order)
		intent := orderPayment{Order: id}
		p.paid, p.late = nil, nil
		for range 30 {
			principal := []string{"shop", "shop", "renamed"}[p.random.IntN(3)]
			_, _ = gate.Execute(ctx, revisionOf(principal, id, 1+p.random.IntN(5), id)) // any result is allowed
			if len(p.late) > 0 && p.random.IntN(8) == 0 {
				must.Succeed(t, gate.Observe(ctx, pawl.Observation{
					OperationID: p.late[0], Intent: intent, Outcome: pawl.Succeeded("late"), Source: "webhook",
				}))
				p.paid, p.late = append(p.paid, p.late[0]), p.late[1:]
			}
		}
		var unmarked int
		for _, paid := range p.paid {
			op, _, err := admin.History(ctx, store, paid)
			must.Succeed(t, err)
			if len(op.DuplicateSuspected) == 0 {
				unmarked++
			}
		}
		if unmarked > 1 {
			t.Errorf("%s was paid %d times without an alert", id, unmarked)
		}
		paidOnce += min(len(p.paid), 1)
		paidTwice += min(len(p.paid)/2, 1)
	}
	if paidOnce < 100 || paidTwice == 0 {
		t.Errorf("the test covers too little: %d orders were paid, and %d of them twice", paidOnce, paidTwice)
	}
}

// A countingStore counts the reads that a revision can add.
type countingStore struct {
	driver.Store
	reads int
}

func (s *countingStore) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	s.reads++
	return s.Store.Holders(ctx, claims)
}

func (s *countingStore) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	s.reads++
	return s.Store.Find(ctx, id)
}

func TestFirstRevisionAddsOneRead(t *testing.T) { // [A21]
	store := &countingStore{Store: enginetest.Open(t, enginetest.Memory.NewURL(t))}
	config := &pawl.Config{Passive: true, Logger: discardLogger()}
	gate := must.Value(pawl.New(t.Context(), store, config, pawl.Handle(&orderGate{})))
	defer gate.Close()
	for revision, want := range []int{0, 1} {
		store.reads = 0
		must.Value(gate.Execute(t.Context(), revisionOf("shop", fmt.Sprint("order-", revision), revision, "x")))
		if store.reads != want {
			t.Errorf("with the revision %d, a key takes %d reads, want %d", revision, store.reads, want)
		}
	}
}
