package admin

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// RetainKeys makes the store delete a kind's operations under idempotency keys earlier than RetainOperations: when the
// retention has passed since their outcome. After that, the same key runs a new action. Zero gives the kind RetainOperations again.
//
// The store keeps the value for all instances, which can keep running. It also applies to operations that exist. It never applies to
// operations under grants, unsettled operations, or suspected duplicates. No operation is deleted within its call window.
//
// The [Log] records each change. Name who changes it with [WithActor].
//
// Errors:
//   - ErrInvalid: the retention is below the store's CallWindow or above RetainOperations, or 100 other kinds have one.
//   - ErrMisconfigured: the store isn't a driver.Retainer, or needs a migration.
func RetainKeys(ctx context.Context, s driver.Store, kind string, retention time.Duration) error {
	if err := rules.CheckRetention(kind, retention, s.Identity().Timings); err != nil {
		return err
	}
	retainer, ok := s.(driver.Retainer)
	if !ok {
		return driver.Errorf(driver.ErrMisconfigured, "the store %T keeps all operations for RetainOperations; use a store that is a driver.Retainer", s)
	}
	kinds, err := retainer.KeyRetentions(ctx)
	if err != nil {
		return err
	}
	if retention != 0 && kinds[kind] == 0 && len(kinds) >= rules.MostRetentions {
		return driver.Errorf(driver.ErrInvalid, "%d kinds have a retention of their own, and no more can; remove one first", len(kinds))
	}
	return retainer.RetainKeys(ctx, kind, retention.Truncate(time.Microsecond))
}
