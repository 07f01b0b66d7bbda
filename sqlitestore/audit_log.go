package sqlitestore

import (
	"context"
	"log/slog"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
)

var _ driver.AdminLogger = (*Store)(nil)

// AdminLog implements [driver.AdminLogger]. It returns a page of the audit log, newest first. If the store
// predates the audit log, run [Migrate] first.
func (s *Store) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	at, id, err := parseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	var found []driver.AdminEntry
	err = s.readList(ctx, func(t *txn) error {
		if err := t.requireCapability(adminLogCapability()); err != nil {
			return err
		}
		return t.forEach("list_admin_log", func(r *row) {
			found = append(found, driver.AdminEntry{
				Position:   driver.Position{At: r.time(), ID: driver.OperationID(r.blob())},
				Type:       r.text(),
				By:         r.text(),
				Operation:  driver.OperationID(r.blob()),
				Kind:       r.text(),
				TenantHash: r.text(),
				Change:     r.text(),
			})
		}, at, id, jsonList(f.Kinds), jsonList(f.TenantHashes), int64(driver.PageSize(f.Limit)+1))
	})
	return driver.PageOf(found, f.Limit, func(e driver.AdminEntry) driver.Position { return e.Position }), err
}

// writeAuditEntry writes an audit log entry in the same transaction as the change that it describes [L1]. If the
// table is missing, it logs a warning and lets the change proceed.
func (t *txn) writeAuditEntry(e driver.AdminEntry, log *slog.Logger) error {
	has, err := t.hasTables(t.ctx, adminLogCapability())
	if err != nil {
		return err
	}
	if !has {
		auditlog.WarnAuditWriteFailed(t.ctx, log, e, adminLogCapability().disabledError())
		return nil
	}
	_, err = t.write("insert_admin_entry",
		micros(t.now), e.ID[:], e.Type, e.By, e.Operation[:], e.Kind, e.TenantHash, e.Change)
	return err
}

// purgeAdminLog deletes up to limit expired audit log entries. on lists the capabilities whose tables exist.
func (t *txn) purgeAdminLog(on []capability, limit int) error {
	if limit <= 0 || !slices.ContainsFunc(on, func(c capability) bool { return c.name == auditlog.AdminLogName }) {
		return nil
	}
	cutoff := t.now.Add(-auditlog.AdminLogRetention(&t.identity.Timings))
	_, err := t.write("purge_admin_log", micros(cutoff), int64(limit))
	return err
}
