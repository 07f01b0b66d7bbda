package desk

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Published versions of Pawl compute the values in this file. If a test fails, change the code, not the value.

func TestFormatOfRule(t *testing.T) {
	for _, c := range []struct {
		rule Rule
		want string
	}{
		{rule: Rule{Kind: "credit.create", Free: true}, want: "credit.create: free"},
		{rule: Rule{Kind: "credit.create", UpTo: "20.00 USD", Free: true}, want: "credit.create up to 20.00 USD: free"},
		{rule: Rule{Kind: "credit.create"}, want: "credit.create: 1 person"},
		{rule: Rule{Kind: "credit.create", UpTo: "50000", People: 10}, want: "credit.create up to 50000: 10 people"},
		{rule: Rule{Kind: "deploy", SelfApproval: true}, want: "deploy: 1 person (the asker counts)"},
		{rule: Rule{Kind: "deploy", Role: "Prüfer"}, want: "deploy: 1 person with the role Pr\u00fcfer"},
		{rule: Rule{Kind: "deploy", Free: true, PerDay: 25}, want: "deploy: free, 25 a day"},
		{rule: Rule{Kind: "deploy", OnlyAsker: true, Role: "a: 2 people"}, want: "deploy: only the asker with the role a: 2 people"},
		{
			rule: Rule{Kind: "credit.create", UpTo: "500.00 USD", People: 2, SelfApproval: true, Role: "lead"},
			want: "credit.create up to 500.00 USD: 2 people (the asker counts) with the role lead",
		},
		{
			rule: Rule{Kind: "pay", Role: "a, then 1 person with the role b (second step)"},
			want: "pay: 1 person with the role a, then 1 person with the role b (second step)",
		},
		{
			rule: Rule{Kind: "deploy", Amount: "a", Currency: "c", AnswerWithin: time.Minute, MaxWaiting: 3},
			want: "deploy: 1 person",
		},
	} {
		r, err := parseRule(c.rule, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		got := r.storedText()
		if got != c.want {
			t.Errorf("got %+q, want %+q", got, c.want)
		}
		read := parseStoredRule(got, r.People)
		if !r.Free &&
			(read.storedText() != got || read.Role != r.Role || read.requesterCanApprove() != r.requesterCanApprove()) {
			t.Errorf("%+q is read as %+v", got, read.Rule)
		}
	}
}

func TestFormatOfTwoSteps(t *testing.T) { // [Q22]
	const whole = "pay up to 500 USD: first 2 people with the role lead, then 1 person with the role finance"
	steps := stepsOf(rule{Rule: Rule{Kind: "pay", UpTo: "500 USD", People: 2, Role: "lead", ThenRole: "finance"}})
	for i, want := range []string{whole, whole + " (second step)"} {
		if got := steps[i].storedText(); got != want {
			t.Errorf("got %+q, want %+q", got, want)
		}
		if read := parseStoredRule(want, 2); read != steps[i] {
			t.Errorf("%+q is read as %+v", want, read)
		}
	}
}

func TestFormatOfSeen(t *testing.T) {
	d := &Desk{identity: driver.Identity{TokenKey: [32]byte{1, 2, 3}}}
	req := &driver.Request{
		ID:      driver.OperationID{4, 5, 6},
		AskedAt: time.UnixMicro(1_700_000_000_123_456),
		Epoch:   7,
		Intent:  driver.Intent{Kind: "credit.create", Details: `{"amount":"250.00"}`},
		For:     driver.Caller{IdentityProvider: "https://id.example", Tenant: "acme", Principal: "alice"},
		Why:     "caf\u00e9 \U0001fae9\t\\ \x7f\xff",
	}
	r := rule{Rule: Rule{Kind: "credit.create", People: 2, Role: "lead"}}
	got := d.seenToken(req, r, User{Caller: driver.Caller{Principal: "bob"}})
	want := "04050600-0000-0000-0000-000000000000.fc71a7e77162fc6eade969c302c0d5e0"
	if got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}

func TestFormatOfCount(t *testing.T) {
	d := &Desk{identity: driver.Identity{Secret: [32]byte{1, 2, 3}}}
	got := fmt.Sprintf("%.6x %.6x %.6x",
		d.quotaKey("deploy", nil), d.quotaKey("deploy", new("")), d.quotaKey("deploy", new("a")))
	if want := "5f6544c7759f 230389e17cb2 bc98006f7006"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFormatOfMark(t *testing.T) {
	d := &Desk{identity: driver.Identity{TokenKey: [32]byte{1, 2, 3}}}
	row := driver.OperationID{4, 5, 6}
	got := fmt.Sprint([]string{
		d.duplicateMark("seen", row, severityUndecided),
		d.duplicateMark("seen", row, severityFailed),
		d.duplicateMark("seen", row, severityDecided),
		revokedByRequester, revokedByPawl,
	})
	if want := "[dfe95086 cf4b4f40 65454f46 the asker Pawl]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
