package mcp_test

import (
	"testing"

	"github.com/pawl-go/pawl/approvals"
)

func TestListOfPeopleChangesNoToolCall(t *testing.T) {
	eachMode(t, mainWays, func(w *world) {
		before := w.agent().call("waiting", create, credit)
		agent := approvals.Person{
			Name: "alice", OtherNames: []string{"mcp-agent"}, Roles: []string{"lead"}, AnswersFor: []string{"a"},
		}
		w.ok(w.desk.SetPeople(approvals.People{List: []approvals.Person{agent}}))
		a := w.agent()
		w.equal("the operation", a.call("waiting", create, credit).operation, before.operation)
		w.approve(before.id)
		a.retryUntil("succeeded", create, credit)
		w.wantCalls(1)
	})
}
