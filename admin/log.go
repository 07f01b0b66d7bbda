package admin

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// WithActor returns a context that names who acts, for the admin log. Pass it to [Erase], [InvalidateGrants], approvals.Release,
// and the Open or Migrate of a store that adopts timings. Without it, their entries have no name.
//
// No name is refused. Control characters are replaced, and the name is cut to 255 bytes.
func WithActor(ctx context.Context, name string) context.Context { return driver.WithActor(ctx, name) }

// LogEntry is one change by an operator.
type LogEntry struct {
	At   time.Time `json:"at"`   // on the store's clock
	What string    `json:"what"` // "erase", "release", "invalidate-grants", or "change-timings"
	By   string    `json:"by"`   // empty if the program named no actor

	OperationID string `json:"operation_id,omitempty"` // that was erased
	Kind        string `json:"kind,omitempty"`         // of that operation, or the kind that was released
	Change      string `json:"change,omitempty"`       // the timings before and after, for people
}

// LogFilter selects entries. Fields that are nil or zero select all. An empty list that isn't nil selects nothing.
type LogFilter struct {
	Kinds   []string  // only erasures and releases have a kind
	Tenants []string  // only erasures have a tenant
	Since   time.Time // only those from then on
	Until   time.Time // only earlier ones
	Cursor  string    // from the previous page
	Limit   int       // at most 1000; the default is 100
}

// Log returns who erased an operation, released a kind, invalidated all grants, or changed the timings, the newest first. It also
// returns the cursor of the next page, which is empty on the last one.
//
// A store keeps an entry as long as an operation, and at least for 400 days. If the store keeps no admin log, or lacks its
// table, the error is ErrMisconfigured.
func Log(ctx context.Context, s driver.Store, f LogFilter) (entries []LogEntry, next string, err error) {
	checked, err := Filter{Kinds: f.Kinds, Tenants: f.Tenants, Cursor: f.Cursor, Until: f.Until}.check()
	if err != nil {
		return nil, "", err
	}
	log, err := rules.AdminLogOf(s)
	if err != nil {
		return nil, "", err
	}
	var tenantHashes []string
	if f.Tenants != nil {
		tenantHashes = []string{}
	}
	for _, tenant := range f.Tenants {
		tenantHashes = append(tenantHashes, s.Identity().HashTenant(tenant))
	}
	found, err := scanLog(ctx, log, checked.Cursor, f, func(e driver.AdminEntry) bool {
		return rules.Includes(f.Kinds, e.Kind) && rules.Includes(tenantHashes, e.TenantHash)
	})
	if err != nil {
		return nil, "", err
	}
	page := driver.PageOf(found, f.Limit, func(e driver.AdminEntry) driver.Position { return e.Position })
	for _, e := range page.Items {
		entry := LogEntry{At: e.At, What: e.Type, By: e.By, Kind: e.Kind, Change: e.Change}
		if e.Operation != (driver.OperationID{}) {
			entry.OperationID = e.Operation.String()
		}
		entries = append(entries, entry)
	}
	return entries, page.Next, nil
}

// scanLog returns the matching entries of a page, and the first one after it. The log has no index for a filter, so it is read in
// steps of a fixed size.
func scanLog(
	ctx context.Context, log driver.AdminLogger, cursor string, f LogFilter, matches func(driver.AdminEntry) bool,
) (found []driver.AdminEntry, _ error) {
	for {
		step, err := log.AdminLog(ctx, driver.AdminFilter{Cursor: cursor, Limit: 1000})
		if err != nil {
			return nil, err
		}
		for _, e := range step.Items {
			if e.At.Before(f.Since) || len(found) > driver.PageSize(f.Limit) {
				return found, nil
			}
			if matches(e) {
				found = append(found, e)
			}
		}
		if step.Next == "" {
			return found, nil
		}
		cursor = step.Next
	}
}
