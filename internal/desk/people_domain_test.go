package desk

import (
	"errors"
	"slices"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func newPeopleAtDomain() *People {
	return must.Value(must.Value(NewPeople(nil, nil)).WithDomain("example.com"))
}

func TestInnerAddressNeedsTheDomain(t *testing.T) { // [Q3]
	for name, want := range map[string]struct{ address, tag string }{
		"alice":                         {},
		"@example.com":                  {},
		"sso|alice@example.org":         {},
		"sso|alice@mail.example.com":    {},
		"google-apps|alice@example.com": {address: "alice@example.com"},
		"sso|alice@EXAMPLE.com":         {address: "alice@EXAMPLE.com"},
		"+alice@example.com":            {address: "+alice@example.com", tag: "alice@example.com"},
		"sso|shop+eu+alice@example.com": {address: "shop+eu+alice@example.com", tag: "alice@example.com"},
	} {
		if address, tag := newPeopleAtDomain().findInnerAddress(name); address != want.address || tag != want.tag {
			t.Errorf("%s: got the address %q and the tag %q, want %+v", name, address, tag, want)
		}
	}
}

func TestExtraNamesLinkInBothDirections(t *testing.T) { // [Q3]
	people, alice := newPeopleAtDomain(), userNames{name: "alice@example.com", username: "alice+shop@example.com"}
	for other, want := range map[userNames]bool{
		{name: "a", email: "alice@example.com"}:    true,
		{name: "a", username: "alice@example.com"}: true,
		{name: "sso|alice@example.com"}:            true,
		{name: "sso+alice@example.com"}:            true,
		{name: "bob+shop@example.com"}:             false,
	} {
		if people.isLinkedUser(alice, other) != want || people.isLinkedUser(other, alice) != want {
			t.Errorf("%+v: want a link: %t", other, want)
		}
	}
}

func TestDomainRejectsOnlyNewRequestsOfUnknownUsers(t *testing.T) { // [Q17]
	d := newDesk(t, Rule{})
	ask := func(id string) error {
		request := Request{ID: id, Intent: driver.Intent{Kind: "deploy", Details: "{}"}}
		_, err := d.Ask(t.Context(), newUser("asmith"), request)
		return err
	}
	if err := ask("earlier"); !errors.Is(err, driver.ErrPending) {
		t.Fatal(err)
	}
	d.SetPeople(newPeopleAtDomain())
	if err := ask("earlier"); !errors.Is(err, driver.ErrPending) {
		t.Errorf("a retry returns %v", err)
	}
	if err := ask("new"); driver.ReasonOf(err) != rules.ReasonUnknownRequester {
		t.Errorf("a new request returns %v", err)
	}
}

func TestApplicationsAddressDoesNotIdentifyTheUserThatItNames(t *testing.T) { // [Q17]
	for holder, isKnown := range map[string]bool{"asmith": true, "shop": false} {
		approver := User{Caller: driver.Caller{Principal: "asmith"}, Holder: holder, Email: holder + "@example.com"}
		if err := newPeopleAtDomain().checkKnownApprover(approver, rule{}); (err == nil) != isKnown {
			t.Errorf("with the token of %s, the error is %v", holder, err)
		}
	}
}

func TestApproversOfATenantExcludeOtherTenants(t *testing.T) {
	people := must.Value(NewPeople([]ListedUser{
		{Name: "amy", Tenant: "acme", Roles: []string{"lead"}},
		{Name: "gil", Tenant: "globex", Roles: []string{"lead"}},
		{Name: "sue", Tenant: "support", Roles: []string{"lead"}, AnswersFor: []string{"acme"}},
	}, nil))
	var names []string
	for _, user := range people.byRole[tenantRole{tenant: "acme", role: "lead"}] {
		names = append(names, user.Name)
	}
	if !slices.Equal(names, []string{"amy", "sue"}) {
		t.Errorf("a request of acme reads %v", names)
	}
}
