package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Pauser = (*Store)(nil)

// Pause stops all call permits for a kind, and locks out the versions of Pawl before 1.9 until the last kind is
// resumed. If the store was created without the tables for approvals and quotas, run [Migrate] before you open it.
// Pause implements [driver.Pauser].
func (s *Store) Pause(ctx context.Context, kind, reason string) error {
	v, err := s.currentServerInfo(ctx)
	if err != nil {
		return err
	}
	// A schema version also requires the tables of all earlier versions.
	for _, name := range []string{capApprovals, capQuota} {
		if why := v.disabled[name]; why != "" {
			return misconfigured("no kind can be paused, because %s", why)
		}
	}
	if err := s.checkCanEnforce(rules.PausedVersion); err != nil {
		return err
	}
	// Unlike enableRule, this doesn't lock the table of operations, so that no index build or vacuum can delay it.
	return s.lockAndWrite(ctx, workloadDefault, s.raiseVersion(rules.PausedVersion), func() []statement { // [H3]
		return append(s.auditStatements(ctx, v, auditlog.PauseEntry(ctx, kind, reason)),
			statement{sql: s.sql["insert_pause"], args: []any{kind}})
	})
}

// Resume ends a kind's pause, and returns false if there is none. It implements [driver.Pauser].
func (s *Store) Resume(ctx context.Context, kind string) (wasPaused bool, _ error) {
	v, err := s.currentServerInfo(ctx)
	if err != nil || !s.hasApprovalTables() {
		return false, err
	}
	lock := statement{sql: s.sql["lock_pause"], args: []any{kind}, scanRow: func(pgx.Rows) error { return nil }}
	err = s.lockAndWrite(ctx, workloadDefault, lock, func() []statement {
		wasPaused = true
		return append(s.auditStatements(ctx, v, auditlog.ResumeEntry(ctx, kind)),
			statement{sql: s.sql["delete_pause"], args: []any{kind}},
			// Any earlier rule can have been enabled during the pause.
			statement{sql: s.sql["lower_version"], args: []any{quotaVersion}})
	})
	return wasPaused && err == nil, err
}

// Paused returns the paused kinds, sorted. It implements [driver.Pauser].
func (s *Store) Paused(ctx context.Context) ([]string, error) {
	return queryRows(ctx, s, query{name: "paused"}, func(c columns) string { return c.text() })
}
