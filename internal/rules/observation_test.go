package rules_test

import (
	"fmt"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func refundOf(amount string) driver.Intent {
	return driver.Intent{Kind: "refund.create", Details: `{"amount":` + amount + `}`}
}

func TestIntentsMatch_AcceptsOnlyEquivalentValues(t *testing.T) {
	for approved, reports := range map[string]map[bool][]string{
		`250`: {
			true: {`250`, `"250"`, `"250.00"`, `null`},
			false: {
				`25`, `"25"`, `"2500"`, `"-250"`, `"0250"`, `"250,00"`, `"250."`, `" 250"`, `"25e1"`,
				`"250.00000000000000000001"`, `[250]`, `"null"`,
			},
		},
		`0`:                {true: {`"0"`, `"0.00"`}, false: {`""`, `false`}},
		`2.5`:              {true: {`"2.50"`}, false: {`"2.05"`, `"2.5.0"`}},
		`9007199254740992`: {true: {`"9007199254740992"`}, false: {`"9007199254740993"`}},
		`"250.00"`:         {true: {`null`}, false: {`250`, `25000`, `"250"`, `""`}},
		`"1187"`:           {true: {`1187`}, false: {`1188`}},
		`"007"`:            {false: {`7`}},
		`true`:             {true: {`"true"`}, false: {`"false"`, `false`, `1`}},
		`null`:             {false: {`250`, `"null"`, `{}`, `[]`}},
		`[1,2]`:            {true: {`["1",null]`}, false: {`[2,1]`, `[1]`, `[1,2,null]`, `"[1,2]"`, `1`}},
		`{"a":1,"b":2}`:    {true: {`{"a":null,"b":"2"}`}, false: {`{"a":null,"b":3}`, `{"a":1}`, `{"a":1,"c":null}`, `{"a":1,"b":2,"c":3}`}},
	} {
		for want, values := range reports {
			for _, reported := range values {
				if got := rules.IntentsMatch(refundOf(approved), refundOf(reported),
					rules.OutcomeSucceeded); got != want {
					t.Errorf("approved %s, reported %s: got %v, want %v", approved, reported, got, want)
				}
			}
		}
	}
	if rules.IntentsMatch(refundOf("1"),
		driver.Intent{Kind: "credit.create", Details: refundOf("1").Details}, rules.OutcomeSucceeded) {
		t.Error("another kind agrees")
	}
}

// TestIntentsMatch_Amounts compares each amount with those that a slip of one cent, one place, or the sign gives.
func TestIntentsMatch_Amounts(t *testing.T) {
	for cents := range 3000 {
		approved := fmt.Sprint(float64(cents) / 100)
		for _, other := range []int{cents, cents + 1, cents * 10, cents * 100, cents / 10, -cents} {
			reported := fmt.Sprintf(`"%.2f"`, float64(other)/100)
			if got := rules.IntentsMatch(
				refundOf(approved), refundOf(reported), rules.OutcomeSucceeded,
			); got != (other == cents) {
				t.Fatalf("approved %s, reported %s: got %v", approved, reported, got)
			}
		}
	}
}

func TestSameMoney_IgnoresCaseOnlyInCurrencyCodes_AndKeepsLeadingZeros(t *testing.T) {
	for _, c := range []struct {
		name, a, b string
		want       bool
	}{
		{name: "currency", a: "USD", b: "usd", want: true},
		{name: "currency", a: "MATIC", b: "matic", want: true},
		{name: "currency", a: "AbCdEf", b: "abcdef"},
		{name: "cryptocurrency.address", a: "1BoatSLRHtKN", b: "1boatslrhtkn"},
		{name: "amount", a: "10.50", b: "10.5", want: true},
		{name: "amount", a: "010.5", b: "10.5"},
		{name: "version", a: "1.10", b: "1.1"},
	} {
		if got := rules.SameMoney(c.name, c.a, c.b); got != c.want {
			t.Errorf("%s of %s and %s: got %v, want %v", c.name, c.a, c.b, got, c.want)
		}
	}
}
