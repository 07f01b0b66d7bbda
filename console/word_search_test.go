package console_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/service"
)

func orderRefund(note string) api.Intent {
	const details = `{"order":"1187","amount":"742.5","currency":"USD","note":%q}`
	return api.Intent{Kind: "refund.create", Details: fmt.Appendf(nil, details, note)}
}

func (p page) wantIncompleteName(want bool) {
	p.Helper()
	if name := p.Header().Get("Content-Disposition"); p.Code != 200 || strings.Contains(name, "incomplete") != want {
		p.Errorf("%s has the status %d, and is sent as %s", p.address, p.Code, name)
	}
}

// signInForCredits returns an operator of acme whose credential has only the kind credit.create.
func (s *site) signInForCredits() webClient {
	s.addUser("kim", "acme", service.Operate)
	credential := s.tokens[service.HashToken("kim")]
	credential.Limits.Kinds = []string{"credit.create"}
	s.tokens[service.HashToken("kim")] = credential
	return s.signIn("kim")
}

func TestOperationsAndGrantsAreSearchedByWords(t *testing.T) {
	s := newSite(t)
	s.run("key", "ticket paid", orderRefund(`a 27" screen`), api.Succeeded)
	s.issue("ticket unused", orderRefund(`a 27" screen`))
	audrey := s.signIn("audrey")
	lists := map[string]string{"operations": "ticket paid", "operations.csv": "ticket paid", "grants": "ticket unused"}
	for list, name := range lists {
		for words, want := range map[string]bool{
			"order 1187": true, "REFUND 1187": true, "742.50 USD": true, "alice  1187": true, `27"`: true,
			`"order":"118`: true, `27\" scr`: true, name[3:]: true, s.ids[name]: true,
			"order 1188": false, "742.50 EUR": false,
		} {
			p := audrey.get(list+"?q="+url.QueryEscape(words)).wantText(200, "!too long")
			if strings.Contains(p.text(), name) != want {
				t.Errorf("%s must have the refund: %v", p.address, want)
			}
		}
	}
}

func TestSearchSaysThatItSkippedLongDetails(t *testing.T) { // [S1]
	s := newSite(t)
	cart := orderRefund(strings.Repeat("x", driver.BriefDetails))
	s.run("key", "cart-1", cart, api.Succeeded)
	s.issue("cart-2", cart)
	audrey := s.signIn("audrey")
	for list, none := range map[string]string{"operations": "Nothing matches", "grants": "No unused grant matches"} {
		audrey.get(list+"?q=1187").wantText(200, "too long to search", "key or ID", "!"+none)
		audrey.get(list+"?q=cart").wantText(200, "cart-", "!too long")
		audrey.get(list+"?q=1187&kind=other").wantText(200, none, "!too long")
		for _, outsider := range []webClient{s.signIn("gil"), s.signInForCredits()} {
			outsider.get(list+"?q=1187").wantText(200, none, "!too long")
			outsider.get("operations.csv?q=1187").wantIncompleteName(false)
		}
	}
	audrey.get("operations.csv?q=1187").wantIncompleteName(true)
	audrey.get("operations.csv?q=cart").wantIncompleteName(false)
	s.erase("nina", "cart-1")
	audrey.get("operations?q=1187&view=succeeded").wantText(200, "!too long")
}

func TestLargeDownloadOfASearchMayBeIncomplete(t *testing.T) {
	s := newSite(t)
	intent, success := refund("1.00"), api.Outcome{Status: api.Succeeded, Result: strings.Repeat("x", 64<<10)}
	for n := range 130 { // over 8 MiB
		key := fmt.Sprint("order-", n)
		s.run("key", key, intent, "")
		s.observe(key, intent, success)
	}
	audrey := s.signIn("audrey")
	audrey.get("operations.csv?q=order").wantIncompleteName(true)
	audrey.get("operations.csv?for=alice").wantIncompleteName(false)
}

func TestRequestsPageSaysWhereImportedActionsAre(t *testing.T) {
	s := newSite(t)
	p := s.signIn("audrey").get("requests?by=bob&kind=refund.create").wantText(200, "imported after a restore")
	links := p.findAll(`href="([^"]*)">Operations<`)
	if !slices.Contains(links, prefix+"operations?kind=refund.create") {
		t.Errorf("the links are %q", links)
	}
	s.signIn("carol").get("requests").wantText(200, "!Operations")
}
