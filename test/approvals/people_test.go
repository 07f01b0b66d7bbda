package approvals_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
)

func testUsers() approvals.People {
	return approvals.People{
		List: []approvals.Person{
			{Name: "alice", OtherNames: []string{"alice@example.com"}, Roles: []string{"lead"}},
			{Name: "bob", DisplayName: "Bob from Support", OtherNames: []string{"f3b1"}, Roles: []string{"lead"}},
			{Name: "nina", Tenant: "hq", IdentityProviders: []string{"staff"}, Roles: []string{"lead"}, AnswersFor: []string{"a", "b"}},
		},
		Roles: map[string][]string{"lead": {"support-leads"}},
	}
}

func (w *fixture) setPeople(p approvals.People) {
	w.Helper()
	if err := w.desk.SetPeople(p); err != nil {
		w.Fatal(err)
	}
}

// wantStatus checks a request's status, and whose approvals count.
func (w *fixture) wantStatus(id, status string, approved ...string) approvals.Review {
	w.Helper()
	r, err := w.desk.Get(w.Context(), alice, id)
	if err != nil || r.Status != status || !slices.Equal(r.Approved, approved) {
		w.Errorf("%s is %s by %q, with the error %v; want %s by %q", id, r.Status, r.Approved, err, status, approved)
	}
	return r
}

func TestOnePersonUnderSeveralNames(t *testing.T) { // [Q3]
	onEachStore(t, func(w *fixture) {
		w.setPeople(testUsers())
		w.ask("t-1", usd("900.00"))
		bySub, byAddress := pawl.Caller{Principal: "f3b1"}, pawl.Caller{Principal: "alice@example.com"}
		early := w.seenToken(bySub, "t-1")
		w.wantErr("Bob", w.approve(pawl.Caller{Principal: "bob"}, "t-1"), nil)
		w.wantErr("Bob by his sub", errOf(w.desk.Approve(w.Context(), bySub, early, "")), nil)
		if r := w.list(byAddress)["t-1"]; r.Seen != "" || !strings.Contains(r.Note, "requested this, so") {
			w.Errorf("Alice can answer under her address: %+v", r)
		}
		if r := w.wantStatus("t-1", "waiting", "bob"); r.DisplayNames["bob"] != "Bob from Support" {
			w.Errorf("the display names are %q", r.DisplayNames)
		}
		w.wantErr("a member of the group", w.approve(pawl.Caller{
			Principal: "dora", Scopes: []string{"support-leads"},
		}, "t-1"), nil)
		w.wantStatus("t-1", "approved", "bob", "dora")
	})
}

func TestAliasesAddedLaterMergeApprovals(t *testing.T) { // [Q3]
	w := newMemFixture(t, approvals.Rule{Kind: "credit.create", People: 4})
	w.ask("t-1", usd("900.00"))
	w.setPeople(approvals.People{List: []approvals.Person{{Name: "alice"}, {Name: "alice@example.com"}}})
	for _, name := range []string{"bob", "f3b1", "alice@example.com"} {
		w.wantErr(name, w.approve(pawl.Caller{Principal: name}, "t-1"), nil)
	}
	w.setPeople(testUsers())
	w.wantErr("Carol", w.approve(carol, "t-1"), nil)
	w.wantStatus("t-1", "waiting", "bob", "carol")
}

func TestOnlyTheExactNameGetsARole(t *testing.T) {
	w := newMemFixture(t)
	w.setPeople(testUsers())
	for _, tenant := range []string{"a", "b", "c", "hq"} {
		for _, id := range []string{"same", "of-" + tenant} {
			requester := pawl.Caller{Principal: "eve", Tenant: tenant}
			_, err := w.desk.Ask(t.Context(), approvals.Request{ID: id, For: requester, Intent: usd("250.00")})
			w.wantErr("Ask", err, pawl.ErrPending)
		}
	}
	for _, namesake := range []pawl.Caller{
		{Principal: "Nina", Tenant: "hq", IdentityProvider: "staff"},
		{Principal: "nina", Tenant: "a", IdentityProvider: "staff"},
		{Principal: "nina", Tenant: "hq", IdentityProvider: "customers"},
	} {
		if list, _, err := w.desk.List(t.Context(), namesake, approvals.Filter{}); err != nil || len(list) > 0 {
			t.Errorf("%+v sees %d requests, with the error %v", namesake, len(list), err)
		}
	}
	nina := pawl.Caller{Principal: "nina", Tenant: "hq", IdentityProvider: "staff"}
	if list, _, err := w.desk.List(t.Context(), nina, approvals.Filter{}); err != nil || len(list) != 6 {
		t.Errorf("Nina sees %d requests, with the error %v; want those of three tenants", len(list), err)
	}
	w.wantErr("another tenant", errOf(w.desk.Get(t.Context(), nina, "of-c")), pawl.ErrNotFound)
	r, err := w.desk.Get(t.Context(), nina, "of-b")
	w.wantErr("Get", err, nil)
	if r, err = w.desk.Approve(t.Context(), nina, r.Seen, ""); err != nil || r.Status != "approved" ||
		r.YourAnswer != "yes" {
		t.Errorf("after Nina's yes: %+v, %v", r, err)
	}

	people := testUsers()
	people.List[2].AnswersFor = []string{"a", "c"}
	w.setPeople(people)
	w.wantErr("a tenant that she has lost", errOf(w.desk.Get(t.Context(), nina, r.OperationID)), pawl.ErrNotFound)
	people.List[2].Tenant = "elsewhere"
	w.setPeople(people)
	nina.Tenant = "elsewhere"
	w.wantErr("an ID of two tenants", errOf(w.desk.Get(t.Context(), nina, "same")), pawl.ErrInvalid)
}

func TestUserDirectoryDoesNotChangeOperationIDs(t *testing.T) {
	w := newMemFixture(t, approvals.Rule{Kind: "mail.send"})
	request := pawl.Request{Under: pawl.Key("k"), Caller: pawl.Caller{Principal: "f3b1"}, Intent: usd("5.00")}
	before, err := w.gate.Execute(t.Context(), request)
	w.wantErr("Execute", err, nil)
	w.setPeople(testUsers())
	if after, err := w.gate.Execute(t.Context(), request); err != nil || after.ID != before.ID ||
		len(w.billing.recordedCalls()) != 1 {
		t.Errorf("the operation was %s, and is %s, with the error %v", before.ID, after.ID, err)
	}
}

func TestInvalidUserDirectoryIsRejected(t *testing.T) {
	w := newMemFixture(t)
	for name, people := range map[string]approvals.People{
		"no name":         {List: []approvals.Person{{}}},
		"an empty name":   {List: []approvals.Person{{Name: "bob", OtherNames: []string{""}}}},
		"a shared name":   {List: []approvals.Person{{Name: "bob"}, {Name: "rob", OtherNames: []string{"BOB\u200b"}}}},
		"an empty group":  {Roles: map[string][]string{"lead": {""}}},
		"many tenants":    {List: []approvals.Person{{Name: "bob", AnswersFor: make([]string, 101)}}},
		"NUL in a tenant": {List: []approvals.Person{{Name: "bob", AnswersFor: []string{"\x00"}}}},
	} {
		w.wantErr(name, w.desk.SetPeople(people), pawl.ErrMisconfigured)
	}
	w.setPeople(approvals.People{
		List: []approvals.Person{{Name: "bob", OtherNames: []string{"Bob"}}, {Name: "bob", Tenant: "a"}},
	})
}

func TestVoidInvalidatesPendingApprovals(t *testing.T) { // [Q11]
	onEachStore(t, func(w *fixture) {
		w.setPeople(testUsers())
		for id, amount := range map[string]string{"half": "900.00", "decided": "250.00", "carol's": "900.00"} {
			w.ask(id, usd(amount))
		}
		w.wantErr("Approve", w.approve(pawl.Caller{Principal: "f3b1"}, "half"), nil)
		w.wantErr("Approve", w.approve(bob, "decided"), nil)
		w.wantErr("Approve", w.approve(carol, "carol's"), nil)

		nina := pawl.Caller{Principal: "nina"}
		list, err := w.desk.Void(w.Context(), nina, "bob", "left")
		if err != nil || len(list) != 2 || list[0].ID != "half" || list[1].Status != "approved" {
			w.Fatalf("Void returns %+v, %v", list, err)
		}
		w.wantStatus("decided", "approved", "bob")
		w.wantStatus("carol's", "waiting", "carol")
		list, err = w.desk.Void(w.Context(), nina, "bob", "left")
		if err != nil || len(list) != 1 {
			w.Errorf("the second Void returns %+v, %v", list, err)
		}

		w.wantErr("Approve", w.approve(carol, "half"), nil)
		events := w.wantStatus("half", "waiting", "carol").Events
		if len(events) != 4 || events[1].Effect != "is void" || events[2].Source != "nina" ||
			events[2].Reason != "the yes of f3b1 is void: left" {
			w.Errorf("the record is %+v", events)
		}
		w.wantErr("a person in his place", w.approve(pawl.Caller{Principal: "dora", Scopes: bob.Scopes}, "half"), nil)
		w.wantStatus("half", "approved", "carol", "dora")
		_, err = w.desk.Void(w.Context(), nina, "", "")
		w.wantErr("no name", err, pawl.ErrInvalid)
	})
}

func TestVoidOutlastsAChangeOfRules(t *testing.T) { // [Q11]
	two, three := approvals.Rule{Kind: "credit.create", People: 2}, approvals.Rule{Kind: "credit.create", People: 3}
	w := newMemFixture(t, two)
	w.ask("t-1", usd("900.00"))
	w.wantErr("Approve", w.approve(bob, "t-1"), nil)
	_, err := w.newDesk(three).Void(t.Context(), eve, "bob", "") // under this rule, his approval doesn't count anyway
	w.wantErr("Void", err, nil)
	w.wantErr("Approve", w.approve(carol, "t-1"), nil)
	w.wantStatus("t-1", "waiting", "carol")
}

func TestOnlyAsker(t *testing.T) { // [Q3]
	w := newMemFixture(t, approvals.Rule{Kind: "credit.create", OnlyAsker: true})
	w.ask("t-1", usd("5.00"))
	id := w.wantStatus("t-1", "waiting").OperationID
	signedIn := pawl.Caller{Principal: "alice@example.com", IdentityProvider: "staff"}
	for _, other := range []pawl.Caller{
		bob, {Principal: "Alice"}, {Principal: "alice", IdentityProvider: "x"}, signedIn,
	} {
		w.wantErr("a yes of "+other.Principal, errOf(w.desk.Approve(t.Context(), other, id, "")), pawl.ErrRefused)
		w.wantErr("a look of "+other.Principal, errOf(w.desk.Get(t.Context(), other, id)), pawl.ErrNotFound)
	}
	w.setPeople(testUsers())
	w.wantErr("Alice under her address", w.approve(signedIn, "t-1"), nil)
	if r := w.wantStatus("t-1", "approved", "alice@example.com"); !r.Events[1].Own ||
		r.Rule != "credit.create: only the asker" {
		t.Errorf("the record is %+v", r)
	}
}

func TestRecordedAliasSurvivesUserRemoval(t *testing.T) { // [Q3, Q11]
	w := newMemFixture(t)
	w.setPeople(testUsers())
	w.ask("t-1", usd("900.00"))
	w.wantErr("Bob by his sub", w.approve(pawl.Caller{Principal: "f3b1"}, "t-1"), nil)
	w.setPeople(approvals.People{})
	if r := w.list(bob)["t-1"]; r.Seen != "" {
		t.Errorf("Bob can answer again under his other name: %+v", r)
	}
	_, err := w.desk.Void(t.Context(), eve, "bob", "")
	w.wantErr("Void", err, nil)
	w.wantStatus("t-1", "waiting")
}
