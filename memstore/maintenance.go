package memstore

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Erase removes a settled operation's caller, details, result, and reasons, along with its grant or key and its
// approval request. It stores hashes instead, so that retries are still recognized. It implements [driver.Store].
//
// It returns ErrNotFound if the operation doesn't exist, and ErrRefused if it has no final outcome.
func (s *Store) Erase(ctx context.Context, id driver.OperationID, hashes []byte) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	o := s.copyOperation(id)
	switch {
	case o == nil:
		return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
	case !o.Status.Settled():
		return driver.Errorf(driver.ErrRefused,
			"operation %s is %s; erase it when it has a final outcome", id, o.Status)
	case o.Erased != nil:
		return nil // keep the original hashes; hashes of the emptied fields would match no retry
	}
	s.appendAuditEntry(rules.ErasureEntry(ctx, s.identity, *o), now)
	o.Use, o.Intent.Details, o.Caller, o.Reason, o.Erased = driver.Use{}, "", driver.Caller{}, "", hashes
	if o.Result != nil {
		o.Result = []byte{}
	}
	r := s.rows[id]
	r.operation, r.grant, r.request = cloneOperation(*o), nil, nil
	for i := range r.entries {
		r.entries[i].Reason = ""
	}
	return nil
}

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
		if early, ok := rules.ForgetAt(o, retention, t.PurgeMargin); ok && early.Before(retainedUntil) {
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

// Check returns the numbers and ages of unsettled operations, and a warning that the store isn't durable. It implements
// [driver.Store].
func (s *Store) Check(ctx context.Context) (driver.Facts, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return driver.Facts{}, err
	}
	defer s.mu.Unlock()
	facts := driver.Facts{
		Guarantee: "only this process shares the store, and when it ends, every used grant can be used again",
		Warnings:  []string{"the store is in memory; use another one if a grant must stay used after a restart"},
	}
	for _, r := range s.rows {
		o := r.operation
		if o == nil || o.Status.Settled() {
			continue
		}
		facts.Unsettled++
		facts.Oldest = max(facts.Oldest, now.Sub(o.CreatedAt))
		if !o.Status.Open() {
			facts.Waiting++
			facts.OldestWaiting = max(facts.OldestWaiting, now.Sub(o.CreatedAt))
			continue
		}
		facts.OldestOpen = max(facts.OldestOpen, now.Sub(o.CreatedAt))
		if rules.AwaitsProvider(o.Reason) {
			facts.OldestPending = max(facts.OldestPending, now.Sub(o.CreatedAt))
		} else {
			facts.OldestNotPending = max(facts.OldestNotPending, now.Sub(o.CreatedAt))
		}
		if rules.IsStalled(o.Status, o.RecoverAt, now, s.identity.Timings) {
			facts.Stalled++
		}
	}
	return facts, nil
}
