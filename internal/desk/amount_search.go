package desk

import (
	"regexp"
	"strings"
)

var displayedAmount = regexp.MustCompile(`^(\d+|\d{1,3}(,\d{3})+)(\.\d+)?$`)

// ContainsAmount reports whether details have a number that the console can display as the search term. For 1,200.50,
// those are 1200.50, 1200.5, and, in minor units, 120050. It ignores signs.
func ContainsAmount(details, term string) bool {
	term = strings.TrimPrefix(term, "-")
	if !strings.ContainsAny(term, ",.") || !displayedAmount.MatchString(term) {
		return false
	}
	whole, fraction, _ := strings.Cut(strings.ReplaceAll(term, ",", ""), ".")
	minorUnits := strings.TrimLeft(whole+fraction, "0")
	isDelimiter := func(r rune) bool { return strings.ContainsRune(`{}[]":, `, r) }
	for value := range strings.FieldsFuncSeq(details, isDelimiter) {
		value = strings.TrimPrefix(value, "-")
		w, f, _ := strings.Cut(value, ".")
		if value == minorUnits || w == whole && strings.TrimRight(f, "0") == strings.TrimRight(fraction, "0") {
			return true
		}
	}
	return false
}
