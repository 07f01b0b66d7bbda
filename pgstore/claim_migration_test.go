package pgstore

import (
	"context"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// dropClaims gives the tables the columns and indexes that they had in version 1.12.
func (p *fixture) dropClaims(t *testing.T) {
	p.exec(t, `ALTER TABLE @@.operations DROP claims, DROP no_effect; DROP INDEX @@.operations_erased_key;
		ALTER TABLE @@.meta DROP keys_per_caller, DROP keys_per_caller_undone`)
}

func claimedOp(s *Store, principal string) driver.NewOperation {
	n := keyedOp(s)
	n.Use.Name = "order-17"
	n.Caller.Principal = principal
	n.Claim = rules.ClaimOf(s.identity.Secret, n.Caller, n.Intent.Kind, n.Use.Name)
	n.ID = n.Claim.Own
	return n
}

func TestOpenAddsClaimsOnlyToASmallStore(t *testing.T) { // [A19]
	p := newestFixture(t)
	s := p.open(t, Options{})
	mustAdmit(t, s, claimedOp(s, "shop"))
	p.dropClaims(t)
	s = p.open(t, Options{})
	wantRejected(t, s, claimedOp(s, "renamed"), "")

	p.dropClaims(t)
	p.exec(t, `ALTER TABLE @@.operations ALTER result SET STORAGE EXTERNAL;
		UPDATE @@.operations SET result = convert_to(repeat('x', 17000000), 'UTF8')`)
	wantError(t, errorOf(p.tryOpen(t, Options{})), driver.ErrMisconfigured, "pawl migrate")
	must.Succeed(t, Migrate(t.Context(), p.dsn, &Options{Schema: p.schema}))
	s = p.open(t, Options{})
	wantRejected(t, s, claimedOp(s, "renamed"), "")

	p.exec(t, "DROP INDEX @@.operations_key")
	wantError(t, errorOf(p.tryOpen(t, Options{})), driver.ErrMisconfigured, "pawl migrate")
	if problems := must.Value(s.Check(t.Context())).Problems; len(problems) != 1 {
		t.Errorf("without the unique index, a running instance has the problems %q", problems)
	}
}

func TestMigrationBehindABackupBlocksNoInstance(t *testing.T) {
	p := newestFixture(t)
	p.open(t, Options{})
	p.dropClaims(t)
	backup := newFixture(t, p.dsn)
	backup.exec(t, withSchema(p.schema, "BEGIN; LOCK pawl.operations IN ACCESS SHARE MODE"))
	migrated := make(chan error, 1)
	go func() { migrated <- Migrate(context.WithoutCancel(t.Context()), p.dsn, &Options{Schema: p.schema}) }()
	p.await(t, `SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)
		WHERE relation = '@@.operations'::regclass AND wait_event = 'PgSleep'`)
	p.exec(t, "UPDATE @@.operations SET reason = ''") // would wait for the backup behind a waiting migration
	backup.exec(t, "COMMIT")
	must.Succeed(t, <-migrated)
	s := p.open(t, Options{})
	mustAdmit(t, s, claimedOp(s, "shop"))
}

func TestMigrationAsksAgainAfterChangingOnlyMeta(t *testing.T) { // [A20]
	p := newestFixture(t)
	s := p.open(t, Options{KeysPerCaller: []string{keyedOp(p.open(t, Options{})).Intent.Kind}})
	mustAdmit(t, s, claimedOp(s, "email"))
	mustAdmit(t, s, claimedOp(s, "sms"))
	p.exec(t, "ALTER TABLE @@.operations DROP claims, DROP no_effect; UPDATE @@.meta SET keys_per_caller = '{}'")
	wantError(t, Migrate(t.Context(), p.dsn, &Options{Schema: p.schema}), driver.ErrMisconfigured, "sms")
}
