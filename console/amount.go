package console

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/moov-io/iso4217"
)

// amountFormat is a placeholder such as {money(amount, currency)} or {cents(amount, "EUR", ISK=2)}.
// No field's name has this form, because a name with a parenthesis is quoted.
type amountFormat struct {
	minor            bool           // the amount counts the currency's minor units
	amount, currency string         // the names of fields; a currency in quotes is the code itself
	decimals         map[string]int // by currency, where the provider differs from ISO 4217
}

var (
	amountCall    = regexp.MustCompile(`^(money|cents)\( *([^,]+?) *, *([^,]+?) *((?:, *[A-Z]{3} *= *\d *)*)\)$`)
	ownDecimals   = regexp.MustCompile(`([A-Z]{3}) *= *(\d)`)
	fixedCurrency = regexp.MustCompile(`^"([A-Za-z]{3})"$`)
	currencyCode  = regexp.MustCompile(`^[A-Za-z]{3}$`)
	plainNumber   = regexp.MustCompile(`^(-?)(0|[1-9]\d{0,30})(?:\.(\d+))?$`)
	looksLikeCall = regexp.MustCompile(`^\{\w+ *\(`)
)

func parseAmountFormat(s string) (amountFormat, bool) {
	m := amountCall.FindStringSubmatch(s)
	if m == nil {
		return amountFormat{}, false
	}
	f := amountFormat{minor: m[1] == "cents", amount: m[2], currency: m[3], decimals: map[string]int{}}
	for _, own := range ownDecimals.FindAllStringSubmatch(m[4], -1) {
		f.decimals[own[1]] = int(own[2][0] - '0')
	}
	return f, true
}

// wrongAmountFormat returns a placeholder of a sentence that is meant to format an amount and can't, or "".
func wrongAmountFormat(sentence string) string {
	for _, name := range placeholder.FindAllString(sentence, -1) {
		if _, ok := parseAmountFormat(strings.Trim(name, "{}")); !ok && looksLikeCall.MatchString(name) {
			return name
		}
	}
	return ""
}

// amount is an amount of money as a page shows it.
type amount struct {
	Number, Currency string
	Formatted        bool // otherwise, both are the asker's text
	Minor            bool // Number isn't formatted, and counts minor units
}

// amountOf returns false if a placeholder's name is no amountFormat, or if the details lack one of its fields.
func amountOf(name string, fields []field) (amount, bool) {
	f, ok := parseAmountFormat(name)
	if !ok {
		return amount{}, false
	}
	number, found := find(fields, f.amount)
	if !found {
		return amount{}, false
	}
	if fixed := fixedCurrency.FindStringSubmatch(f.currency); fixed != nil {
		return f.format(number.Value, fixed[1]), true
	}
	currency, found := find(fields, f.currency)
	return f.format(number.Value, currency.Value), found
}

// format works on the digits, so that it never rounds. If it would have to guess, it leaves the amount as it is.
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
	if !currencyCode.MatchString(currency) {
		return 0, false
	}
	currency = strings.ToUpper(currency)
	if own, ok := f.decimals[currency]; ok {
		return own, true
	}
	// Stripe, Adyen, or SumUp count these in other units than ISO 4217, so a guess could be wrong by a factor of 100.
	if f.minor && slices.Contains([]string{"CLP", "COP", "CVE", "HUF", "IDR", "ISK", "MGA", "UGX"}, currency) {
		return 0, false
	}
	code, known := iso4217.Lookup(currency)
	return int(code.DecimalPlaces), known
}

func (a amount) HTML() template.HTML {
	switch {
	case a.Formatted:
		return `<b class="v sum">` + text(a.Number+" "+a.Currency) + "</b>"
	case a.Minor:
		return template.HTML(inSentence(a.Number) + " minor units of " + inSentence(a.Currency))
	case a.Currency == "":
		return template.HTML(inSentence(a.Number))
	}
	return template.HTML(inSentence(a.Number) + " " + inSentence(a.Currency))
}
