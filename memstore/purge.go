package memstore

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Purge deletes up to limit operations, unused grants, and approval requests whose retention period has passed, and any
// expired audit log entries. With a limit of 0, it only reports whether a purge is due. It implements [driver.Store].
func (s *Store) Purge(ctx context.Context, limit int) (driver.PurgeReport, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return driver.PurgeReport{}, err
	}
	defer s.mu.Unlock()
	if limit > 0 {
		s.purgeAdminLog(now)
	}
	var report driver.PurgeReport
	if s.nextPurge.IsZero() || now.Before(s.nextPurge) {
		return report, nil
	}
	s.nextPurge = time.Time{} // the scan recomputes it from the remaining rows
	for id, r := range s.rows {
		for due, ok := s.purgeAt(r); ok && !now.Before(due); due, ok = s.purgeAt(r) {
			if report.Operations+report.Grants+report.Requests == limit {
				report.More, report.Overdue = true, max(report.Overdue, now.Sub(due))
				break
			}
			switch {
			case r.operation != nil:
				report.Operations, r.request = report.Operations+1, nil
			case r.grant != nil:
				report.Grants, r.grant = report.Grants+1, nil
			default:
				report.Requests, r.request = report.Requests+1, nil
			}
			if r.request == nil { // a request can outlast its unused grant
				s.deleteRow(id)
				break
			}
		}
		if s.rows[id] != nil {
			s.schedulePurge(r)
		}
	}
	return report, nil
}

// purgeAt returns when the row's next record may be deleted. It returns false for an operation without a final outcome,
// which is never purged.
func (s *Store) purgeAt(r *row) (time.Time, bool) {
	t := s.identity.Timings
	o := r.operation
	switch {
	case o == nil && r.grant == nil:
		return r.request.AnswerBy.Add(t.RetainOperations), true
	case o == nil:
		return r.grant.ExpiresAt.Add(t.RetainOperations), true
	case !o.Status.Settled():
		return time.Time{}, false
	}
	retainedUntil := o.SettledAt.Add(t.RetainOperations)
	if retention := s.retentions[o.Intent.Kind]; retention > 0 {
		if early, ok := rules.KeyPurgeTime(o, retention, t.PurgeMargin); ok && early.Before(retainedUntil) {
			return early, true
		}
	}
	// The row is the only record that its grant was used, so keep it until the grant can't be admitted again [A2]. The
	// extra microsecond, one tick of the store's clock, puts the purge strictly after that deadline.
	if unusableAt := o.GrantExpiry.Add(
		t.AdmissionLeeway + t.PurgeMargin + time.Microsecond,
	); unusableAt.After(retainedUntil) {
		return unusableAt, true
	}
	return retainedUntil, true
}
