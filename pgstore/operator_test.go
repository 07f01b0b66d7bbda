package pgstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
)

// This file holds that Pawl never weakens what an operator has set.

// setDefault changes a setting of the database, and ends its sessions.
func (p *fixture) setDefault(t *testing.T, assignment string) {
	t.Helper()
	p.exec(t, "ALTER DATABASE "+mustParseDSN(t, p.dsn).Database+" SET "+assignment)
	p.endSessions(t)
}

func (p *fixture) endSessions(t *testing.T) {
	t.Helper()
	p.exec(t, "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity "+
		"WHERE datname = current_database() AND pid <> pg_backend_pid()")
}

// perform runs a function along with an operation, and returns errNotAdmitted if that exists.
func perform(ctx context.Context, s *Store, n driver.NewOperation, f txFunc) error {
	_, ok, err := s.PerformTx(ctx, n, func(ctx context.Context, tx pgx.Tx, _ driver.Operation) ([]byte, error) {
		return []byte{}, f(ctx, tx)
	})
	if err == nil && !ok {
		return errNotAdmitted
	}
	return err
}

// evalInTx returns what an expression is in a function of PerformTx.
func evalInTx(ctx context.Context, t *testing.T, s *Store, expression string) (value string) {
	t.Helper()
	wantError(t, perform(ctx, s, keyedOp(s), func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, "SELECT "+expression).Scan(&value)
	}), "")
	return value
}

func longTimeout() Options {
	return Options{Timings: timingstest.LongTransactions()}
}

// refundTwice lets two functions under different keys read the sum, and then each refund all of it. It returns
// their errors.
func refundTwice(ctx context.Context, s *Store, requests [2]driver.NewOperation) []error {
	errs := make([]error, 2)
	var both, reading sync.WaitGroup
	reading.Add(2)
	for i, n := range requests {
		both.Go(func() {
			hasRead := sync.OnceFunc(reading.Done)
			defer hasRead()
			errs[i] = perform(ctx, s, n, func(ctx context.Context, tx pgx.Tx) error {
				var refunded int
				if err := tx.QueryRow(ctx, "SELECT coalesce(sum(cents), 0) FROM refunds").Scan(&refunded); err != nil {
					return err
				}
				hasRead()
				reading.Wait()
				return execFunc(fmt.Sprintf("INSERT INTO refunds VALUES (%d)", 100-refunded))(ctx, tx)
			})
		})
	}
	both.Wait()
	return errs
}

func TestWriteSkew(t *testing.T) { // [A14]
	for name, c := range map[string]struct {
		dbDefault string
		requested sql.IsolationLevel
		want      int
	}{
		"the database's level":          {dbDefault: "serializable", want: 100},
		"the call's level":              {dbDefault: "read committed", requested: sql.LevelSerializable, want: 100},
		"the control, with a lower one": {dbDefault: "serializable", requested: sql.LevelReadCommitted, want: 200},
	} {
		t.Run(name, func(t *testing.T) {
			directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
				p.exec(t, "CREATE TABLE refunds (cents int)")
				p.setDefault(t, "default_transaction_isolation = '"+c.dbDefault+"'")
				s := via.open(t, longTimeout(), "pool_max_conns=4")
				f, err := s.Check(t.Context())
				if err != nil ||
					!slices.Contains(f.Settings, "the isolation level of your functions in ExecuteTx = "+c.dbDefault) {
					t.Errorf("the check has %q, and the error %v", f.Settings, err)
				}
				ctx, requests := WithIsolation(t.Context(),
					c.requested), [2]driver.NewOperation{grantedOp(t, s), grantedOp(t, s)}
				errs := refundTwice(ctx, s, requests)
				if got := p.count(t, "SELECT sum(cents) FROM refunds"); got != c.want {
					t.Fatalf("%d cents were refunded, want %d; the errors are %v", got, c.want, errs)
				}
				for i, err := range errs {
					if err == nil {
						continue
					}
					wantError(t, err, driver.ErrNotConfirmed, "retry the request")
					wantReason(t, err, "serialization")
					if server, ok := errors.AsType[*pgconn.PgError](err); !ok || server.Code != "40001" {
						t.Errorf("the error has lost its cause: %v", err)
					}
					wantError(t, perform(ctx, s, requests[i], execFunc("")), "") // its approval is still usable
				}
			})
		})
	}
}

func TestNewConnectionUsesCurrentDefaultIsolation(t *testing.T) { // [A14]
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, longTimeout())
		p.setDefault(t, "default_transaction_isolation = 'repeatable read'")
		if got := evalInTx(t.Context(), t, s, "current_setting('transaction_isolation')"); got != "repeatable read" {
			t.Errorf("the level is %s", got)
		}
		wantError(t, s.InTx(t.Context(), admitIn(keyedOp(s))), "")
		exerciseStore(t, s) // Pawl's own statements keep read committed
		wantError(t, perform(WithIsolation(t.Context(), sql.LevelLinearizable), s, keyedOp(s), execFunc("")),
			driver.ErrInvalid)
	})
}

// TestSnapshotTransactionLosesToConcurrentAdmission: a transaction waits for the same operation of another
// instance, which then commits.
func TestSnapshotTransactionLosesToConcurrentAdmission(t *testing.T) { // [A2]
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	first, second := p.open(t, longTimeout()), p.open(t, longTimeout())
	ctx, n, late := WithIsolation(t.Context(), sql.LevelSerializable), keyedOp(first), make(chan error, 1)
	wantError(t, perform(ctx, first, n, func(context.Context, pgx.Tx) error {
		go func() { late <- perform(ctx, second, n, execFunc("")) }()
		p.await(t,
			"SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'")
		return nil
	}), "")
	if err := <-late; err != errNotAdmitted {
		t.Errorf("the second one got %v", err)
	}
}

// TestSnapshotAfterANewRule: a transaction that begins while a rule is turned on must see the rule [Q5].
func TestSnapshotAfterANewRule(t *testing.T) {
	const waiting = "SELECT (count(*) = %d)::int FROM pg_stat_activity " +
		"WHERE datname = current_database() AND wait_event = 'relation'"
	admitted := func(t *testing.T, edit func(string) string) bool {
		p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
		p.edit = edit
		s, other := p.open(t, longTimeout(), "pool_max_conns=4"), p.open(t, longTimeout())
		ctx := WithIsolation(t.Context(), sql.LevelRepeatableRead)
		// A connection that must still prepare the admission waits for the lock before it begins.
		wantError(t, perform(ctx, s, keyedOp(s), func(context.Context, pgx.Tx) error {
			return perform(ctx, s, keyedOp(s), execFunc(""))
		}), "")
		guarded, late := make(chan error, 1), make(chan error, 1)
		wantError(t, perform(t.Context(), s, keyedOp(s), func(context.Context, pgx.Tx) error { // it makes the rule wait
			go func() { guarded <- other.Guard(t.Context(), []string{"credit.create"}) }()
			p.await(t, fmt.Sprintf(waiting, 1))
			go func() { late <- perform(ctx, s, keyedOp(s), execFunc("")) }()
			p.await(t, fmt.Sprintf(waiting, 2))
			return nil
		}), "")
		wantError(t, <-guarded, "")
		return <-late == nil
	}
	if admitted(t, nil) {
		t.Error("a key was admitted after the rule")
	}
	withoutLock := func(sql string) string {
		return strings.Replace(sql, ".operations IN ROW EXCLUSIVE MODE", ".meta IN ACCESS SHARE MODE", 1)
	}
	if !admitted(t, withoutLock) {
		t.Error("the test doesn't notice a missing lock")
	}
}

func TestRemoteApplyStays(t *testing.T) { // [A14]
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, longTimeout(), "pool_max_conns=2")
		p.setDefault(t, "synchronous_commit = remote_apply")
		p.exec(t, `CREATE FUNCTION applied() RETURNS trigger LANGUAGE plpgsql AS
	$$BEGIN ASSERT current_setting('synchronous_commit') = 'remote_apply'; RETURN NEW; END$$;
CREATE TRIGGER applied BEFORE INSERT OR UPDATE ON @@.operations FOR EACH ROW EXECUTE FUNCTION applied()`)
		for _, s := range []*Store{s, via.open(t, longTimeout())} {
			for _, change := range []string{"", "SET LOCAL synchronous_commit = on", "SET synchronous_commit = off"} {
				wantError(t, perform(t.Context(), s, keyedOp(s), execFunc(change)), "")
				wantError(t, s.InTx(t.Context(), admitIn(keyedOp(s))), "")
				mustAdmit(t, s, keyedOp(s))
			}
		}
	})
}

func TestOperatorsLimitsApplyToTheFunction(t *testing.T) { // [A14]
	const limits = "concat_ws(' ', current_setting('statement_timeout'), current_setting('lock_timeout'), " +
		"current_setting('row_security'))"
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		p.setDefault(t, "lock_timeout = '20s'")
		for set, want := range map[string]string{"'30s'": "30s 20s on", "'2min'": "54s 20s on", "0": "54s 20s on"} {
			p.setDefault(t, "statement_timeout = "+set)
			s := via.open(t, longTimeout())
			for range 2 {
				if got := evalInTx(t.Context(), t, s, limits); got != want {
					t.Errorf("with %s, the function has %q, want %q", set, got, want)
				}
				mustAdmit(t, s, keyedOp(s))
			}
		}
		if pgtest.NewestVersion(t) < 17 {
			return
		}
		p.setDefault(t, "transaction_timeout = '30s'")
		s := via.open(t, longTimeout())
		wantError(t, perform(t.Context(), s, keyedOp(s), func(ctx context.Context, _ pgx.Tx) error {
			if end, _ := ctx.Deadline(); time.Until(end) > 30*time.Second {
				t.Errorf("the function may run for %v", time.Until(end))
			}
			return nil
		}), "")
	})
}

// wantReadOnlyErrors checks that no way to write reaches a frozen database.
func wantReadOnlyErrors(t *testing.T, s *Store, usable driver.NewOperation) {
	t.Helper()
	ran := func(context.Context, pgx.Tx) error { return errors.New("the function ran") }
	wantRejected(t, s, usable, driver.ErrNotConfirmed, "read-only")
	wantError(t, perform(t.Context(), s, usable, ran), driver.ErrNotConfirmed, "read-only")
	err := s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, _ driver.Writer) error { return ran(ctx, tx) })
	wantError(t, err, driver.ErrNotConfirmed, "read-only")
	_, err = s.Revoke(t.Context(), driver.Revocation{
		StoreID: usable.StoreID,
		ID:      usable.ID,
		Use:     usable.Use,
		By:      "bob",
	})
	wantError(t, err, driver.ErrUnavailable, "read-only")
	_, err = s.Check(t.Context())
	wantError(t, err, driver.ErrUnavailable, "read-only")
	_, err = s.Find(t.Context(), usable.ID) // the copy can have an operation that this one lacks
	wantError(t, err, driver.ErrUnavailable, "read-only")
}

func TestReadOnlyDatabaseGetsNoWrites(t *testing.T) { // [A1, A14]
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, longTimeout())
		n := grantedOp(t, s)
		var log strings.Builder
		gate, err := core.New(t.Context(), s, core.Config{
			Passive: true,
			Logger:  slog.New(slog.NewTextHandler(&log, nil)),
		}, nil)
		wantError(t, err, "")
		p.setDefault(t, "default_transaction_read_only = on")
		for range 4 { // until the pool has noticed that its connections have ended
			_, _ = s.Find(t.Context(), n.ID)
		}
		wantReadOnlyErrors(t, s, n)
		_, err = gate.Execute(t.Context(), core.Request{
			Under:  core.Under{Type: core.UnderGrant, Name: n.Use.Name},
			Caller: n.Caller,
		})
		wantError(t, err, driver.ErrNotConfirmed)
		if !strings.Contains(log.String(), "read-only") {
			t.Errorf("the log doesn't say why: %s", &log)
		}
		_, err = via.tryOpen(t, longTimeout())
		wantError(t, err, driver.ErrMisconfigured, "default_transaction_read_only")
		p.setDefault(t, "default_transaction_read_only = off")
		mustAdmit(t, s, n)
	})
}

// firstWrites returns the ways to write that each check for a read-only database on an open connection.
func firstWrites() map[string]func(context.Context, *Store, driver.NewOperation) error {
	return map[string]func(context.Context, *Store, driver.NewOperation) error{
		"PerformTx": func(ctx context.Context, s *Store, n driver.NewOperation) error {
			return perform(ctx, s, n, execFunc(""))
		},
		"InTx": func(ctx context.Context, s *Store, _ driver.NewOperation) error {
			return s.InTx(ctx, func(context.Context, pgx.Tx, driver.Writer) error { return nil })
		},
		"Admit": func(ctx context.Context, s *Store, n driver.NewOperation) error {
			_, _, err := s.Admit(ctx, n)
			return err
		},
	}
}

// TestReadOnlyServerGetsNoWritesFromOpenSessions: a reload of the server's configuration also reaches the
// sessions that are open.
func TestReadOnlyServerGetsNoWritesFromOpenSessions(t *testing.T) { // [A1, A14]
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	p := newFixture(t, server.Database(t))
	for _, via := range []*fixture{p, {dsn: server.Pooler(t, p.dsn), schema: p.schema}} {
		for _, first := range firstWrites() {
			s := via.open(t, longTimeout())
			n := grantedOp(t, s)
			server.Reload(t, readOnlySetting, "on")
			wantError(t, first(t.Context(), s, n), driver.ErrNotConfirmed, "read-only")
			wantReadOnlyErrors(t, s, n)
			server.Reload(t, readOnlySetting, "off")
			mustAdmit(t, s, n)
		}
	}
}

func TestReadOnlyServerIsSkipped(t *testing.T) {
	frozen := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{readOnlySetting: "on"})
	live := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	hosts := mustParseDSN(t, frozen.DSN("postgres", "postgres")).Host + "," + mustParseDSN(t,
		live.DSN("postgres", "postgres")).Host
	s := newFixture(t, "postgres://postgres@/postgres?host="+url.QueryEscape(hosts)).open(t, Options{})
	mustAdmit(t, s, keyedOp(s))
}

// sqlTracer is a tracer that notes statements.
type sqlTracer struct {
	mu  sync.Mutex
	sql []string
}

func (s *sqlTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sql = append(s.sql, q.SQL)
	return ctx
}

func (*sqlTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestCustomTracerRunsAlongsideTxGuard(t *testing.T) {
	p, tracer := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)), &sqlTracer{}
	p.exec(t, "CREATE TABLE credits ()")
	s := p.open(t, Options{Tracer: tracer})
	const escape = "ROLLBACK; INSERT INTO credits DEFAULT VALUES"
	wantError(t, perform(t.Context(), s, keyedOp(s), execFunc(escape)), driver.ErrNotConfirmed)
	if n := p.count(t, "SELECT count(*) FROM credits"); n != 0 || !slices.Contains(tracer.sql, escape) {
		t.Errorf("there are %d credits, and the tracer saw %q", n, tracer.sql)
	}
}

func TestAfterConnect(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	p.exec(t, "CREATE SCHEMA shop; CREATE TYPE shop.price AS (cents int, currency text)")
	o := longTimeout()
	o.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `SET search_path = shop; SET app.tenant = acme; SET TimeZone = 'Europe/Oslo';
			SET synchronous_commit = off; SET default_transaction_isolation = serializable`)
		if err != nil {
			return err
		}
		price, err := conn.LoadType(ctx, "price")
		if err == nil {
			conn.TypeMap().RegisterType(price)
		}
		return err
	}
	s := p.open(t, o, "pool_max_conns=2")
	p.exec(t, requireDurableSQL)
	const settings = `concat_ws(' ', current_schema, current_setting('app.tenant'), current_setting('TimeZone'),
		current_setting('transaction_isolation'))`
	for _, change := range []string{
		"",
		"SET LOCAL app.tenant = other",
		"SET app.tenant = other",
		"SET TimeZone = 'UTC'",
		"RESET ALL",
		"RESET app.tenant",
	} {
		wantError(t, perform(t.Context(), s, keyedOp(s), execFunc(change)), "")
		if got := evalInTx(t.Context(), t, s, settings); got != "shop acme Europe/Oslo serializable" {
			t.Errorf("after %q, the next function has %q", change, got)
		}
		mustAdmit(t, s, keyedOp(s))
	}
	var price struct {
		Cents    int
		Currency string
	}
	wantError(t, perform(t.Context(), s, keyedOp(s), func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, "SELECT (250, 'USD')::price").Scan(&price)
	}), "")
	if price.Cents != 250 {
		t.Errorf("the price is %+v", price)
	}

	for sql, want := range map[string]string{"SELECT 1/0": "AfterConnect failed", "BEGIN": "left a transaction open"} {
		_, err := p.tryOpen(t, Options{AfterConnect: func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, sql)
			return err
		}})
		wantError(t, err, driver.ErrMisconfigured, want)
	}
}
