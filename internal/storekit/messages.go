package storekit

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/audience"
)

// NoStoreMessage returns the message for a location, such as a path or a schema, that should contain a store but
// doesn't.
func NoStoreMessage(location string) string {
	return location + " has no store; is that the right place, and is its volume mounted? " +
		"If it had a store, restore a backup, because a new store would run every action again. " +
		"If it never had one, run pawl migrate --create, or call Create in Go, once"
}

// ErrStoreExists is the cause of the errors from [StoreExists].
var ErrStoreExists = errors.New("the store exists")

// StoreExists returns the error of a store's Create if its location already has a store.
func StoreExists(ctx context.Context, location string) error {
	advice := audience.Text{Go: "call Open instead of Create", Command: "run pawl migrate without --create"}
	return &driver.Error{
		Class: driver.ErrMisconfigured,
		Cause: ErrStoreExists,
		Text: location + " already has a store, and nothing was changed; " + advice.For(audience.Of(ctx)) +
			", so that a lost store is never replaced with an empty one",
	}
}

// WarnRetentionRaised logs that a migration has replaced the former default of RetainOperations. flags selects
// the store in the suggested command. It is empty for a database server, whose address can have a password.
func WarnRetentionRaised(ctx context.Context, log *slog.Logger, flags string) {
	log.WarnContext(ctx, "pawl: the store now keeps operations for ten years instead of 90 days, "+
		"so that an old ID can't run again; if you rely on their deletion, stop all instances, and run "+
		"pawl migrate --adopt-timings RetainOperations=2160h"+flags)
}

// WarnGrantCutoff logs a warning that, after a change of timings, the store rejects external grants issued before
// e.Since.
func WarnGrantCutoff(ctx context.Context, log *slog.Logger, e driver.Epoch) {
	log.WarnContext(ctx, "pawl: with the new timings, a grant whose operation was deleted could be used again, "+
		"so the store now rejects grants that other issuers signed earlier; "+
		"if such a grant hasn't expired and is still needed, "+
		"have its issuer sign it again with the same ID; keys and the store's own grants aren't affected",
		"issued_before", e.Since.UTC().Format(time.RFC3339Nano))
}

// ReportOutdated adds to f that the store needs a migration, for which advice is the step. It is a problem only if the
// mode forbids the migration, because opening the store otherwise runs it.
func (m Mode) ReportOutdated(f *driver.Facts, advice string) {
	if !m.NoMigration {
		f.Warnings = append(f.Warnings, OutdatedMessage(advice))
		return
	}
	f.Problems = append(f.Problems, OutdatedMessage(advice))
}

// OutdatedMessage returns the message for a store that needs a migration. advice is the step that runs it.
func OutdatedMessage(advice string) string {
	return "the store needs a migration before this version can use it; " + advice
}

// MigrateBesideInstances is the advice for a store on a database server.
const MigrateBesideInstances = "run pawl migrate, which doesn't stop instances of the previous release"

// LostTablesMessage returns the message for tables that a migration must not create again, because empty ones would
// allow what their rows forbade.
func LostTablesMessage(tables []string) string {
	return "the store has lost the tables " + strings.Join(tables, ", ") + "; restore a backup"
}
