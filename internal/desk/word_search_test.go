package desk

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestAmountMatchesItsStoredForms(t *testing.T) {
	for _, c := range []struct {
		value, term string
		want        bool
	}{
		{`"1200.50"`, "1,200.50", true},
		{`1200.5`, "1,200.50", true},
		{`1200.5`, "1200.50", true},
		{`120050`, "1,200.50", true},
		{`-1200`, "-1,200.00", true},
		{`5`, "0.05", true},
		{`11200.5`, "1,200.50", false},
		{`1200.55`, "1,200.50", false},
		{`"A-1200"`, "1,200", false},
		{`1250`, "12,50", false},
	} {
		action := Searchable{Intent: driver.Intent{Details: `{"amount":` + c.value + `}`}}
		if got := must.Value(ParseWords(c.term, nil)).Match(action); got != c.want {
			t.Errorf("a search for %s in %s returns %v", c.term, c.value, got)
		}
	}
}
