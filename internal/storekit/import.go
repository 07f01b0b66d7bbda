package storekit

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// ImportNotifyWithin is the age up to which an imported outcome gets a notification that the store's search would
// miss. An older outcome was probably announced, and then purged.
const ImportNotifyWithin = 7 * 24 * time.Hour

// HasRecentOutcome reports whether o settled less than ImportNotifyWithin ago.
func HasRecentOutcome(o *driver.Operation, now time.Time) bool {
	return o.Status.Settled() && now.Sub(o.SettledAt) < ImportNotifyWithin
}

// An ImportWriter has the writes that only an import needs.
type ImportWriter struct {
	// Insert writes c.Next and its log entries atomically. It returns false if an operation has that ID.
	//
	// The operation keeps its original times. If the search for driver.EventSettled has passed them, the same write
	// queues that notification, unless the outcome is older than ImportNotifyWithin.
	Insert func(ctx context.Context, c driver.Change) (bool, error)
	// Audit adds an entry to the audit log.
	Audit func(ctx context.Context, e driver.AdminEntry) error
	// Lost returns the IDs that were saved when the store stopped, and that no import has listed since. It is nil for a
	// store that never stops.
	Lost func(ctx context.Context) ([]LostOperation, error)
}

// A LostOperation is an operation of which the database has lost a confirmed write.
type LostOperation struct {
	ID    driver.OperationID
	Kind  string
	Claim string // the hash of its key's claim, in hexadecimal, or empty
}

// An ImportHook holds a store's ImportWriter. The store embeds it under an unexported alias, so that
// pawl import can write without adding to the store's public API.
type ImportHook struct{ writer *ImportWriter }

// NewImportHook returns the ImportHook for w.
func NewImportHook(w ImportWriter) ImportHook { return ImportHook{&w} }

func (h ImportHook) importWriter() *ImportWriter { return h.writer }

// ImportWriterOf returns the ImportWriter of s, or nil if it has none.
func ImportWriterOf(s driver.Store) *ImportWriter {
	if h, ok := s.(interface{ importWriter() *ImportWriter }); ok {
		return h.importWriter()
	}
	return nil
}
