package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
)

var _ driver.AdminLogger = (*Store)(nil)

// AdminLog returns one page of the audit log, newest first. It implements [driver.AdminLogger]. If the store
// was created without the audit log's table, it returns ErrMisconfigured until you run [Migrate].
func (s *Store) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	if err := s.requireCapability(ctx, capAuditLog); err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	args := []any{f.Kinds, f.TenantHashes, nullTime(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1}
	rows, err := queryRows(ctx, s, query{name: "admin_log", args: args, workload: workloadList},
		func(c columns) driver.AdminEntry {
			return driver.AdminEntry{
				Position:   driver.Position{At: c.time(), ID: c.id()},
				Type:       c.text(),
				By:         c.text(),
				Operation:  c.id(),
				Kind:       c.text(),
				TenantHash: c.text(),
				Change:     c.text(),
			}
		})
	return driver.PageOf(rows, f.Limit, func(e driver.AdminEntry) driver.Position { return e.Position }), err
}

// auditStatements returns the statements that add an audit log entry to a transaction. If the audit log is
// disabled, it logs a warning and returns none.
func (s *Store) auditStatements(ctx context.Context, v serverInfo, e driver.AdminEntry) []statement {
	if err := v.checkCapability(capAuditLog); err != nil {
		auditlog.WarnAuditWriteFailed(ctx, s.options.Logger, e, err)
		return nil
	}
	return []statement{{
		sql:  s.sql["insert_audit_entry"],
		args: []any{[16]byte(e.ID), e.Type, e.By, [16]byte(e.Operation), e.Kind, e.TenantHash, e.Change},
	}}
}
