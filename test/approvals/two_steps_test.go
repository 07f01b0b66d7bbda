package approvals_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func leadThenFinance() approvals.Rule {
	return approvals.Rule{Kind: "credit.create", Role: "lead", ThenRole: "finance"}
}

func withRoles(name string, roles ...string) pawl.Caller {
	return pawl.Caller{Principal: name, Scopes: roles}
}

// newTwoStepFixture has the pending request "t".
func newTwoStepFixture(t *testing.T, rules ...approvals.Rule) *fixture {
	w := newMemFixture(t, rules...)
	_, err := w.ask("t", usd("900.00"))
	w.wantErr("the request", err, pawl.ErrPending)
	return w
}

// wantTurn checks what a user reads about the request "t", and returns the review.
func (w *fixture) wantTurn(by pawl.Caller, parts ...string) approvals.Review {
	w.Helper()
	r := must.Value(w.desk.Get(w.Context(), by, "t"))
	got := fmt.Sprintf("%s; %d of %d; needs %s; can %v; %s",
		r.Status, len(r.Approved), r.People, r.WaitsFor, r.Can, r.Note)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			w.Errorf("%s reads %q, want %q in it", by.Principal, got, part)
		}
	}
	return r
}

func TestTwoSteps_EachRoleDecidesInItsTurn(t *testing.T) { // [Q22]
	w := newTwoStepFixture(t, leadThenFinance())
	fay, both := withRoles("fay", "finance"), withRoles("both", "lead", "finance")
	w.wantTurn(fay, "0 of 2", "role lead, then 1 person with the role finance", "can []", `"lead" decides first`)
	lateLead, asLead := w.seenToken(carol, "t"), w.seenToken(both, "t")

	must.Succeed(t, w.approve(bob, "t"))
	w.wantTurn(bob, "waiting; 1 of 2", "needs 1 person with the role finance", "can [deny]")
	w.wantTurn(carol, "can []", `"finance" decides now`)
	w.wantErr("a second lead's approval", w.answer(w.desk.Approve, carol, lateLead, ""), pawl.ErrRefused)
	w.wantErr("a second lead's denial", w.answer(w.desk.Deny, carol, lateLead, ""), pawl.ErrRefused)
	w.wantErr("an approval meant for the first step", w.answer(w.desk.Approve, both, asLead, ""), pawl.ErrExpired)

	must.Succeed(t, w.approve(fay, "t"))
	id := w.wantTurn(fay, "approved; 2 of 2").OperationID
	for _, by := range []pawl.Caller{bob, fay} {
		if err := w.answer(w.desk.Deny, by, id, ""); !strings.Contains(fmt.Sprint(err), "already approved") {
			t.Errorf("%s retracts too late, and gets %v", by.Principal, err)
		}
	}
}

func TestTwoSteps_LeadCanRetract(t *testing.T) {
	w := newTwoStepFixture(t, leadThenFinance())
	must.Succeed(t, w.approve(bob, "t"))
	must.Succeed(t, w.answer(w.desk.Deny, bob, w.wantTurn(bob).OperationID, ""))
	w.wantTurn(alice, "denied")
}

func TestTwoSteps_UserWithBothRolesCountsOnce(t *testing.T) { // [Q22]
	w := newTwoStepFixture(t, leadThenFinance())
	both := withRoles("both", "lead", "finance")
	people := approvals.People{List: []approvals.Person{{Name: "both", OtherNames: []string{"alias"}}}}
	must.Succeed(t, w.desk.SetPeople(people))
	seen := w.seenToken(both, "t")
	for range 2 {
		must.Succeed(t, w.answer(w.desk.Approve, both, seen, ""))
	}
	w.wantTurn(both, "waiting; 1 of 2", "can [deny]")
	w.wantTurn(withRoles("alias", "finance"), "already approved by you")

	// The guide's way out.
	must.Value(w.desk.Void(t.Context(), eve, "both", ""))
	must.Succeed(t, w.approve(bob, "t"))
	must.Succeed(t, w.approve(both, "t"))
	w.wantTurn(alice, "approved; 2 of 2")
}

// An earlier rule keeps the request pending after both steps.
func TestTwoSteps_FinanceDoesNotReplaceAVoidedLead(t *testing.T) { // [Q22]
	w := newTwoStepFixture(t, approvals.Rule{Kind: "credit.create", Role: "legal"})
	w.desk = w.newDesk(leadThenFinance())
	both := withRoles("both", "lead", "finance")
	must.Succeed(t, w.approve(bob, "t"))
	must.Succeed(t, w.approve(both, "t"))
	w.wantTurn(alice, "needs 1 person with the role legal")
	must.Value(w.desk.Void(t.Context(), eve, "bob", ""))
	w.wantTurn(both, "needs 1 person with the role lead", "can [deny]")
}

func TestTwoSteps_FirstRoleOutranksNoOther(t *testing.T) { // [Q7]
	w := newTwoStepFixture(t, approvals.Rule{Kind: "credit.create", Role: "lead"})
	w.desk = w.newDesk(approvals.Rule{Kind: "credit.create", UpTo: "1000.00 USD", Role: "finance"}, leadThenFinance())
	w.wantTurn(alice, "needs 1 person with the role finance")
}

func TestTwoSteps_StricterRuleNeedsNewApprovals(t *testing.T) { // [Q7]
	stricter := leadThenFinance()
	stricter.People = 2
	w := newTwoStepFixture(t, leadThenFinance())
	must.Succeed(t, w.approve(bob, "t"))
	w.desk = w.newDesk(stricter)
	if effect := w.wantTurn(bob, "0 of 3").Events[1].Effect; effect != "no longer counts" {
		t.Errorf("the earlier approval has the effect %q", effect)
	}
}

func TestTwoSteps_RenewalKeepsASecondStep(t *testing.T) { // [Q22]
	w := newTwoStepFixture(t, approvals.Rule{Kind: "credit.create", Role: "lead", ThenRole: "mistyped"})
	for _, rule := range []approvals.Rule{leadThenFinance(), {Kind: "credit.create", Role: "legal"}} {
		w.desk = w.newDesk(rule)
		w.advanceClock(25 * time.Hour)
		_, err := w.ask("t", usd("900.00"))
		w.wantErr("the renewal", err, pawl.ErrPending)
	}
	must.Succeed(t, w.approve(withRoles("lee", "legal"), "t"))
	w.wantTurn(alice, "needs 1 person with the role lead, then 1 person with the role finance")
}

func TestTwoSteps_InvalidRulesAreRejected(t *testing.T) {
	w := newMemFixture(t)
	for _, c := range []struct {
		rules []approvals.Rule
		want  string
	}{
		{rules: []approvals.Rule{{ThenRole: "b"}}, want: "different role"},
		{rules: []approvals.Rule{{Role: "b", ThenRole: "b"}}, want: "different role"},
		{rules: []approvals.Rule{{ThenRole: "b", Free: true}}, want: "can't be combined"},
		{rules: []approvals.Rule{{Role: "a", ThenRole: "b", SelfApproval: true}}, want: "can't be combined"},
		{rules: []approvals.Rule{{Role: "a", ThenRole: "b", OnlyAsker: true}}, want: "can't be combined"},
		{rules: []approvals.Rule{{Role: "a", ThenRole: "b "}}, want: "then_role"},
		{rules: []approvals.Rule{{Role: "a", ThenRole: "b (second step)"}}, want: "rename it"},
		{rules: []approvals.Rule{{Role: "a, then 1 person with the role c", ThenRole: "b"}}, want: "rename it"},
		{rules: []approvals.Rule{{UpTo: "5", Role: "a", ThenRole: "b"}, {Role: "a", People: 3}}, want: "second role"},
		{rules: []approvals.Rule{{UpTo: "5", Role: "a", People: 3}, {Role: "a", ThenRole: "b"}}, want: "weaker"},
	} {
		for i := range c.rules {
			c.rules[i].Kind = "credit.create"
		}
		_, err := approvals.New(t.Context(), w.gate, c.rules...)
		if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.rules, err, c.want)
		}
	}
	w.newDesk(approvals.Rule{Kind: "credit.create", UpTo: "5", Role: "lead", People: 2}, leadThenFinance())
}

func TestTwoSteps_RandomHistoriesNeedALeadAndFinance(t *testing.T) { // [Q22]
	const seeds = 150
	approved := 0
	for seed := range uint64(seeds) {
		approvers := playTwoSteps(t, rand.New(rand.NewPCG(seed, 0)))
		if approvers == nil {
			continue
		}
		approved++
		hasPair := slices.ContainsFunc(approvers, func(lead pawl.Caller) bool {
			return slices.Contains(lead.Scopes, "lead") && slices.ContainsFunc(approvers, func(other pawl.Caller) bool {
				return slices.Contains(other.Scopes, "finance") && personOf(other) != personOf(lead)
			})
		})
		if !hasPair {
			t.Errorf("seed %d: the request was approved by only %v", seed, approvers)
		}
	}
	if approved < seeds/2 {
		t.Errorf("only %d of %d requests were approved", approved, seeds)
	}
}

func personOf(c pawl.Caller) string { return strings.TrimSuffix(c.Principal, "-alias") }

// playTwoSteps makes random decisions, voids, renewals, and rule changes. If that approves the request, it returns the
// users whose approvals since the last submission weren't voided.
func playTwoSteps(t *testing.T, random *rand.Rand) (approvers []pawl.Caller) {
	const kind = "credit.create"
	configurations := [][]approvals.Rule{
		{leadThenFinance()},
		{{Kind: kind, Role: "lead"}},
		{{Kind: kind, Free: true}},
		{{Kind: kind, Role: "lead", People: 2, ThenRole: "finance"}},
		{{Kind: kind, Role: "lead", People: 2}},
		{{Kind: kind, Role: "finance"}},
		// In a renewal, the rest would replace the recorded rule, as they do a mistyped role.
		{{Kind: kind, Role: "lead", ThenRole: "director"}},
		{{Kind: kind, UpTo: "5.00 USD", Role: "lead"}, {Kind: kind, Role: "director", ThenRole: "finance"}},
	}
	const renewableCount = 6
	users := []pawl.Caller{
		bob, carol, withRoles("bob-alias", "finance"), withRoles("fay", "finance"), withRoles("gus", "finance"),
		withRoles("both", "lead", "finance"), withRoles("dora", "director"), withRoles("alice", "lead", "finance"),
	}
	people := approvals.People{List: []approvals.Person{{Name: "bob", OtherNames: []string{"bob-alias"}}}}
	w := newTwoStepFixture(t, leadThenFinance())
	changeRules := func(choices int) {
		w.desk = w.newDesk(configurations[random.IntN(choices)]...)
		must.Succeed(t, w.desk.SetPeople(people))
	}
	changeRules(len(configurations))
	seen := map[string]string{} // a user keeps a page open until there is a newer one
	for range 60 {
		user := users[random.IntN(len(users))]
		if r, _ := w.desk.Get(t.Context(), user, "t"); r.Seen != "" {
			seen[user.Principal] = r.Seen
		}
		switch n := random.IntN(100); {
		case n < 1:
			_ = w.answer(w.desk.Deny, user, seen[user.Principal], "")
		case n < 4:
			changeRules(renewableCount)
			w.advanceClock(25 * time.Hour)
			_, _ = w.ask("t", usd("900.00"))
			approvers = nil
		case n < 20:
			changeRules(len(configurations))
		case n < 45:
			must.Value(w.desk.Void(t.Context(), eve, user.Principal, ""))
			approvers = slices.DeleteFunc(approvers, func(c pawl.Caller) bool { return personOf(c) == personOf(user) })
		case w.answer(w.desk.Approve, user, seen[user.Principal], "") == nil && user.Principal != alice.Principal:
			approvers = append(approvers, user)
		}
		if w.wantTurn(alice).Status == "approved" {
			return append([]pawl.Caller{}, approvers...)
		}
	}
	return nil
}
