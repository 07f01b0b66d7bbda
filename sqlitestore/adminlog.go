package sqlitestore

import (
	"context"
	"log/slog"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.AdminLogger = (*Store)(nil)

// AdminLog implements driver.AdminLogger. If the store is older than the admin log, run [Migrate] first.
func (s *Store) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	at, id, err := after(f.Cursor)
	if err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	var found []driver.AdminEntry
	err = s.readList(ctx, func(t *txn) error {
		if err := t.need(adminLog()); err != nil {
			return err
		}
		return t.each("list_admin_log", func(r *row) {
			found = append(found, driver.AdminEntry{
				Position:   driver.Position{At: r.time(), ID: driver.OperationID(r.blob())},
				Type:       r.text(),
				By:         r.text(),
				Operation:  driver.OperationID(r.blob()),
				Kind:       r.text(),
				TenantHash: r.text(),
				Change:     r.text(),
			})
		}, at, id, list(f.Kinds), list(f.TenantHashes), int64(driver.PageSize(f.Limit)+1))
	})
	return driver.PageOf(found, f.Limit, func(e driver.AdminEntry) driver.Position { return e.Position }), err
}

// record writes an entry in the transaction of its change [L1]. Without the table, it only warns.
func (t *txn) record(e driver.AdminEntry, log *slog.Logger) error {
	has, err := t.has(t.ctx, adminLog())
	if err != nil {
		return err
	}
	if !has {
		rules.TellUnrecorded(t.ctx, log, e, adminLog().off())
		return nil
	}
	_, err = t.write("insert_admin_entry", micros(t.now), e.ID[:], e.Type, e.By, e.Operation[:], e.Kind, e.TenantHash, e.Change)
	return err
}

// purgeAdminLog deletes up to limit old entries, if the table is among the capabilities that are on.
func (t *txn) purgeAdminLog(on []capability, limit int) error {
	if limit <= 0 || !slices.ContainsFunc(on, func(c capability) bool { return c.name == rules.AdminLogName }) {
		return nil
	}
	_, err := t.write("purge_admin_log", micros(t.now.Add(-rules.AdminLogRetention(&t.identity.Timings))), int64(limit))
	return err
}
