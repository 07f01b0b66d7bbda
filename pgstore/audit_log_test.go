package pgstore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// A change and its audit entry are one transaction. The role has only the documented privileges.
func TestChangeFailsWithoutItsAuditEntry(t *testing.T) { // [L1]
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	ctx, p, app := driver.WithActor(t.Context(), "nina"), newFixture(t, server.Database(t)), server.Role(t)
	instance := &fixture{dsn: pgtest.EditDSN(p.dsn, app), schema: p.schema}
	p.open(t, Options{})
	p.exec(t, "GRANT USAGE ON SCHEMA @@ TO "+app+
		"; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA @@ TO "+app)
	margin := time.Minute
	// changeAll returns the errors of four changes, and how many took effect.
	changeAll := func() (errs []error, changed int) {
		s := instance.open(t, Options{})
		op := mustAdmit(t, s, keyedOp(s))
		wantError(t, errors.Join(errorOf(s.Report(ctx, successReport(op))), s.Guard(ctx, []string{"pay"})), "")
		const changes = `SELECT (SELECT count(erased) FROM @@.operations) - (SELECT count(*) ` +
			`FROM @@.guarded_kinds) + epoch + revision FROM @@.meta`
		before := p.count(t, changes)
		margin += time.Minute
		adopt := &Options{Schema: p.schema, AdoptTimings: true, Timings: timings.Timings{PurgeMargin: margin}}
		errs = []error{
			s.Erase(ctx, op.ID, []byte("hashes")),
			s.Release(ctx, "pay"),
			errorOf(s.RaiseEpoch(ctx)),
			Migrate(ctx, instance.dsn, adopt),
		}
		return errs, p.count(t, changes) - before
	}
	if errs, changed := changeAll(); errors.Join(errs...) != nil || changed != 4 {
		t.Errorf("%d changes took effect, with the errors %v", changed, errs)
	}
	if n := p.count(t, "SELECT count(DISTINCT type) FROM @@.admin_log WHERE actor = 'nina'"); n != 4 {
		t.Errorf("the table has %d types of entries, want 4", n)
	}
	p.exec(t, "ALTER TABLE @@.admin_log ADD CHECK (false) NOT VALID")
	if errs, changed := changeAll(); slices.Contains(errs, nil) || changed != 0 {
		t.Errorf("without their entries, %d changes took effect, with the errors %v", changed, errs)
	}
}
