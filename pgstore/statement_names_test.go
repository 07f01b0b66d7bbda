package pgstore

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/timings"
)

// behindPooler returns a schema, and the same one behind PgBouncer.
func behindPooler(t *testing.T, settings ...string) (p, via *fixture) {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	p = newFixture(t, server.Database(t))
	return p, &fixture{dsn: server.Pooler(t, p.dsn, settings...), schema: p.schema}
}

// querySessionInt returns a number from the only session of a store's pooler.
func querySessionInt(t *testing.T, s *Store, sql string) (n int) {
	t.Helper()
	if err := s.pool.QueryRow(t.Context(), sql).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// poolerTracks reports whether the installed PgBouncer tracks prepared statements, as it does from version 1.24 on.
func poolerTracks(t *testing.T) bool {
	_, via := behindPooler(t, "default_pool_size = 1")
	s := via.open(t, Options{})
	mustAdmit(t, s, keyedOp(s))
	return querySessionInt(t, s, "SELECT count(*) FROM pg_prepared_statements WHERE name ILIKE 'pgbouncer%'") > 0
}

// runLifecycle sends each kind of transaction that uses names. It leaves two successes, one of them with a takeover.
func runLifecycle(t *testing.T, s *Store) {
	o, ok, err := s.Admit(t.Context(), keyedOp(s))
	if !ok || err != nil {
		t.Errorf("admitted = %v, error = %v", ok, err)
		return
	}
	if ok, err := s.Report(t.Context(), successReport(o)); !ok || err != nil {
		t.Errorf("reported = %v, error = %v", ok, err)
	}
	wantError(t, s.Change(t.Context(), o.ID, addTakeover), "")
	if k, err := s.Find(t.Context(), o.ID); err != nil || k.Operation == nil || k.Operation.Takeovers != 1 {
		t.Errorf("found %+v, error = %v", k.Operation, err)
	}
	wantError(t, perform(t.Context(), s, keyedOp(s), execFunc("SELECT")), "")
}

// TestNamedStatementsSurvivePoolerSessionChanges: the sessions of a pooler can lack or lose the statements at
// any time, and have those of another store.
func TestNamedStatementsSurvivePoolerSessionChanges(t *testing.T) {
	settings := []string{
		"server_round_robin = 1",
		"server_reset_query_always = 1",
		"pool_mode = session\ndefault_pool_size = 30",
	}
	if poolerTracks(t) {
		settings = append(settings, "max_prepared_statements = 0", "max_prepared_statements = 2")
	}
	for _, setting := range settings {
		t.Run(setting, func(t *testing.T) {
			p, via := behindPooler(t, "default_pool_size = 3", setting)
			other := newFixture(t, p.dsn)
			options := Options{
				Timings: timingstest.LongTransactions(),
			}
			stores := []*Store{
				via.open(t, options, "pool_max_conns=4"),
				// Use the query mode of older versions.
				via.open(t, options, "pool_max_conns=4", "default_query_exec_mode=cache_describe"),
				(&fixture{dsn: via.dsn, schema: other.schema}).open(t, options, "pool_max_conns=4"),
			}
			var all sync.WaitGroup
			for i := range 9 {
				all.Go(func() {
					for range 4 {
						runLifecycle(t, stores[i%3])
					}
				})
			}
			all.Wait()
			const written = "SELECT count(*) + sum(takeovers) FROM @@.operations WHERE status = 60"
			if here, there := p.count(t, written), other.count(t, written); here != 72 || there != 36 {
				t.Errorf("the stores have %d and %d successes and takeovers, want 72 and 36", here, there)
			}
		})
	}
}

// startOtherClient is another program behind the same pooler. It runs do again and again, until stop is called.
func startOtherClient(t *testing.T, dsn string, do func(conn *pgx.Conn, n int) error) (stop func()) {
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		defer conn.Close(context.Background())
		for n := 0; !stopped.Load(); n++ {
			if err := do(conn, n); err != nil {
				t.Errorf("the other program: %v", err)
				return
			}
		}
	})
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

// TestNamedStatementsCoexistWithOtherClients: some programs remove all statements of a session, and others fill
// the pooler's list of them. Each call of Pawl succeeds, and the programs get their own responses.
func TestNamedStatementsCoexistWithOtherClients(t *testing.T) {
	execSQL := func(sql string) func(*pgx.Conn, int) error {
		return func(conn *pgx.Conn, _ int) error { return conn.PgConn().Exec(t.Context(), sql).Close() }
	}
	settings := []string{"default_pool_size = 2"}
	mode := pgx.QueryExecModeExec
	if poolerTracks(t) {
		settings = append(settings, "max_prepared_statements = 5")
		mode = pgx.QueryExecModeCacheStatement
	}
	for name, do := range map[string]func(*pgx.Conn, int) error{
		"DEALLOCATE ALL": execSQL("BEGIN; DEALLOCATE ALL; COMMIT"),
		"DISCARD ALL":    execSQL("DISCARD ALL"),
		"many statements": func(conn *pgx.Conn, n int) error {
			var got int
			err := conn.QueryRow(t.Context(), fmt.Sprint("SELECT ", n%50), mode).Scan(&got)
			if err == nil && got != n%50 {
				return fmt.Errorf("got %d, want %d", got, n%50)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, via := behindPooler(t, settings...)
			s := via.open(t, longTimeout(), "pool_max_conns=4")
			defer startOtherClient(t, via.dsn, do)()
			var all sync.WaitGroup
			for range 4 {
				all.Go(func() {
					for range 10 {
						runLifecycle(t, s)
					}
				})
			}
			all.Wait()
			if n := p.count(t, "SELECT count(*) FROM @@.operations WHERE status = 60"); n != 80 {
				t.Errorf("the store has %d successes, want 80", n)
			}
		})
	}
}

// TestSessionPreparesEachStatementOnce: a session reads each statement once, unless the connection string
// forbids prepared statements.
func TestSessionPreparesEachStatementOnce(t *testing.T) {
	const reused = "SELECT count(*) FROM pg_prepared_statements WHERE generic_plans + custom_plans >= 3"
	_, via := behindPooler(t, "default_pool_size = 1")
	for _, c := range []struct {
		mode string
		want int
	}{{mode: "cache_describe", want: 0}, {mode: "cache_statement", want: 12}} {
		s := via.open(t, Options{}, "pool_max_conns=1", "default_query_exec_mode="+c.mode)
		for range 3 {
			runLifecycle(t, s)
		}
		if n := querySessionInt(t, s, reused); n < c.want || c.want == 0 && n > 0 {
			t.Errorf("with %s, the session has used %d statements again, want %d", c.mode, n, c.want)
		}
	}
}

// TestRolledBackAdmissionDoesNotCountAfterMiss: a group's admission succeeds, and its next statement is
// missing. Before the group is sent again, a rival takes the ID. The first answer must not count [A2].
func TestRolledBackAdmissionDoesNotCountAfterMiss(t *testing.T) {
	settings := []string{"default_pool_size = 1"}
	if poolerTracks(t) {
		settings = append(settings, "max_prepared_statements = 0")
	}
	p, via := behindPooler(t, settings...)
	g := &batchFixture{fixture: p}
	g.s = via.open(t, Options{
		Timings: timings.Timings{AdmissionBound: time.Hour},
		dial:    g.network.Dial,
	}, "pool_max_conns=1")
	runLifecycle(t, g.s)
	o, n := mustAdmit(t, g.s, keyedOp(g.s)), keyedOp(g.s)
	if _, err := g.s.pool.Exec(t.Context(),
		"DEALLOCATE "+g.s.statementNames.nameOf("", g.s.sql["settle_one"])); err != nil {
		t.Fatal(err)
	}
	repeats := 0
	rival := func(request []byte) error {
		if bytes.Contains(request, []byte("ROLLBACK")) {
			repeats++
			p.exec(t, insertOpSQL, n.ID)
		}
		return nil
	}
	g.runBatch(t, func() { g.network.SetHooks(rival, nil) }, g.admitCall(t, n, false, ""), func() {
		if ok, err := g.s.Report(t.Context(), successReport(o)); !ok || err != nil {
			t.Errorf("reported = %v, error = %v", ok, err)
		}
	})
	if repeats != 1 {
		t.Errorf("the group was sent again %d times, want once", repeats)
	}
}

// TestNamedTransactionIsNotResentAfterLostResponse: a transaction whose response is lost isn't sent again [A6].
func TestNamedTransactionIsNotResentAfterLostResponse(t *testing.T) {
	var network pgtest.Network
	p, via := behindPooler(t)
	s := via.open(t, Options{dial: network.Dial})
	mustAdmit(t, s, keyedOp(s))
	loseNextCommit(&network)
	wantRejected(t, s, keyedOp(s), driver.ErrNotConfirmed)
	p.await(t, "SELECT (count(*) = 2)::integer FROM @@.operations")
}

// TestFunctionDeallocates: a function that removes all statements commits. If that bypasses Pawl's guard, the
// first attempt fails, and the retry commits.
func TestFunctionDeallocates(t *testing.T) {
	p, via := behindPooler(t, "default_pool_size = 1")
	s := via.open(t, Options{})
	p.exec(t, "CREATE TABLE credits ()")
	const sql = "INSERT INTO credits DEFAULT VALUES; DEALLOCATE ALL"
	for range 2 {
		wantError(t, perform(t.Context(), s, keyedOp(s), execFunc(sql)), "")
		runLifecycle(t, s)
	}
	if !s.statementNames.isEnabled() {
		t.Error("the store has stopped using names")
	}
	n, calls := keyedOp(s), 0
	hidden := func(ctx context.Context, tx pgx.Tx) error {
		calls++
		return unguardedExec(sql)(ctx, tx)
	}
	wantError(t, perform(t.Context(), s, n, hidden), driver.ErrNotConfirmed, "nothing was written")
	wantError(t, perform(t.Context(), s, n, hidden), "")
	if credits := p.count(t, "SELECT count(*) FROM credits"); credits != 3 || calls != 2 {
		t.Errorf("there are %d credits after %d hidden calls, want 3 after 2", credits, calls)
	}
}

// TestOutdatedStatementIsPreparedAgain: a statement whose columns have changed doesn't stay in a session, where
// it would fail each time.
func TestOutdatedStatementIsPreparedAgain(t *testing.T) {
	p, via := behindPooler(t, "default_pool_size = 1")
	s := via.open(t, Options{}, "pool_max_conns=1")
	runLifecycle(t, s)
	p.exec(t, "ALTER TABLE @@.operations ALTER settled_by TYPE varchar")
	runLifecycle(t, s)
}

// TestStatementNamesPauseAfterManyMisses: names aren't used for a while if most transactions miss one.
func TestStatementNamesPauseAfterManyMisses(t *testing.T) {
	var n statementNames
	for range 10 * maxMisses {
		n.addMisses(1)
		n.addMisses(-1)
	}
	if !n.isEnabled() {
		t.Error("names are suspended, although only half of the transactions have missed a statement")
	}
	for range maxMisses {
		n.addMisses(1)
	}
	if n.isEnabled() {
		t.Error("names aren't suspended")
	}
}
