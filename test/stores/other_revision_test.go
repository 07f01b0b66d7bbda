package stores_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// describeOther returns a revision as "NUMBER STATUS STEP", followed by "safe" if a new ID is safe.
func describeOther(r *pawl.Revision) string {
	if r == nil {
		return "none"
	}
	words := []string{fmt.Sprint(r.Number), r.Status, r.NextStep}
	if r.NewIDSafe {
		words = append(words, "safe")
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// A corrections fixture has a gate whose provider declines the details that start with "declined".
type corrections struct {
	*testing.T
	store driver.Store
	gate  *orderGate
	desk  *approvals.Desk
}

func newCorrections(t *testing.T, url string) *corrections {
	store := enginetest.Open(t, url)
	return &corrections{T: t, store: store, gate: newOrderGate(t, store)}
}

func (c *corrections) withApprovals() *corrections {
	c.desk = must.Value(approvals.New(c.Context(), c.gate.Gate, approvals.Rule{Kind: "payout"}))
	return c
}

func (c *corrections) pay(principal, id string, n int, details string) pawl.Operation {
	c.Helper()
	op, err := c.gate.Execute(c.Context(), revisionOf(principal, id, n, details))
	if op.ID == "" {
		c.Fatal(err)
	}
	return op
}

// wantOther checks each way to read the shop's key, and returns its operation.
func (c *corrections) wantOther(name, want string) pawl.Operation {
	c.Helper()
	shop := pawl.Caller{Principal: "shop"}
	op, err := c.gate.Status(c.Context(), pawl.Request{Under: pawl.Key(name), Caller: shop})
	byID := must.Value(c.gate.Get(c.Context(), op.ID, shop))
	for _, got := range []pawl.Operation{op, byID} {
		if describeOther(got.OtherRevision) != want {
			c.Errorf("%s has the other revision %+v, want %q", name, got.OtherRevision, want)
		}
	}
	if want != "none" && err != nil && (strings.Contains(err.Error(), "nothing happened") ||
		!strings.Contains(err.Error(), op.OtherRevision.String())) {
		c.Errorf("the error of %s is: %v", name, err)
	}
	return op
}

func (c *corrections) observe(op pawl.Operation, details string, out pawl.Outcome) {
	must.Succeed(c.T, c.gate.Observe(c.Context(), pawl.Observation{
		OperationID: op.ID, Intent: orderPayment{Order: details}, Outcome: out, Source: "webhook",
	}))
}

func (c *corrections) history(op pawl.Operation) admin.Operation {
	view, _, err := admin.History(c.Context(), c.store, op.ID)
	must.Succeed(c.T, err)
	return view
}

func requestOf(principal, id string, n int, details string) approvals.Request {
	return approvals.Request{ID: id, Revision: n, For: pawl.Caller{Principal: principal}, Intent: orderPayment{details}}
}

func (c *corrections) ask(principal, id string, n int, details string) {
	c.Helper()
	if _, err := c.desk.Ask(c.Context(), requestOf(principal, id, n, details)); !errors.Is(err, pawl.ErrPending) {
		c.Fatalf("revision %d of %s gets %v", n, id, err)
	}
}

func (c *corrections) review(principal, name string) approvals.Review {
	return must.Value(c.desk.Get(c.Context(), pawl.Caller{Principal: principal}, name))
}

func (c *corrections) approveAndRun(r approvals.Request) pawl.Operation {
	must.Value(c.desk.Approve(c.Context(), pawl.Caller{Principal: "lead"}, c.review("lead", r.Name()).Seen, ""))
	op, _ := c.desk.Run(c.Context(), r)
	return op
}

func (c *corrections) revoke(name string) error {
	return c.gate.Revoke(c.Context(), pawl.Grant{ID: name}, pawl.Revocation{By: "olga", Reason: "wrong amount"})
}

func (c *corrections) withdraw(name string) error {
	_, err := c.desk.Withdraw(c.Context(), pawl.Caller{Principal: "ann"}, name, "")
	return err
}

func TestEndedRevisionNamesTheOneThatStandsForItsAction(t *testing.T) { // [A24]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		c := newCorrections(t, url)
		c.pay("shop", "a", 1, "declined")
		c.wantOther("a", "none")
		c.pay("shop", "a", 2, "declined")
		c.wantOther("a", "2 failed correct safe")
		c.wantOther("a/2", "none")
		paid := c.pay("shop", "a", 3, "x")
		c.wantOther("a/2", "3 succeeded done")
		c.wantOther("a/3", "none")

		first := c.wantOther("a", "3 succeeded done")
		if other := first.OtherRevision; other.OperationID != paid.ID || other.Name != "a/3" || other.Result != "paid" {
			t.Errorf("got %+v", other)
		}
		if !first.NewIDSafe || first.NextStep != pawl.StepCorrect {
			t.Errorf("a fact about the revision that was read has changed: %+v", first)
		}
		if retried := c.pay("shop", "a", 0, "declined"); describeOther(retried.OtherRevision) != "3 succeeded done" {
			t.Errorf("a retry without a revision gets %+v", retried)
		}
	})
}

func TestChainIsReadBeyondOneLookAhead(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	for n := 1; n < 45; n++ {
		c.pay("shop", "a", n, "declined")
	}
	c.pay("shop", "a", 45, "x")
	c.wantOther("a", "45 succeeded done")
	c.wantOther("a/22", "45 succeeded done")
}

func TestNamesThatCannotBeRevisionsAreNotLinked(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	c.pay("shop", "orders/17", 0, "declined") // there is no revision 1
	c.pay("shop", "orders/18", 0, "x")
	c.wantOther("orders/17", "none")

	c.pay("shop", "invoice/2", 0, "x") // it began first
	c.pay("shop", "invoice", 0, "declined")
	c.wantOther("invoice", "none")

	c.pay("shop", "tenants", 1, "declined")
	elsewhere := revisionOf("shop", "tenants/2", 0, "x")
	elsewhere.Caller.Tenant = "globex"
	must.Value(c.gate.Execute(t.Context(), elsewhere))
	c.wantOther("tenants", "none")

	returned := c.pay("shop", "refund", 0, "x")
	c.observe(returned, "x", pawl.Failed("returned"))
	repaid := c.pay("shop", "refund/2", 0, "x")
	c.wantOther("refund", "none")
	if got := c.history(repaid); got.DuplicateSuspected != nil {
		t.Errorf("the repayment has the history %+v", got)
	}
}

func TestRevisionThatARestoreLeftAloneStaysInTheWay(t *testing.T) { // [A21, A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	c.pay("shop", "a/2", 0, "x")
	c.wantOther("a/2", "none")
	if got := describe(c.gate.Execute(t.Context(), revisionOf("shop", "a", 1, "declined"))); got != "reused 2" {
		t.Errorf("revision 1 gets %q", got)
	}
}

func TestErasedRevisionsStayLinkedByName(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	for _, op := range []pawl.Operation{c.pay("shop", "a", 1, "declined"), c.pay("shop", "a", 2, "x")} {
		must.Succeed(t, admin.Erase(t.Context(), c.store, op.ID))
	}
	op, _ := c.gate.Status(t.Context(), pawl.Request{Under: pawl.Key("a"), Caller: pawl.Caller{Principal: "shop"}})
	if describeOther(op.OtherRevision) != "2 succeeded done" || op.OtherRevision.Result != "" {
		t.Errorf("got %+v", op.OtherRevision)
	}
}

func TestCallerLearnsOnlyWhatASubmissionRevealsOfAnothersRevision(t *testing.T) { // [A24, S1]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	c.pay("shop", "a", 1, "declined")
	c.pay("other", "a", 2, "declined")
	c.wantOther("a", "2 stop safe")
	c.pay("other", "a", 3, "x")
	if other := c.wantOther("a", "3 investigate").OtherRevision; other.OperationID != "" || other.Result != "" {
		t.Errorf("got %+v", other)
	}

	c.withApprovals()
	c.ask("ann", "b", 1, "x")
	must.Succeed(t, c.withdraw("b"))
	c.ask("bob", "b", 2, "y")
	must.Value(c.desk.Deny(t.Context(), pawl.Caller{Principal: "lead"}, c.review("lead", "b/2").Seen, ""))
	op, _ := c.gate.Status(t.Context(), pawl.Request{Under: pawl.Grant{ID: "b"}, Caller: pawl.Caller{Principal: "ann"}})
	if got := describeOther(op.OtherRevision); got != "2 investigate" {
		t.Errorf("a colleague's denial looks like %q", got)
	}
}

func TestReadsOfCurrentRevisionsTakeOneRead(t *testing.T) { // [A24]
	store := &countingStore{Store: enginetest.Open(t, enginetest.Memory.NewURL(t))}
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(t.Context(), store, config, pawl.Handle(&orderGate{})))
	defer gate.Close()
	_, _ = gate.Execute(t.Context(), revisionOf("shop", "a", 1, "declined"))
	paid := must.Value(gate.Execute(t.Context(), revisionOf("shop", "a", 2, "x")))
	for name, read := range map[string]func(){
		"a new decline":     func() { _, _ = gate.Execute(t.Context(), revisionOf("shop", "b", 0, "declined")) },
		"a paid correction": func() { must.Value(gate.Status(t.Context(), revisionOf("shop", "a", 2, "x"))) },
		"its operation ID":  func() { must.Value(gate.Get(t.Context(), paid.ID, pawl.Caller{Principal: "shop"})) },
	} {
		store.reads = 0
		read()
		if store.reads != 1 {
			t.Errorf("%s takes %d reads", name, store.reads)
		}
	}
}

func TestStopByNameFailsIfItMissesACorrection(t *testing.T) { // [A24]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		c := newCorrections(t, url).withApprovals()
		want := func(what string, err error, inTheWay int) {
			t.Helper()
			if pawl.RevisionInTheWay(err) != inTheWay || inTheWay == 0 && err != nil {
				t.Errorf("%s gets %v, want revision %d in the way", what, err, inTheWay)
			}
		}
		c.ask("ann", "a", 1, "declined")
		declined := c.approveAndRun(requestOf("ann", "a", 1, "declined"))
		c.ask("ann", "a", 2, "x")
		c.ask("ann", "a", 3, "y")
		want("a withdrawal", c.withdraw("a"), 3)
		want("a revocation", c.revoke("a"), 3)
		want("a revocation of revision 2", c.revoke("a/2"), 3)
		want("a withdrawal of revision 2", c.withdraw("a/2"), 0)
		want("a withdrawal by operation ID", c.withdraw(c.review("ann", "a/2").OperationID), 0)
		must.Succeed(t, admin.Erase(t.Context(), c.store, declined.ID))
		want("a revocation after an erasure", c.revoke("a"), 3)
		if status := c.review("ann", "a/3").Status; status != "waiting" {
			t.Errorf("the correction is %s", status)
		}
		want("a revocation of the correction", c.revoke("a/3"), 0)
		want("a revocation after that", c.revoke("a/2"), 0)

		c.ask("ann", "part", 0, "x")
		c.ask("ann", "part/2", 0, "y")
		for range 2 {
			want("a withdrawal beside another action", c.withdraw("part"), 0)
		}
	})
}

func TestRevokedGrantCanBeReissuedAndRevokedAgain(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t))
	approval := pawl.Approval{ID: "g", By: "bob", For: pawl.Caller{Principal: "shop"}, Intent: orderPayment{"x"}}
	must.Value(c.gate.Issue(t.Context(), approval))
	approval.ID = "g/2"
	for range 2 {
		must.Succeed(t, c.revoke("g"))
		must.Value(c.gate.Issue(t.Context(), approval))
	}
}

func TestColleagueCorrectsOnlyARequestThatHasEnded(t *testing.T) { // [A21, S1]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	lead := pawl.Caller{Principal: "lead"}
	texts := map[string]bool{}
	for id, ending := range map[string]struct {
		details    string
		end        func(id string)
		canCorrect bool
	}{
		"declined":  {"declined", func(id string) { c.approveAndRun(requestOf("ann", id, 1, "declined")) }, true},
		"withdrawn": {"withdrawn", func(id string) { must.Succeed(t, c.withdraw(id)) }, true},
		"revoked":   {"revoked", func(id string) { must.Succeed(t, c.revoke(id)) }, true},
		"same":      {"corrected", func(id string) { must.Succeed(t, c.revoke(id)) }, false},
		"waiting":   {"waiting", func(string) {}, false},
		"paid":      {"paid", func(id string) { c.approveAndRun(requestOf("ann", id, 1, "paid")) }, false},
		"denied": {"denied", func(id string) {
			must.Value(c.desk.Deny(t.Context(), lead, c.review("lead", id).Seen, ""))
		}, false},
		"erased": {"erased", func(id string) {
			must.Succeed(t, c.withdraw(id))
			must.Succeed(t, admin.Erase(t.Context(), c.store, c.review("ann", id).OperationID))
		}, false},
	} {
		c.ask("ann", id, 1, ending.details)
		ending.end(id)
		_, err := c.desk.Ask(t.Context(), requestOf("bob", id, 2, "corrected"))
		if errors.Is(err, pawl.ErrPending) != ending.canCorrect {
			t.Errorf("the correction of %s gets %v", id, err)
		}
		if !ending.canCorrect {
			texts[strings.Replace(err.Error(), strconv.Quote(id), "ID", 1)] = true
		}
	}
	if len(texts) != 1 {
		t.Errorf("a stranger can tell the causes apart: %v", texts)
	}
	for text := range texts {
		for _, cause := range []string{"taken effect", "still run", "denied", "stopped"} {
			if !strings.Contains(text, cause) {
				t.Errorf("the one message for every cause lacks %q: %s", cause, text)
			}
		}
	}
	if own := c.review("bob", "declined/2"); own.Seen != "" {
		t.Errorf("a requester can approve their own correction: %+v", own)
	}
}

func TestReusedNamesItsCause(t *testing.T) { // [A21]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	for _, id := range []string{"waiting", "paid", "denied", "stopped"} {
		c.ask("ann", id, 1, id)
	}
	c.ask("ann", "waiting", 2, "x")
	c.approveAndRun(requestOf("ann", "paid", 1, "paid"))
	must.Value(c.desk.Deny(t.Context(), pawl.Caller{Principal: "lead"}, c.review("lead", "denied").Seen, ""))
	must.Succeed(t, c.revoke("stopped"))
	for cause, r := range map[string]approvals.Request{
		"revision 2 is an approval request that can still start": requestOf("ann", "waiting", 1, "waiting"),
		"revision 1 has succeeded":                               requestOf("ann", "paid", 2, "x"),
		"revision 1 was denied":                                  requestOf("ann", "denied", 2, "x"),
		"revision 1 has the same details":                        requestOf("ann", "stopped", 2, "stopped"),
	} {
		if _, err := c.desk.Ask(t.Context(), r); !errors.Is(err, pawl.ErrKeyReused) ||
			!strings.Contains(err.Error(), cause) {
			t.Errorf("%s gets %v, want %q", r.Name(), err, cause)
		}
	}
}

func TestListHasWhatARequestCorrectsButNoOtherRevision(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	c.ask("ann", "a", 1, "x")
	c.ask("ann", "a", 2, "y")
	if got := describeOther(c.review("lead", "a").OtherRevision); got != "2 waiting retry" {
		t.Errorf("the replaced request has %q", got)
	}
	list, _, err := c.desk.List(t.Context(), pawl.Caller{Principal: "lead"}, approvals.Filter{})
	must.Succeed(t, err)
	corrects := list[0].Corrects
	if corrects == nil || string(corrects.Details) != `{"order":"x"}` || corrects.Status != "withdrawn" ||
		list[1].OtherRevision != nil {
		t.Errorf("got %+v", list)
	}
}

func TestBothRevisionsReportADoublePaymentUntilItsRepair(t *testing.T) { // [A24, M7]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		c := newCorrections(t, url)
		first, second := c.pay("shop", "a", 1, "declined"), c.pay("shop", "a", 2, "x")
		repair := func(op pawl.Operation) error {
			_, err := admin.Resolve(t.Context(), c.store, op.ID,
				admin.Resolution{Repaired: true, By: "olga", Reason: "undid one"})
			return err
		}
		want := func(isRepaired bool, advice string) {
			t.Helper()
			for _, op := range []pawl.Operation{first, second} {
				got := c.history(op)
				if got.Repaired != isRepaired || !strings.Contains(got.ProbableCause, advice) ||
					!strings.Contains(fmt.Sprint(got.DuplicateSuspected), "two revisions") {
					t.Errorf("got %+v, want the advice %q", got, advice)
				}
			}
		}
		if err := repair(first); !errors.Is(err, pawl.ErrRefused) {
			t.Errorf("the repair of a plain failure gets %v", err)
		}
		c.observe(first, "declined", pawl.Succeeded("late"))
		c.wantOther("a", "2 succeeded investigate")
		want(false, "both operation IDs")

		must.Succeed(t, repair(first))
		c.observe(first, "declined", pawl.Succeeded("late"))
		want(true, "don't undo anything again")
		c.observe(first, "declined", pawl.Failed("refunded by the operator"))
		want(false, "don't undo or pay anything")

		must.Succeed(t, repair(first))
		c.observe(first, "declined", pawl.Failed("refunded by the operator"))
		c.observe(first, "declined", pawl.Pending("late"))
		want(true, "don't undo anything again")
		c.observe(first, "declined", pawl.Succeeded("a third"))
		want(false, "both operation IDs")
	})
}

func TestReversalOfTheCorrectionBelongsToTheRepair(t *testing.T) { // [A24]
	for _, isWebhookFirst := range []bool{true, false} {
		c := newCorrections(t, enginetest.Memory.NewURL(t))
		first, second := c.pay("shop", "a", 1, "declined"), c.pay("shop", "a", 2, "x")
		c.observe(first, "declined", pawl.Succeeded("late"))
		if isWebhookFirst {
			c.observe(second, "x", pawl.Failed("reversed"))
		}
		repair := admin.Resolution{Repaired: true, By: "olga", Reason: "undid the second"}
		must.Value(admin.Resolve(t.Context(), c.store, first.ID, repair))
		c.observe(second, "x", pawl.Failed("reversed"))
		got := c.history(second)
		if got.Repaired != isWebhookFirst || !strings.Contains(got.ProbableCause, "don't undo") {
			t.Errorf("if the webhook is first (%v), the correction has %+v", isWebhookFirst, got)
		}
	}
}

func TestEveryErrorOfAReplacedRequestNamesItsCorrection(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	c.ask("ann", "a", 1, "x")
	c.ask("ann", "a", 2, "y")
	c.approveAndRun(requestOf("ann", "a", 2, "y"))
	replaced := requestOf("ann", "a", 0, "x")
	check := func() {
		t.Helper()
		_, askErr := c.desk.Ask(t.Context(), replaced)
		_, runErr := c.desk.Run(t.Context(), replaced)
		_, resultErr := c.desk.Result(t.Context(), replaced)
		_, executeErr := c.gate.Execute(t.Context(), pawl.Request{Under: pawl.Grant{ID: "a"}, Caller: replaced.For})
		for _, err := range []error{askErr, runErr, resultErr, executeErr} {
			if !errors.Is(err, pawl.ErrRefused) || !strings.Contains(err.Error(), "has the status succeeded") ||
				strings.Contains(err.Error(), "next revision") {
				t.Errorf("got %v", err)
			}
		}
	}
	check()
	must.Succeed(t, admin.Erase(t.Context(), c.store, c.review("ann", "a").OperationID))
	check()
}

func TestNothingIsLinkedToADenial(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	c.ask("ann", "invoice", 0, "x")
	must.Value(c.desk.Deny(t.Context(), pawl.Caller{Principal: "lead"}, c.review("lead", "invoice").Seen, ""))
	c.ask("ann", "invoice/2", 0, "y")
	if corrects := c.review("lead", "invoice/2").Corrects; corrects != nil {
		t.Errorf("it corrects %+v", corrects)
	}
}

func TestCorrectionCanBeRevokedAfterALateSuccess(t *testing.T) { // [A24]
	c := newCorrections(t, enginetest.Memory.NewURL(t)).withApprovals()
	c.ask("ann", "a", 1, "declined")
	first := c.approveAndRun(requestOf("ann", "a", 1, "declined"))
	c.ask("ann", "a", 2, "x")
	c.observe(first, "declined", pawl.Succeeded("late"))
	if got := describeOther(c.review("lead", "a/2").OtherRevision); got != "1 succeeded investigate" {
		t.Errorf("its approver sees %q", got)
	}
	must.Succeed(t, c.revoke("a/2"))
}
