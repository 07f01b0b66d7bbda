package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
)

// AdminLog returns one page of the audit log, newest first. It implements [driver.AdminLogger].
func (s *Store) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	start, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return driver.Page[driver.AdminEntry]{}, err
	}
	defer s.mu.Unlock()
	var found []driver.AdminEntry
	for _, e := range s.adminLog {
		follows := f.Cursor == "" || newestFirst(start, e.Position) < 0
		if follows && isSelected(f.Kinds, e.Kind) && isSelected(f.TenantHashes, e.TenantHash) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b driver.AdminEntry) int { return newestFirst(a.Position, b.Position) })
	return driver.PageOf(found, f.Limit, func(e driver.AdminEntry) driver.Position { return e.Position }), nil
}

// appendAuditEntry adds e to the audit log. The caller must hold s.mu for both the entry and the change that it
// describes, so that they are atomic [L1].
func (s *Store) appendAuditEntry(e driver.AdminEntry, now time.Time) {
	e.At = now
	s.adminLog = append(s.adminLog, e)
}

func (s *Store) purgeAdminLog(now time.Time) {
	retention := auditlog.AdminLogRetention(&s.identity.Timings)
	for len(s.adminLog) > 0 && now.Sub(s.adminLog[0].At) >= retention {
		s.adminLog = s.adminLog[1:]
	}
}
