package pgstore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

func addTakeover(o driver.Operation, _ time.Time) (driver.Change, error) {
	o.Takeovers++
	return driver.Change{Write: true, Next: o}, nil
}

// admitIn returns a function for InTx that admits an operation, and then changes it.
func admitIn(n driver.NewOperation) func(context.Context, pgx.Tx, driver.Writer) error {
	return func(ctx context.Context, _ pgx.Tx, in driver.Writer) error {
		if _, ok, err := in.Admit(ctx, n); !ok || err != nil {
			return errors.Join(errors.New("not admitted"), err)
		}
		return in.Change(ctx, n.ID, addTakeover)
	}
}

// TestInTxCommitsAllOrNothing: the caller's own write and the operation are one commit, or nothing.
func TestInTxCommitsAllOrNothing(t *testing.T) {
	eachVersion(t, func(t *testing.T, _ int, dsn string) {
		p := newFixture(t, dsn)
		s := p.open(t, Options{}, "pool_max_conns=2", "options=-c search_path="+p.schema+" -c TimeZone=Asia/Tokyo")
		p.exec(t, "CREATE TABLE @@.credits (id serial, zone text)")
		errCallback := errors.New("mine")
		for _, fail := range []error{nil, errCallback, nil} {
			n, rows := grantedOp(t, s), p.count(t, "SELECT count(*) FROM @@.credits")
			err := s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, in driver.Writer) error {
				if err := admitIn(n)(ctx, tx, in); err != nil {
					return err
				}
				// Unqualified, and with the caller's own settings.
				if _, err := tx.Exec(ctx, "INSERT INTO credits (zone) VALUES (current_setting('TimeZone') "+
					"|| current_setting('enable_seqscan') "+
					"|| current_setting('max_parallel_workers_per_gather'))"); err != nil {
					return err
				}
				if k, err := in.Find(ctx, n.ID); err != nil || k.Operation == nil || k.Operation.Takeovers != 1 {
					t.Errorf("inside, there is %+v, error = %v", k.Operation, err)
				}
				return fail
			})
			if !errors.Is(err, fail) || (err == nil) != (fail == nil) {
				t.Errorf("InTx returned %v, want %v", err, fail)
			}
			wrote := p.count(t, "SELECT count(*) FROM @@.credits WHERE zone = 'Asia/Tokyoon2'") - rows
			if _, ok, err := s.Admit(t.Context(), n); err != nil || ok != (fail != nil) ||
				wrote != map[bool]int{true: 1}[fail == nil] {
				t.Errorf("after %v: %d rows written, admitted again = %v, error = %v", fail, wrote, ok, err)
			}
		}
		if n := s.pool.Stat().NewConnsCount(); n != 1 {
			t.Errorf("%d connections were made, want 1", n)
		}
	})
}

// TestInTxSettings: what the caller's statements set, for the transaction or the session, breaks neither this
// commit nor later operations [A11].
func TestInTxSettings(t *testing.T) {
	s := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).open(t, Options{},
		"pool_max_conns=2")
	for _, sql := range []string{
		"SET LOCAL synchronous_commit = off", "SET synchronous_commit = off", "SET search_path = public",
		"SET client_encoding = LATIN1",
		"SET default_transaction_isolation = serializable", "SET statement_timeout = 0",
		"SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY",
	} {
		n := keyedOp(s)
		err := s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, in driver.Writer) error {
			if _, err := tx.Exec(ctx, sql); err != nil {
				return err
			}
			return admitIn(n)(ctx, tx, in)
		})
		if err != nil {
			t.Errorf("%s: %v", sql, err)
		}
		mustAdmit(t, s, keyedOp(s))
	}
	if _, err := s.pool.Exec(t.Context(), "SET synchronous_commit = off"); err != nil { // behind the store's back
		t.Fatal(err)
	}
	wantRejected(t, s, keyedOp(s), driver.ErrMisconfigured, `synchronous_commit is "off"`)
	mustAdmit(t, s, keyedOp(s)) // on a new connection
}

// TestEndedTransactionCommitsNothing: a transaction that was ended, that failed, or that takes too long commits
// nothing, and doesn't count as confirmed.
func TestEndedTransactionCommitsNothing(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{Timings: timings.Timings{AdmissionBound: 500 * time.Millisecond}}, "pool_max_conns=2")
	for what, breakTx := range map[string]func(context.Context, pgx.Tx) error{
		"rolled back": func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) },
		"ended, with another role": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Conn().Exec(ctx, "ROLLBACK; SET ROLE pg_monitor")
			return err
		},
		"a statement fails": func(ctx context.Context, tx pgx.Tx) error {
			_, _ = tx.Exec(ctx, "SELECT 1/0")
			return nil
		},
		"too long": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "SELECT pg_sleep(60)")
			return err
		},
		"idle too long": func(ctx context.Context, _ pgx.Tx) error { <-ctx.Done(); return nil },
	} {
		n := keyedOp(s)
		err := s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, in driver.Writer) error {
			if err := admitIn(n)(ctx, tx, in); err != nil {
				return err
			}
			return breakTx(ctx, tx)
		})
		if what == "too long" { // the server's limit comes first, and the caller gets its own statement's error
			if err == nil {
				t.Error("a transaction that took too long was committed")
			}
		} else {
			wantError(t, err, driver.ErrNotConfirmed)
		}
		if _, ok, err := s.Admit(t.Context(), n); !ok || err != nil {
			t.Errorf("%s: admitted after it = %v, error = %v", what, ok, err)
		}
	}
	func() {
		defer func() { _ = recover() }()
		_ = s.InTx(t.Context(), func(context.Context, pgx.Tx, driver.Writer) error { panic("mine") })
	}()
	wantError(t, s.InTx(t.Context(), admitIn(keyedOp(s))), "") // the only connection for transactions is free again
}
