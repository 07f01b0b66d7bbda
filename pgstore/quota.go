package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit/storemsg"
)

var _ driver.Counter = (*Store)(nil)

// RequireCounting permanently locks out the versions of Pawl that support neither daily quotas nor
// requester-only confirmation. If the store was created without the quota table, run [Migrate] first.
// RequireCounting implements [driver.Counter].
func (s *Store) RequireCounting(ctx context.Context) error {
	versions, err := queryRows(ctx, s, query{name: "version"}, func(c columns) int64 { return c.number() })
	if err != nil {
		return err
	}
	if len(versions) == 1 && versions[0] >= quotaVersion {
		return nil
	}
	if err := s.requireCapability(ctx, capQuota); err != nil {
		return err
	}
	if err := s.enableRule(ctx, quotaVersion); err != nil {
		return err
	}
	if storemsg.MayBeInUse(s.Operations(ctx, driver.Filter{Limit: 1})) {
		s.options.Logger.InfoContext(ctx, storemsg.QuotasEnabledMessage, "realm", s.identity.Realm)
	}
	return nil
}

// TakePlace consumes one slot of an auto-approval quota, and returns false if the quota is used up. It returns
// ErrMisconfigured if [Store.RequireCounting] was never called on the store. It implements [driver.Counter].
func (s *Store) TakePlace(ctx context.Context, p driver.Place) (bool, error) {
	if err := rules.CheckQuotaSlot(p, s.identity.StoreID); err != nil {
		return false, err
	}
	taken, err := s.takeQuotaSlot(ctx, p)
	if driver.ClassOf(err) != driver.ErrMisconfigured {
		return taken, err
	}
	return false, s.explainQuotaError(ctx, err)
}

func (s *Store) takeQuotaSlot(ctx context.Context, p driver.Place) (bool, error) {
	waitCtx, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
	defer cancel()
	// Queue in this process, so that many calls for one quota use only one connection. The quota's ID is a
	// hash, so it doesn't collide with an operation's ID.
	unlock, err := s.changes.lockRow(waitCtx, driver.OperationID(p.Count[:16]), driver.ErrUnavailable)
	if err != nil {
		return false, newOverloadedError(driver.ErrUnavailable, waitCtx.Err())
	}
	defer unlock()
	return withSession(ctx, s, driver.ErrUnavailable, func(ctx context.Context, sess session) (bool, error) {
		quotasEnabled, taken := false, false
		take := statement{
			sql:     s.sql["take_quota_slot"],
			args:    []any{p.Count[:], [16]byte(p.ID), p.Most, p.Period, rules.SlotReuseWindow, quotaVersion},
			scanRow: scanColumns(func(c columns) { quotasEnabled, taken = true, c.number() > 0 }),
		}
		err := sess.run(ctx, statement{sql: s.sql["lock_quota"], args: []any{p.Count[:]}}, take)
		if err != nil || quotasEnabled {
			return taken, err
		}
		if err := s.checkSession(ctx, sess); err != nil {
			return false, err
		}
		return false, rules.QuotasDisabledError()
	})
}

// explainQuotaError returns a more specific error than failed if the quota table is the cause. The schema
// version determines the remedy for a missing table: a migration if quotas were never enabled, and otherwise a
// backup.
func (s *Store) explainQuotaError(ctx context.Context, failed error) error {
	reason, err := withSession(ctx, s, driver.ErrUnavailable,
		func(ctx context.Context, sess session) (reason, err error) {
			v, err := s.readServerInfo(ctx, sess)
			if err != nil {
				return nil, err
			}
			m, err := s.readMeta(ctx, sess)
			if err != nil || m == nil {
				return nil, err
			}
			if m.version >= quotaVersion {
				return s.checkVersion(v, m.version), nil
			}
			return v.checkCapability(capQuota), nil
		})
	if err != nil || reason == nil {
		return failed
	}
	return reason
}
