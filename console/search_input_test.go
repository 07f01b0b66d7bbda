package console_test

import (
	"testing"

	"github.com/pawl-go/pawl/internal/api"
)

func TestFiltersAcceptWhatPagesShow(t *testing.T) {
	s := newSite(t)
	intent := moneyIntent("credit.create", "200.5", "A-1")
	s.ask("alice", "SUP-1", intent, "")
	s.answer("bob", "SUP-1", true, "")
	s.run("grant", "SUP-1", intent, api.Succeeded)
	audrey := s.signIn("audrey")
	for _, list := range []string{"requests?", "operations?"} {
		for query, want := range map[string]string{
			"q=200.50": "SUP-1", "q=1,200.50": "!SUP-1",
			"for=ALICE": "SUP-1", "for=ALIC": "!SUP-1",
			"from=2020-03-01+08:00:00+UTC": "SUP-1", "to=2020-03-01+08:00:00+UTC": "!SUP-1",
		} {
			audrey.get(list+query).wantText(200, want)
		}
	}
}
