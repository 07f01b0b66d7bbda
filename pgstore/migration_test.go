package pgstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// test/released migrates the stores that real releases have written.

func errorOf[T any](_ T, err error) error { return err }

func newestFixture(t *testing.T) *fixture {
	return newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
}

// setFormat changes the format without stopping the running instances.
func (p *fixture) setFormat(t *testing.T, format int) {
	p.exec(t, "UPDATE @@.meta SET version = $1::integer, revision = revision + $1::integer - version", format)
}

// outdate makes the store look like one of a format that was never migrated.
func (p *fixture) outdate(t *testing.T, format int) {
	p.setFormat(t, format)
	p.exec(t, "DELETE FROM @@.notices")
}

func (p *fixture) wantFormat(t *testing.T, when string, want int) {
	t.Helper()
	if got := p.count(t, "SELECT version FROM @@.meta"); got != want {
		t.Errorf("%s, the store has format %d, want %d", when, got, want)
	}
}

func TestMigration_RunsOnlyIfAllowedAndKeepsInstancesRunning(t *testing.T) { // [A18]
	p := newestFixture(t)
	options := &Options{Schema: p.schema}
	running := p.open(t, Options{})
	p.wantFormat(t, "when it is new", format)
	p.outdate(t, 1)
	forbidden := storekit.WithMode(&Options{Schema: p.schema}, storekit.Mode{NoMigration: true})
	wantError(t, errorOf(Open(t.Context(), p.dsn, forbidden)), driver.ErrMisconfigured, "pawl migrate")
	wantText(t, must.Value(Inspect(t.Context(), p.dsn, forbidden)).Problems, "pawl migrate")
	wantText(t, must.Value(Inspect(t.Context(), p.dsn, options)).Warnings, "pawl migrate")
	p.wantFormat(t, "before the migration", 1)

	p.open(t, Options{})
	p.wantFormat(t, "after Open", format)
	mustAdmit(t, running, keyedOp(running))
}

func TestStoreOpensWithTheFormatThatAnOldResumeLeft(t *testing.T) { // [A18]
	p := newestFixture(t)
	p.open(t, Options{})
	p.setFormat(t, 3)
	forbidden := storekit.WithMode(&Options{Schema: p.schema}, storekit.Mode{NoMigration: true})
	s := must.Value(Open(t.Context(), p.dsn, forbidden))
	defer s.Close()
	must.Succeed(t, s.Pause(t.Context(), "payout", "incident"))
	if paused := must.Value(s.Paused(t.Context())); len(paused) != 1 {
		t.Errorf("the paused kinds are %q", paused)
	}
}

func TestLaterFormatStopsEveryInstance(t *testing.T) { // [Q6]
	p := newestFixture(t)
	s := p.open(t, Options{})
	p.setFormat(t, format+1)
	wantRejected(t, s, keyedOp(s), driver.ErrMisconfigured, "upgrade Pawl")
	wantError(t, Migrate(t.Context(), p.dsn, &Options{Schema: p.schema}), driver.ErrMisconfigured, "upgrade Pawl")
	p.exec(t, Migration(p.schema))
	p.wantFormat(t, "after the SQL", format+1)
}

func TestMigration_NeverRecreatesATableThatHeldARule(t *testing.T) { // [A18, Q5, Q12]
	for table, format := range map[string]int{"guarded_kinds": 2, "requests": 2, "places": 3} {
		p := newestFixture(t)
		s := p.open(t, Options{})
		p.outdate(t, format)
		p.exec(t, "DROP TABLE @@."+table)
		p.exec(t, Migration(p.schema))
		err := Migrate(t.Context(), p.dsn, &Options{Schema: p.schema})
		wantError(t, err, driver.ErrMisconfigured, "has lost the tables "+table, "restore a backup")
		if facts, err := s.Check(t.Context()); err == nil {
			wantText(t, facts.Problems, "has lost the tables "+table)
		}
	}
}

func TestRoleNeedsEveryTableButNoOwnership(t *testing.T) {
	eachVersion(t, func(t *testing.T, major int, dsn string) {
		p := newFixture(t, dsn)
		app := pgtest.SharedServer(t, major).Role(t)
		instance := &fixture{dsn: pgtest.EditDSN(dsn, app), schema: p.schema}
		p.open(t, Options{})
		repair := func() {
			must.Succeed(t, Migrate(t.Context(), dsn, &Options{Schema: p.schema}))
			p.exec(t, "GRANT USAGE ON SCHEMA @@ TO "+app+"; GRANT ALL ON ALL TABLES IN SCHEMA @@ TO "+app+
				"; ALTER TABLE @@.notices DISABLE ROW LEVEL SECURITY")
		}
		repair()
		for damage, advice := range map[string]string{
			"DROP TABLE @@.notices":                            "run pawl migrate as the owner",
			"REVOKE DELETE ON @@.notices FROM " + app:          "GRANT",
			"ALTER TABLE @@.notices ENABLE ROW LEVEL SECURITY": "DISABLE ROW LEVEL SECURITY",
		} {
			p.exec(t, damage)
			wantError(t, errorOf(instance.tryOpen(t, Options{})), driver.ErrMisconfigured, advice)
			repair()
		}
		p.outdate(t, 1)
		s := instance.open(t, Options{})
		mustAdmit(t, s, grantedOp(t, s))
		p.wantFormat(t, "after another role has opened it", format)
	})
}

// No kind of migration waits for a transaction that writes. The new table belongs to the owner of the others, also if a
// superuser adds it.
func TestMigrationDoesNotWaitForWriters(t *testing.T) {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	owner := server.Role(t)
	p := newFixture(t, server.Database(t, "OWNER", owner))
	s := (&fixture{dsn: pgtest.EditDSN(p.dsn, owner), schema: p.schema}).open(t, Options{})
	writer := newFixture(t, p.dsn)
	writer.exec(t,
		withSchema(p.schema, "BEGIN; LOCK pawl.meta, pawl.operations, pawl.grants, pawl.entries IN ROW EXCLUSIVE MODE"))
	for _, migrate := range []func(){
		func() { p.exec(t, "SET lock_timeout = '10s'; "+Migration(p.schema)) },
		func() {
			var all sync.WaitGroup
			for range 4 {
				all.Go(func() { wantError(t, Migrate(t.Context(), p.dsn, &Options{Schema: p.schema}), "") })
			}
			all.Wait()
		},
	} {
		p.outdate(t, 1)
		p.exec(t, "DROP TABLE @@.notices")
		migrate()
		wantError(t, errorOf(s.Notices(t.Context(), 1)), "")
		p.wantFormat(t, "afterward", format)
	}
	writer.exec(t, withSchema(p.schema, "LOCK pawl.notices IN ROW EXCLUSIVE MODE"))
	p.exec(t, Migration(p.schema))
}

// No admission that began without the rule commits after the rule is on.
func TestRuleWaitsForAdmissions(t *testing.T) { // [Q5]
	p := newestFixture(t)
	operator, instance := p.open(t, Options{}), p.open(t, Options{})
	const waiting = "SELECT count(*) FROM pg_locks WHERE relation = '@@.operations'::regclass AND NOT granted"
	guardErr := make(chan error, 1)
	err := instance.InTx(t.Context(), func(ctx context.Context, _ pgx.Tx, in driver.Writer) error {
		mustAdmit(t, in, keyedOp(instance))
		go func() { guardErr <- operator.Guard(t.Context(), []string{"payout"}) }()
		p.await(t, waiting)
		return ctx.Err()
	})
	wantError(t, errors.Join(err, <-guardErr), "")
}

// Format 4 is also that of a paused store that was never migrated.
func TestMigration_DoubtsAStaleFailureOnce(t *testing.T) { // [X4]
	for _, migrate := range []func(*fixture){
		func(p *fixture) { p.open(t, Options{}) },
		func(p *fixture) { p.exec(t, Migration(p.schema)) },
	} {
		p := newestFixture(t)
		s := p.open(t, Options{})
		cases := map[driver.OperationID]formattest.StaleFailure{}
		for _, c := range formattest.StaleFailures() {
			id := mustAdmit(t, s, keyedOp(s)).ID
			cases[id] = c
			p.exec(t, fmt.Sprintf(`
				UPDATE @@.operations SET status = %d, takeovers = 1, fence = %d, permitted = %d WHERE id = '%s';
				INSERT INTO @@.entries VALUES ('%[4]s', 1, now(), %s)`, c.Status, c.Fence, c.Permitted, id, c.EntrySQL()))
		}
		for range 2 {
			p.outdate(t, 4)
			migrate(p)
			for id, c := range cases {
				if got := must.Value(s.Find(t.Context(), id)).Operation.Permits; got != c.WantPermits {
					t.Errorf("%s: the operation has %d permits, want %d", c.Name, got, c.WantPermits)
				}
			}
		}
	}
}
