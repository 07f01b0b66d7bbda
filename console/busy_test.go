package console_test

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// requesterID returns the principal of one of withBusyDay's requesters, in an identity provider's format.
func requesterID(n int) string {
	return fmt.Sprintf("%08x-51c4-4e0b-9a77-%012x", 0x3f2a91c7+int64(n)*0x5b1e03d, int64(n)*0x9e3779b97f)
}

func cardRefund(cents any, currency, order string) api.Intent {
	return api.Intent{
		Kind:    "card.refund",
		Details: must.Value(json.Marshal(map[string]any{"amount": cents, "currency": currency, "order": order})),
	}
}

// addTeam adds three approvers and 20 requesters to the user directory.
func (s *site) addTeam() {
	people := approvals.People{List: []approvals.Person{
		{Name: "bob", DisplayName: "Bob Lindqvist", Tenant: "acme", Roles: []string{"lead"}},
		{Name: "carol", DisplayName: "Carol Mensah", Tenant: "acme", Roles: []string{"lead"}},
		{Name: "dana", DisplayName: "Dana Whitfield", Tenant: "acme", Roles: []string{"lead"}},
	}}
	for n, name := range []string{
		"Alice Moreau", "Jonas Weber", "Priya Nair", "山田\u3000太郎", "Tomás Ortega", "Mei Chen", "Noah Fischer", "علی\u200cرضا کریمی", "Grace Okafor", "Liam Byrne",
		"Sofia Rossi", "Emre Yıldız", "Hanna Novak", "Omar Haddad", "Chloe Martin", "Ivan Petrov", "Nora Berg", "Lucas Silva", "Aiko Mori", "Ben Carter",
	} {
		people.List = append(people.List, approvals.Person{Name: requesterID(n), DisplayName: name, Tenant: "acme"})
	}
	if err := s.desk.SetPeople(people); err != nil {
		s.Fatal(err)
	}
}

// withBusyDay adds 300 pending requests from 20 requesters. SUP-4101 expires first, although it isn't the oldest.
func (s *site) withBusyDay() *site {
	s.addTeam()
	reasons := []string{
		"Charged twice.\r\nSee the ticket.", "The parcel never arrived, and the carrier has confirmed the loss.", "Wrong size, returned unopened",
		"Chargeback threatened ⚠\ufe0f", "Outage on 12 March", "", "Canceled within 14 days", "مشتری می\u200cخواهد سفارش را لغو کند.", "Price match",
	}
	id := func(n int) string { return fmt.Sprint("SUP-", 4100+n) }
	intent := func(n int) api.Intent {
		switch n % 3 {
		case 0:
			return moneyIntent("credit.create", fmt.Sprintf("%d.%02d", 20+n*137%1900, n*35%100),
				fmt.Sprint("A-", 1000+n*7))
		case 1:
			return cardRefund(1990+n*7321%48000, "eur", fmt.Sprint("O-", 88000+n*3))
		}
		return cardRefund(125000+n*9150%300000-18300, "eur", fmt.Sprint("O-", 88000+n*3))
	}
	s.ask(requesterID(4), "SUP-3977", intent(10), "")
	s.answer("dana", "SUP-3977", false, "The card was reported as stolen")
	for n := range 300 {
		i := intent(n)
		switch n {
		case 5:
			i.Details = []byte(`{"amount":125000,"currency":"eur","order":"O-88015","items":[` +
				`{"sku":"DESK-160","name":"Permits desk","count":1,"cents":89900},` +
				`{"sku":"ARM-2","name":"Monitor arm","count":2,"cents":17550}]}`)
		case 44:
			i = cardRefund("1.250", "eur", "O-88132")
		}
		s.ask(requesterID(n%20), id(n), i, reasons[n%len(reasons)])
		if n%6 == 5 {
			s.answer("dana", id(n), true, "Matches the return slip")
		}
		s.clock.Advance(7 * time.Second)
	}
	return s
}
