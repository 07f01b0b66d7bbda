package console

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/moov-io/iso4217"
)

// An amountFormat is a parsed money placeholder from Options.Sentences, such as {money(amount, currency)} or
// {cents(amount, "EUR", ISK=2)}. It can't collide with a field of an action's details, because readable.FormatName
// quotes names that contain a parenthesis.
type amountFormat struct {
	minor            bool           // the amount is in minor units, such as cents
	amount, currency string         // field names; a quoted currency is a literal currency code
	decimals         map[string]int // decimal places by currency, overriding ISO 4217
}

var (
	amountCall       = regexp.MustCompile(`^(money|cents)\( *([^,]+?) *, *([^,]+?) *((?:, *[A-Z]{3} *= *\d *)*)\)$`)
	decimalsOverride = regexp.MustCompile(`([A-Z]{3}) *= *(\d)`)
	fixedCurrency    = regexp.MustCompile(`^"([A-Za-z]{3})"$`)
	currencyCode     = regexp.MustCompile(`^[A-Za-z]{3}$`)
	plainNumber      = regexp.MustCompile(`^(-?)(0|[1-9]\d{0,30})(?:\.(\d+))?$`)
	looksLikeCall    = regexp.MustCompile(`^\{\w+ *\(`)
)

func parseAmountFormat(s string) (amountFormat, bool) {
	m := amountCall.FindStringSubmatch(s)
	if m == nil {
		return amountFormat{}, false
	}
	f := amountFormat{minor: m[1] == "cents", amount: m[2], currency: m[3], decimals: map[string]int{}}
	for _, override := range decimalsOverride.FindAllStringSubmatch(m[4], -1) {
		f.decimals[override[1]] = int(override[2][0] - '0')
	}
	return f, true
}

// findInvalidAmountFormat returns the first placeholder in sentence that looks like a function call but isn't a valid
// amountFormat. It returns "" if there is none.
func findInvalidAmountFormat(sentence string) string {
	for _, name := range placeholder.FindAllString(sentence, -1) {
		if _, ok := parseAmountFormat(strings.Trim(name, "{}")); !ok && looksLikeCall.MatchString(name) {
			return name
		}
	}
	return ""
}

// An amount is a sum of money, prepared for display.
type amount struct {
	Number, Currency string
	Formatted        bool // if false, Number and Currency are the requester's unmodified text
	Minor            bool // Number is unformatted and in minor units
}

// resolveAmount evaluates the placeholder name against an action's fields. It returns false if name isn't an
// amountFormat, or refers to a missing field or a list of strings.
func resolveAmount(name string, fields []field) (amount, bool) {
	f, ok := parseAmountFormat(name)
	if !ok {
		return amount{}, false
	}
	number, found := findField(fields, f.amount)
	if !found || number.List != nil {
		return amount{}, false
	}
	if fixed := fixedCurrency.FindStringSubmatch(f.currency); fixed != nil {
		return f.format(number.Value, fixed[1]), true
	}
	currency, found := findField(fields, f.currency)
	return f.format(number.Value, currency.Value), found && currency.List == nil
}

// format adds thousands separators and decimal places. It manipulates the digits as text, so it never rounds. If the
// number or the currency is ambiguous, it returns both unchanged: a wrong guess would show the approver a different
// amount than the provider receives.
func (f amountFormat) format(number, currency string) amount {
	asGiven := amount{Number: number, Currency: currency, Minor: f.minor}
	m := plainNumber.FindStringSubmatch(number)
	decimals, known := f.decimalsOf(currency)
	if m == nil || !known {
		return asGiven
	}
	sign, whole, fraction := m[1], m[2], m[3]
	if len(fraction) > decimals || f.minor && fraction != "" { // 1.250 can mean 1,250
		return asGiven
	}
	if f.minor {
		digits := strings.Repeat("0", max(0, decimals+1-len(whole))) + whole
		whole = digits[:len(digits)-decimals]
		fraction = digits[len(digits)-decimals:]
	}
	for at := len(whole) - 3; at > 0; at -= 3 {
		whole = whole[:at] + "," + whole[at:]
	}
	if decimals > 0 {
		whole += "." + fraction + strings.Repeat("0", decimals-len(fraction))
	}
	return amount{Number: sign + whole, Currency: strings.ToUpper(currency), Formatted: true}
}

func (f amountFormat) decimalsOf(currency string) (decimals int, known bool) {
	if !currencyCode.MatchString(currency) { // iso4217.Lookup would also accept a numeric code
		return 0, false
	}
	currency = strings.ToUpper(currency)
	if override, ok := f.decimals[currency]; ok {
		return override, true
	}
	// Stripe, Adyen, or SumUp deviate from ISO 4217's minor unit for these currencies, so a guess could be wrong by a
	// factor of 100.
	if f.minor && slices.Contains([]string{"CLP", "COP", "CVE", "HUF", "IDR", "ISK", "MGA", "UGX"}, currency) {
		return 0, false
	}
	// golang.org/x/text/currency is no substitute: it has CLDR's display digits, which differ from the minor unit for
	// the Serbian dinar, and it lacks newer currencies.
	code, known := iso4217.Lookup(currency)
	return int(code.DecimalPlaces), known
}

// HTML renders the amount. renderText and renderInline escape the requester's text, so the conversions are safe.
func (a amount) HTML() template.HTML {
	switch {
	case a.Formatted:
		return `<b class="v sum">` + renderText(a.Number+" "+a.Currency) + "</b>"
	case a.Minor:
		return template.HTML(renderInline(a.Number) + " minor units of " + renderInline(a.Currency))
	case a.Currency == "":
		return template.HTML(renderInline(a.Number))
	}
	return template.HTML(renderInline(a.Number) + " " + renderInline(a.Currency))
}
