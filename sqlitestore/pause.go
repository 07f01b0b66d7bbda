package sqlitestore

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Pauser = (*Store)(nil)

// Pause implements [driver.Pauser]. It stops all call permits for a kind, and locks out the versions of Pawl before 1.9
// until the last kind is resumed. If the store predates approvals or quotas, it creates their tables.
func (s *Store) Pause(ctx context.Context, kind, reason string) error {
	entry := auditlog.PauseEntry(ctx, kind, reason)
	return s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		// A schema version also requires the tables of all earlier versions.
		for _, c := range []capability{approvalsCapability(), quotasCapability()} {
			if t.isRequired(c) {
				continue
			}
			if _, err := t.ExecContext(t.ctx, c.schema, nil); err != nil {
				return err
			}
		}
		if err := t.enableRule(rules.PausedVersion); err != nil { // [H3]
			return err
		}
		if err := t.changeGuarded("insert_guarded", jsonList([]string{rules.PausedPrefix + kind})); err != nil {
			return err
		}
		return t.writeAuditEntry(entry, s.writer.log)
	})
}

// Resume implements [driver.Pauser]. It ends a kind's pause, and returns false if there is none.
func (s *Store) Resume(ctx context.Context, kind string) (bool, error) {
	entry := auditlog.ResumeEntry(ctx, kind)
	return write(ctx, s, driver.ErrUnavailable, func(t *txn) (bool, error) {
		paused, err := t.pausedKinds()
		if err != nil || !slices.Contains(paused, kind) {
			return false, err
		}
		if err := t.changeGuarded("delete_guarded", rules.PausedPrefix+kind); err != nil {
			return false, err
		}
		if len(paused) == 1 && t.schemaVersion == rules.PausedVersion {
			t.schemaVersion = quotasVersion // any earlier rule can have been enabled during the pause
			if err := t.saveTimings(t.identity.Timings); err != nil {
				return false, err
			}
		}
		return true, t.writeAuditEntry(entry, s.writer.log)
	})
}

// Paused implements [driver.Pauser]. It returns the paused kinds, sorted.
func (s *Store) Paused(ctx context.Context) (kinds []string, err error) {
	err = s.read(ctx, func(t *txn) error {
		kinds, err = t.pausedKinds()
		return err
	})
	return slices.Clone(kinds), err
}

// pausedKinds returns the paused kinds. Without a pause, it runs no statement.
func (t *txn) pausedKinds() ([]string, error) {
	if t.schemaVersion < rules.PausedVersion {
		return nil, nil
	}
	kinds, err := t.kindRules()
	return kinds.paused, err
}

func (t *txn) isPaused(kind string) (bool, error) {
	paused, err := t.pausedKinds()
	return slices.Contains(paused, kind), err
}
