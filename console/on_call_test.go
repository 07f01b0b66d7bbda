package console_test

import "testing"

func TestOperatorGetsWholeIDsAndTheNextOperation(t *testing.T) { // [S1]
	s := newSite(t).withSampleData()
	s.tenant = "globex"
	s.run("key", "foreign", refund("1.00"), "needs_reconciliation")
	bob := s.signIn("bob")
	for _, list := range []string{"", "operations?view=person"} {
		bob.get(list).wantText(200, s.ids["lost"], s.ids["stalled"], s.ids["conflict"], "!"+s.ids["foreign"])
	}
	resolve := func(operator webClient, name string) page {
		return operator.get("operations/{"+name+"}/succeeded").submit("reason", "checked")
	}
	const link = "Next that needs an operator"
	resolve(s.signInForCredits(), "lost").wantText(200, "!"+link)
	resolve(bob, "stalled").wantText(200, link).next().wantText(200, s.ids["conflict"])
	bob.get("operations/{ticket-17}").wantText(200, "!"+link)
	resolve(bob, "conflict").wantText(200, "!"+link)
}
