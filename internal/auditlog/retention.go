package auditlog

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// RetentionEntry returns the audit log entry for a change to a kind's retention period [L1].
func RetentionEntry(ctx context.Context, kind string, from, to time.Duration) driver.AdminEntry {
	name := func(retention time.Duration) string {
		if retention == 0 {
			return storeRetention
		}
		return retention.String()
	}
	return TimingsEntry(ctx, nil, nil,
		fmt.Sprintf(changeFormat, keyRetentionPrefix+kind, name(from), name(to)))
}

// FormerRetention returns the retention period that an AdminTimings entry replaced, and false if it replaced none. kind
// is empty for the store's own period. If the entry can't be read, the period is zero, which is the safe assumption.
func FormerRetention(e driver.AdminEntry) (kind string, retention time.Duration, ok bool) {
	for change := range strings.SplitSeq(e.Change, changeSeparator) {
		change, isKind := strings.CutPrefix(change, keyRetentionPrefix)
		var name, from, to string
		if _, err := fmt.Sscanf(change, changeFormat, &name, &from, &to); err != nil {
			return "", 0, true
		}
		former, _ := time.ParseDuration(from) // zero after an error
		switch {
		case isKind && from != storeRetention:
			return name, former, true
		case !isKind && name == storeRetention:
			return "", former, true
		}
	}
	return "", 0, false
}

// FormerGrantLifetime returns the MaxGrantLifetime that an audit log entry replaced, or zero if it didn't change it.
func FormerGrantLifetime(e driver.AdminEntry) time.Duration {
	for change := range strings.SplitSeq(e.Change, changeSeparator) {
		var name, from, to string
		if _, err := fmt.Sscanf(change, changeFormat, &name, &from, &to); err == nil && name == "MaxGrantLifetime" {
			former, _ := time.ParseDuration(from) // zero after an error
			return former
		}
	}
	return 0
}
