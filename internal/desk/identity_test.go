package desk

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

func TestEachSharedIdentifierMakesOneUser(t *testing.T) { // [Q3]
	people, err := NewPeople([]ListedUser{{Name: "bob", OtherNames: []string{"00u1"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		a, b userNames
		same bool
	}{
		"a name, listed once": {userNames{name: "eve", listedName: "eve.adams"}, userNames{name: "Eve"}, true},
		"a listed subject":    {userNames{name: "robert", subject: "00u1"}, userNames{name: "bob"}, true},
		"a subject":           {userNames{name: "eve", subject: "7"}, userNames{name: "eva", subject: "7"}, true},
		"only a provider":     {userNames{name: "eve", subject: "7"}, userNames{name: "eva", subject: "8"}, false},
	} {
		if got := people.isSameUser(c.a, c.b); got != c.same {
			t.Errorf("users who share %s are the same: %v, want %v", name, got, c.same)
		}
	}
}

func TestVoidFindsAnApproverByEachIdentifier(t *testing.T) { // [Q11]
	d := newDesk(t, Rule{People: 2})
	alice := User{Caller: driver.Caller{Principal: "alice"}}
	bob := User{Caller: driver.Caller{Principal: "bob"}, CanDecide: true, Subject: "00u1", Holder: "chat-bot"}
	request := Request{ID: "ticket-1", Intent: driver.Intent{Kind: "deploy", Details: "{}"}}
	if _, err := d.Ask(t.Context(), alice, request); !errors.Is(err, driver.ErrPending) {
		t.Fatal(err)
	}
	for _, name := range []string{bob.Principal, bob.Subject, bob.Holder} {
		review, err := d.Get(t.Context(), bob, request.ID)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := d.Answer(t.Context(), bob, review.Seen, "", true); err != nil {
			t.Fatal(err)
		}
		if changed, err := d.Void(t.Context(), alice, name, "stolen"); err != nil || len(changed) != 1 {
			t.Fatalf("invalidating the approvals of %q changed %d requests, with the error %v", name, len(changed), err)
		}
	}
}
