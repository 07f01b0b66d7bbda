package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.AdminLogger = (*Store)(nil)

// AdminLog implements driver.AdminLogger. If the store is older than the admin log, run [Migrate] first.
func (s *Store) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	if err := s.need(ctx, adminLog); err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	args := []any{f.Kinds, f.TenantHashes, moment(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1}
	rows, err := list(ctx, s, query{name: "admin_log", args: args, rank: lister}, func(c columns) driver.AdminEntry {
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

// record returns the statements that add an entry to a transaction. If the admin log is off, it warns, and returns none.
func (s *Store) record(ctx context.Context, v server, e driver.AdminEntry) []step {
	if err := v.lacks(adminLog); err != nil {
		rules.TellUnrecorded(ctx, s.options.Logger, e, err)
		return nil
	}
	return []step{{sql: s.sql["record"], args: []any{[16]byte(e.ID), e.Type, e.By, [16]byte(e.Operation), e.Kind, e.TenantHash, e.Change}}}
}
