// Package storemsg contains the messages that all stores give their operator in the same situation.
package storemsg

import (
	"context"
	"log/slog"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/audience"
)

// NoStoreMessage returns the message for a location, such as a path or a schema, that should contain a store but
// doesn't.
func NoStoreMessage(location string) string {
	return location + " has no store; check its name, or create the store with pawl migrate; " +
		"if it had one, restore a backup, because a new store runs used approvals again"
}

// NewStoreWarning returns the warning to log after creating a new store on a database server.
func NewStoreWarning(reader audience.Audience) string {
	advice := audience.Text{Go: "Options.MustExist prevents that", Command: "check the store's URL and schema"}
	return "pawl: created a new store; if you expected an existing one, stop and restore it, " +
		"because used keys and approvals would run again; " + advice.For(reader)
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

// QuotasEnabledMessage is the message that a store logs when RequireCounting has locked out older versions.
const QuotasEnabledMessage = "pawl: per_day, only_asker, and then_role are enabled, so the store needs Pawl 0.3 " +
	"or later; a rule with then_role needs 1.4 on every instance"

// MayBeInUse reports whether a store's list of operations has any, or couldn't be read. A store without operations is
// new, so the versions of Pawl that it requires aren't worth a log message.
func MayBeInUse(operations driver.Page[driver.Operation], err error) bool {
	return err != nil || len(operations.Items) > 0
}
