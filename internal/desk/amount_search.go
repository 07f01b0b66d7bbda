package desk

import (
	"regexp"
	"slices"
	"strings"
)

// This file matches a number in a search with an action's amounts, which can be stored in another form than they are
// displayed. It ignores signs.

var (
	displayedAmount = regexp.MustCompile(`^(\d+|\d{1,3}(,\d{3})+)(\.\d+)?$`)
	onlyFraction    = regexp.MustCompile(`^\p{Sc}?\.\d+\p{Sc}?$`) // such as $.50
)

// A decimal has no leading or trailing zeros, so equal numbers are equal values.
type decimal struct{ whole, fraction string }

func toDecimal(number string) decimal {
	whole, fraction, _ := strings.Cut(strings.ReplaceAll(strings.TrimPrefix(number, "-"), ",", ""), ".")
	return decimal{whole: strings.TrimLeft(whole, "0"), fraction: strings.TrimRight(fraction, "0")}
}

// digits returns what remains of d in any unit.
func (d decimal) digits() string { return strings.Trim(d.whole+d.fraction, "0") }

// inMinorUnits returns d as a count of units that have so many decimal places. d must not have more.
func (d decimal) inMinorUnits(places int) decimal {
	return toDecimal(d.whole + d.fraction + strings.Repeat("0", places-len(d.fraction)))
}

// containsNumber reports whether details have a value that starts like a number, and matches.
func containsNumber(details string, matches func(value string) bool) bool {
	isDelimiter := func(r rune) bool { return strings.ContainsRune(`{}[]", `, r) }
	for value := range strings.FieldsFuncSeq(details, isDelimiter) {
		value = strings.TrimLeft(value, ":-")
		if value != "" && '0' <= value[0] && value[0] <= '9' && matches(value) {
			return true
		}
	}
	return false
}

// matchNumber reports whether an action displays word as an amount, or has that number elsewhere. text is the action's
// searchable text.
func (w Words) matchNumber(word searchWord, action *Searchable, text string) bool {
	digits := word.number.digits()
	hasSameDigits := func(value string) bool { return toDecimal(value).digits() == digits }
	if !word.isIn(text) && !containsNumber(action.Intent.Details, hasSameDigits) {
		return false // most rows end here, before their details are parsed
	}
	amounts, otherDetails := []string(nil), action.Intent.Details
	if w.display != nil {
		amounts, otherDetails = w.display.AmountsOf(action.Intent)
	}
	isEqual := func(value string) bool { return toDecimal(value) == word.number }
	switch {
	case slices.ContainsFunc(amounts, isEqual):
		return true
	case word.isMoney && len(amounts) > 0 && w.prefersAmounts():
		return false
	}
	// Nothing says which unit the other numbers have, but one in minor units has no decimal point.
	minorUnits := word.number.inMinorUnits(word.decimalPlaces())
	isInAnyUnit := func(value string) bool {
		return isEqual(value) || !strings.Contains(value, ".") && toDecimal(value) == minorUnits
	}
	return word.isIn(action.text(otherDetails)) || word.isMoney && containsNumber(otherDetails, isInAnyUnit)
}

func (w Words) prefersAmounts() bool { return w.display != nil && w.display.PrefersAmounts() }

// decimalPlaces returns how many a number was typed with, but at least the usual two.
func (w searchWord) decimalPlaces() int {
	_, fraction, _ := strings.Cut(w.bare, ".")
	return max(len(fraction), 2)
}
