package approvals_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
)

func quotaRule() approvals.Rule {
	return approvals.Rule{Kind: "credit.create", UpTo: "20.00 USD", Free: true, PerDay: 2}
}

func (w *fixture) askSmall(id string, want error) error {
	w.Helper()
	_, err := w.ask(id, usd("5.00"))
	w.wantErr(id, err, want)
	return err
}

func TestDailyQuota(t *testing.T) { // [Q12]
	w := newMemFixture(t, quotaRule(),
		approvals.Rule{Kind: "credit.create", Role: "lead", AnswerWithin: 30 * time.Hour})
	w.askSmall("first", nil)
	w.askSmall("first", nil)
	w.advanceClock(12 * time.Hour)
	w.askSmall("second", nil)
	w.wantErr("Withdraw", errOf(w.desk.Withdraw(t.Context(), alice, "second", "")), nil)
	w.askSmall("third", pawl.ErrPending)
	w.askSmall("expires", pawl.ErrPending)

	w.advanceClock(12*time.Hour + time.Second)
	w.askSmall("third", pawl.ErrPending) // although a quota slot is available now
	w.askSmall("fourth", nil)
	w.askSmall("fifth", pawl.ErrPending)
	w.wantErr("Approve", w.approve(bob, "third"), nil)
	w.askSmall("third", nil)

	w.advanceClock(48 * time.Hour)
	w.askSmall("expires", pawl.ErrPending)
	w.askSmall("sixth", nil)
	w.askSmall("seventh", nil)
}

func TestExhaustedQuotaRejectsWithoutFallbackRule(t *testing.T) { // [Q12]
	w := newMemFixture(t, quotaRule())
	w.askSmall("first", nil)
	w.askSmall("second", nil)
	if err := w.askSmall("third", pawl.ErrRefused); driver.ReasonOf(err) != "per_day" {
		t.Errorf("the reason is %s", driver.ReasonOf(err))
	}
	w.wantErr("the refused request", errOf(w.desk.Get(t.Context(), alice, "third")), pawl.ErrNotFound)
	w.advanceClock(25 * time.Hour)
	w.askSmall("third", nil)
}

func TestQuotaUnderConcurrentRequests(t *testing.T) { // [Q12]
	onEachStore(t, func(w *fixture) {
		rule := quotaRule()
		rule.PerDay = 10
		w.desk = w.newDesk(rule)
		var approved atomic.Int64
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() {
				requester := pawl.Caller{Principal: "agent", Tenant: fmt.Sprint("invented-", i)}
				_, err := w.desk.Ask(w.Context(), approvals.Request{ID: "t-1", For: requester, Intent: usd("5.00")})
				switch {
				case err == nil:
					approved.Add(1)
				case !errors.Is(err, pawl.ErrRefused):
					w.Error(err)
				}
			})
		}
		all.Wait()
		if approved.Load() != 10 {
			w.Errorf("%d requests were approved", approved.Load())
		}
	})
}

func TestListedTenantsHaveSeparateQuotas(t *testing.T) { // [Q12]
	w := newMemFixture(t)
	w.gate = w.gate.Within(pawl.Limits{Tenants: []string{"a", "b"}})
	w.desk = w.newDesk(quotaRule())
	for _, tenant := range []string{"a", "b"} {
		for i, want := range []error{nil, nil, pawl.ErrRefused} {
			requester := pawl.Caller{Principal: "agent", Tenant: tenant}
			_, err := w.desk.Ask(t.Context(), approvals.Request{
				ID: fmt.Sprint("t-", i), For: requester, Intent: usd("5.00"),
			})
			w.wantErr(fmt.Sprint(tenant, i), err, want)
		}
	}
}

func TestInvalidQuotaAndRequesterOnlyRulesAreRejected(t *testing.T) {
	w := newMemFixture(t)
	for name, rules := range map[string][]approvals.Rule{
		"a count with people":          {{PerDay: 5}},
		"a negative count":             {{Free: true, PerDay: -1}},
		"too large a count":            {{Free: true, PerDay: 10_001}},
		"no count for larger amounts":  {quotaRule(), {Free: true}},
		"more for larger amounts":      {quotaRule(), {Free: true, PerDay: 3}},
		"a free rule for the asker":    {{Free: true, OnlyAsker: true}},
		"two askers":                   {{OnlyAsker: true, People: 2}},
		"the asker for larger amounts": {{UpTo: "5"}, {OnlyAsker: true}},
		"anyone for larger amounts":    {{UpTo: "5", OnlyAsker: true}, {SelfApproval: true}},
	} {
		_, err := approvals.New(t.Context(), w.gate, creditRules(rules...)...)
		w.wantErr(name, err, pawl.ErrMisconfigured)
	}
	w.newDesk(creditRules(quotaRule(), approvals.Rule{UpTo: "50.00 USD", OnlyAsker: true}, approvals.Rule{})...)
}
