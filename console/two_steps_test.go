package console_test

import (
	"testing"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// withTwoSteps adds a request for a lead (bob or carol), and then finance (carol or dana).
func (s *site) withTwoSteps() *site {
	must.Succeed(s, s.desk.SetPeople(approvals.People{List: []approvals.Person{
		{Name: "bob", Tenant: "acme", Roles: []string{"lead"}},
		{Name: "carol", Tenant: "acme", Roles: []string{"lead", "finance"}},
		{Name: "dana", Tenant: "acme", Roles: []string{"finance"}},
	}}))
	s.ask("alice", "wire", moneyIntent("wire.send", "900.00", "A-1187"), "")
	return s
}

func TestPagesShowWhoseTurnItIs(t *testing.T) {
	const warning = "someone else must then approve for the role finance"
	s := newSite(t).withTwoSteps()
	bob, carol, dana := s.signIn("bob"), s.signIn("carol"), s.signIn("dana")
	dana.get("").wantText(200, "Nothing needs you")
	dana.get("requests/{wire}").wantText(200, `"lead" decides first`, "!"+warning)
	carol.get("requests/{wire}").wantText(200, warning)
	bob.get("requests/{wire}").wantText(200, "0 of 2", "then 1 person with the role finance", "!"+warning)

	s.answer("bob", "wire", true, "")
	bob.get("requests/{wire}").wantText(200, "It still needs carol or dana", "Retract")
	carol.get("requests/{wire}").wantText(200, "1 of 2", "you or dana", "!"+warning)
	dana.get("").wantText(200, "900.00", "!Nothing needs you")
}
