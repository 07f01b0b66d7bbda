package timetext

import (
	"regexp"
	"strconv"
	"time"
)

// Flags, files, query parameters, and forms all use these parsers, so that users can paste what Pawl prints.

var (
	spacedUnit  = regexp.MustCompile(`(\d) (?:(d)ays?|(m)in|(h|s|ms))(?: and | |$)`)
	leadingDays = regexp.MustCompile(`^(\d{1,6}(?:\.\d+)?)d(.*)$`)
)

// ParseDuration is like [time.ParseDuration], but also accepts a leading number of 24-hour days, as in 1d30m, and the
// forms that tables show, such as "2 days and 30m" and "1 h 5 min". The caller checks the range.
func ParseDuration(text string) (_ time.Duration, ok bool) {
	text = spacedUnit.ReplaceAllString(text, "$1$2$3$4")
	if parts := leadingDays.FindStringSubmatch(text); parts != nil {
		days, _ := strconv.ParseFloat(parts[1], 64) // leadingDays matches only valid numbers
		text = strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + parts[2]
	}
	d, err := time.ParseDuration(text)
	return d, err == nil
}

// ParseTime parses an RFC 3339 time, a UTC time as tables show it, or a date, from 1970 on. For a date, it returns
// midnight in zone, addDays later. It rejects other zone abbreviations, which are ambiguous.
func ParseTime(text string, zone *time.Location, addDays int) (_ time.Time, ok bool) {
	if t, err := time.ParseInLocation(time.DateOnly, text, zone); err == nil {
		t = t.AddDate(0, 0, addDays)
		return t, t.Year() >= 1970
	}
	layouts := []string{time.RFC3339, "2006-01-02 15:04:05 UTC", "2006-01-02 15:04 UTC", "2 Jan 2006, 15:04:05 UTC"}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, t.Year() >= 1970
		}
	}
	return time.Time{}, false
}
