package desk

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestBareNameIsLinkedWithItsMailbox(t *testing.T) { // [Q3]
	const twoPeople = "deploy: 2 people"
	bare, address, other := newUser("alice"), newUser("Alice@example.com"), newUser("u-1")
	both := []ListedUser{{Name: "alice"}, {Name: "alice@example.com"}}
	for name, c := range map[string]struct {
		request  driver.Known
		approver User
		list     []ListedUser
		isLinked bool
	}{
		"a bare requester":      {request: pendingRequest(bare), approver: address, isLinked: true},
		"a bare approver":       {request: pendingRequest(address), approver: bare, isLinked: true},
		"the token's email":     {request: pendingRequest(bare), approver: other.withExtraNames("alice@a", ""), isLinked: true},
		"the token's username":  {request: pendingRequest(address), approver: other.withExtraNames("", "alice"), isLinked: true},
		"an address in a list":  {request: pendingRequest(bare), approver: other, list: []ListedUser{{Name: "u-1", OtherNames: []string{"alice@a"}}}, isLinked: true},
		"an earlier approver":   {request: pendingRequest(other, approvalBy(bare, twoPeople)), approver: address, isLinked: true},
		"only the name listed":  {request: pendingRequest(bare), approver: address, list: both[:1], isLinked: true},
		"only the email listed": {request: pendingRequest(bare), approver: address, list: both[1:], isLinked: true},
		"both listed":           {request: pendingRequest(bare), approver: address, list: both},
		"another domain":        {request: pendingRequest(newUser("alice@partner.example")), approver: address},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t, Rule{People: 2})
			d.SetPeople(must.Value(NewPeople(c.list, nil)))
			decide := func(entryType string) error {
				seen := d.buildReview(c.approver, c.request).Seen
				entry := c.approver.newEntry(c.request, entryType, "")
				_, err := d.planDecision(c.request, c.approver, seen, entry, &duplicateWarning{})
				return err
			}
			err := decide(rules.EntryApproval)
			if (err != nil) != c.isLinked || strings.Contains(fmt.Sprint(err), "list both") != c.isLinked {
				t.Errorf("the approval got %v", err)
			}
			must.Succeed(t, decide(rules.EntryDenial))
		})
	}
}
