package approvals_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
)

func creditRules(list ...approvals.Rule) []approvals.Rule {
	for i := range list {
		list[i].Kind = "credit.create"
	}
	return list
}

func TestAskingAgainNeverWeakens(t *testing.T) { // [Q7]
	onEachStore(t, func(w *fixture) {
		w.ask("t-1", usd("900.00"))
		w.desk = w.newDesk(creditRules(approvals.Rule{Free: true})...)
		_, err := w.ask("t-1", usd("900.00"))
		w.wantErr("a poll under a free rule", err, pawl.ErrPending)
		if w.advanceClock != nil {
			w.advanceClock(25 * time.Hour)
			_, err = w.ask("t-1", usd("900.00"))
			w.wantErr("the same after it has expired", err, pawl.ErrPending)
		}
		w.wantErr("without the role", errOf(w.desk.Get(w.Context(), eve, "t-1")), pawl.ErrNotFound)
		w.wantErr("Bob", w.approve(bob, "t-1"), nil)
		w.wantStatus("t-1", "waiting", "bob")
		w.wantErr("Carol", w.approve(carol, "t-1"), nil)
		_, err = w.execute("t-1", alice)
		w.wantErr("Execute", err, nil)
	})
}

func TestUnrelatedRolesMustBothApprove(t *testing.T) { // [Q7]
	w := newMemFixture(t, creditRules(approvals.Rule{Role: "lead"})...)
	w.ask("t-1", usd("250.00"))
	w.ask("expires", usd("250.00"))
	w.desk = w.newDesk(creditRules(approvals.Rule{Role: "director"})...)
	dora := pawl.Caller{Principal: "dora", Scopes: []string{"director"}}
	if r := w.list(bob)["t-1"]; r.Seen != "" || !strings.Contains(r.Note, "director") {
		t.Errorf("before the director's yes, a lead sees %+v", r)
	}
	seen := w.seenToken(dora, "t-1")
	for range 2 {
		w.wantErr("Dora", errOf(w.desk.Approve(t.Context(), dora, seen, "")), nil)
	}
	w.wantStatus("t-1", "waiting")
	w.wantErr("Bob", w.approve(bob, "t-1"), nil)
	if r := w.wantStatus("t-1", "approved", "bob"); len(r.Events) != 3 || r.Events[1].Effect != "" {
		t.Errorf("the record is %+v", r.Events)
	}

	w.advanceClock(25 * time.Hour)
	w.ask("expires", usd("250.00"))
	w.wantErr("Dora", w.approve(dora, "expires"), nil)
	w.wantStatus("expires", "approved", "dora")
}

func TestRoleForLargerAmountsIsStricter(t *testing.T) { // [Q7]
	limit := func(upTo string) []approvals.Rule {
		return creditRules(approvals.Rule{UpTo: upTo, Role: "lead"}, approvals.Rule{Role: "director"})
	}
	for _, order := range [][2]string{{"100.00 USD", "500.00 USD"}, {"500.00 USD", "100.00 USD"}} {
		w := newMemFixture(t, limit(order[0])...)
		w.ask("t-1", usd("250.00"))
		w.desk = w.newDesk(limit(order[1])...)
		w.wantErr("a lead", errOf(w.desk.Get(t.Context(), bob, "t-1")), pawl.ErrNotFound)
		w.wantErr("a director", w.approve(pawl.Caller{Principal: "dora", Scopes: []string{"director"}}, "t-1"), nil)
		w.wantStatus("t-1", "approved", "dora")
	}
}

// Approvers decide on two instances with random rules. The request must end as approved, with approvals that satisfy
// both the rule it was submitted under and the rule of the instance that approved it [Q7].
func TestAnyTwoVersionsOfTheRules(t *testing.T) {
	random := rand.New(rand.NewPCG(44, 4))
	roles := []string{"", "lead", "director"}
	draw := func() approvals.Rule {
		if random.IntN(5) == 0 {
			return approvals.Rule{Kind: "credit.create", People: 1, OnlyAsker: true}
		}
		return approvals.Rule{
			Kind:         "credit.create",
			People:       1 + random.IntN(3),
			Role:         roles[random.IntN(3)],
			SelfApproval: random.IntN(3) == 0,
		}
	}
	people := []pawl.Caller{{Principal: "alice", Scopes: roles[1:]}}
	for i := range 9 {
		people = append(people, pawl.Caller{
			Principal: fmt.Sprint("p", i), Scopes: slices.DeleteFunc([]string{roles[i%3]}, isEmpty),
		})
	}
	for range 200 {
		rules := []approvals.Rule{draw(), draw()}
		w := newMemFixture(t, rules[0])
		desks := []*approvals.Desk{w.desk, w.newDesk(rules[1])}
		w.ask("t-1", usd("1.00"))
		var answered []pawl.Caller
		instance, status := 0, "waiting"
		for turn := 0; status == "waiting" && turn < 2000; turn++ {
			instance = random.IntN(2)
			by := people[random.IntN(len(people))]
			if r, err := desks[instance].Get(t.Context(), by, "t-1"); err == nil && r.Seen != "" {
				r, err = desks[instance].Approve(t.Context(), by, r.Seen, "")
				w.wantErr("Approve", err, nil)
				answered = append(answered, by)
				status = r.Status
			}
		}
		if status != "approved" || !satisfiesRule(answered, rules[0]) || !satisfiesRule(answered, rules[instance]) {
			t.Fatalf("under %+v, the request is %s at instance %d, after %v", rules, status, instance, answered)
		}
	}
}

func isEmpty(s string) bool { return s == "" }

func satisfiesRule(answered []pawl.Caller, r approvals.Rule) bool {
	counting := map[string]bool{}
	for _, c := range answered {
		isRequester := c.Principal == "alice"
		if (r.Role == "" || slices.Contains(c.Scopes, r.Role)) &&
			(isRequester == r.OnlyAsker || isRequester && r.SelfApproval) {
			counting[c.Principal] = true
		}
	}
	return len(counting) >= r.People
}
