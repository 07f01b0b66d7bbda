package rules

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// This file has the entries of the admin log, for all stores. They lack only their time [L1].

// ErasureEntry returns the entry of an erasure. It has only what the erased operation keeps, and a keyed hash.
func ErasureEntry(ctx context.Context, store driver.Identity, o driver.Operation) driver.AdminEntry {
	e := driver.NewAdminEntry(ctx, AdminErase)
	e.Operation = o.ID
	e.Kind = o.Intent.Kind
	e.TenantHash = store.HashTenant(o.Caller.Tenant)
	return e
}

// ReleaseEntry returns the entry for the end of a kind's guard.
func ReleaseEntry(ctx context.Context, kind string) driver.AdminEntry {
	e := driver.NewAdminEntry(ctx, AdminRelease)
	e.Kind = kind
	return e
}

// TimingsEntry returns the entry for a change of what all instances agree on. others describe further changes of the same write.
func TimingsEntry(ctx context.Context, from, to timings.Agreed, others ...string) driver.AdminEntry {
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(to)) {
		if from[name] != to[name] {
			changes = append(changes, fmt.Sprintf("%s from %v to %v", name, from[name], to[name]))
		}
	}
	e := driver.NewAdminEntry(ctx, AdminTimings)
	e.Change = strings.Join(append(changes, others...), "; ")
	return e
}

// AdminLogRetention returns how long a store keeps an entry.
func AdminLogRetention(t *timings.Timings) time.Duration {
	return max(t.RetainOperations, driver.MinAdminLogRetention)
}

// AdminLogName is the subject of "… are off, because …".
const AdminLogName = "entries of the admin log"

// TellUnrecorded warns that a change gets no entry. The warning is then its only trace.
func TellUnrecorded(ctx context.Context, log *slog.Logger, e driver.AdminEntry, why error) {
	log.WarnContext(ctx, "pawl: the store doesn't record who makes this change", "what", e.Type, "by", e.By, "reason", why.Error())
}

// AdminLogOf returns a store's admin log, or ErrMisconfigured.
func AdminLogOf(s driver.Store) (driver.AdminLogger, error) {
	l, ok := s.(driver.AdminLogger)
	if !ok {
		return nil, driver.Errorf(driver.ErrMisconfigured,
			"a %T keeps no admin log, so it doesn't record who erases, releases, or invalidates; use a store that is a driver.AdminLogger", s)
	}
	return l, nil
}

// WarnWithoutAdminLog calls TellUnrecorded if a store has no admin log.
func WarnWithoutAdminLog(ctx context.Context, s driver.Store, entryType string) {
	if _, err := AdminLogOf(s); err != nil {
		TellUnrecorded(ctx, slog.Default(), driver.NewAdminEntry(ctx, entryType), err)
	}
}
