package driver

import (
	"context"
	"time"
)

// Retainer is a Store that can forget the idempotency keys of some kinds earlier than RetainOperations.
//
// If a kind has its own retention, Purge also deletes each operation of that kind, with its log and notices, if:
//
//   - it ran under a key, so its Use.Issuer and its GrantExpiry are zero;
//   - it has succeeded or failed, and has no mark;
//   - the retention has passed since SettledAt, and PurgeMargin has passed since CallBy.
//
// Purge may delete such an operation later, if one that was settled before it must still wait for its CallBy. Purge must
// remember how far it has searched, so that its work doesn't grow with the number of operations that stay.
// [PurgeReport.More] can therefore be true although nothing was deleted.
type Retainer interface {
	// RetainKeys sets the retention of a kind for all instances, also for operations that exist. Zero removes it.
	// If that changes the retention, an [AdminLogger] records it as a change of timings, in the same atomic write.
	// If the store lacks the tables for retentions, the error is ErrMisconfigured.
	RetainKeys(ctx context.Context, kind string, retention time.Duration) error

	// KeyRetentions returns the retention of each kind that has one. Without the tables, there is none.
	KeyRetentions(ctx context.Context) (map[string]time.Duration, error)
}
