// Package durationhint finds the closest valid values of durations, so that an error can say what to set them to.
package durationhint

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Setting is a duration that the reader of an error can change.
type Setting struct {
	Name  string // as the reader spells it; a setting without a name is skipped
	Value *time.Duration
}

// Advice lists each change of a single setting that makes isValid true, as in "A must be at least 16s, or B at most
// 2s". It returns "" if it finds none. Each setting's valid values must be one range. Advice writes to the settings
// before it calls isValid, and restores them.
func Advice(settings []Setting, isValid func() bool) string {
	var raise, lower []string
	for _, s := range settings {
		if s.Name == "" {
			continue
		}
		original := *s.Value
		limit, found := findLimit(original, func(d time.Duration) bool {
			*s.Value = d
			return isValid()
		})
		*s.Value = original
		switch {
		case found && limit > original:
			raise = append(raise, fmt.Sprintf("%s at least %v", s.Name, limit))
		case found:
			lower = append(lower, fmt.Sprintf("%s at most %v", s.Name, limit))
		}
	}
	return strings.Replace(strings.Join(slices.Concat(raise, lower), ", or "), " at ", " must be at ", 1)
}

// findLimit returns the positive, valid duration that is closest to invalid. It prefers whole seconds.
func findLimit(invalid time.Duration, isValid func(time.Duration) bool) (_ time.Duration, found bool) {
	const longest = 20 * 365 * 24 * time.Hour
	for _, unit := range []time.Duration{time.Second, time.Millisecond} {
		valid := unit
		for valid < longest && !isValid(valid) {
			valid *= 2
		}
		if valid >= longest {
			continue
		}
		invalidBound := time.Duration(0)
		if invalid > valid {
			invalidBound = longest
		}
		for (valid - invalidBound).Abs() > unit {
			middle := ((valid + invalidBound) / 2).Truncate(unit)
			if isValid(middle) {
				valid = middle
			} else {
				invalidBound = middle
			}
		}
		return valid, true
	}
	return 0, false
}
