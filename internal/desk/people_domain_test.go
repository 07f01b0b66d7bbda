package desk

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func newPeopleAtDomain() *People {
	return must.Value(must.Value(NewPeople(nil, nil)).WithDomain("example.com"))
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
