package auditlog

// Older versions store and parse these strings, so they must not change.

// The parts of an AdminTimings entry's Change. They are the only record of earlier retention periods.
const (
	changeSeparator    = "; "
	changeFormat       = "%s from %v to %v"          // the setting, and its old and new values
	keyRetentionPrefix = "the retention of keys of " // precedes a kind in place of a setting
	storeRetention     = "RetainOperations"          // a setting, and the value of a kind without its own period
)
