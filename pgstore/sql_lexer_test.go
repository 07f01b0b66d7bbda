package pgstore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// allowsNonstandardStrings reports whether a major version can turn off standard_conforming_strings.
func allowsNonstandardStrings(major int) bool { return major < 19 }

// TestEndsTransaction lets the server say which generated texts end a transaction.
func TestEndsTransaction(t *testing.T) {
	const function = "CREATE OR REPLACE PROCEDURE p() BEGIN ATOMIC "
	statements := []string{
		"", "COMMIT", "end", "Abort", "ROLLBACK", "ROLLBACK WORK AND CHAIN", "ROLLBACK TO s",
		"rollback transaction/**/to savepoint s",
		"PREPARE TRANSACTION 'x'; ROLLBACK", "PREPARE transaction AS SELECT; DEALLOCATE transaction",
		"SELECT CASE WHEN true THEN 1 END",
		function + "END", function + "SELECT CASE WHEN true THEN 1 END; END", "DO $$BEGIN NULL; END$$",
		"SELECT 1 AS a$$", "SELECT 1 AS é1$a$",
		`SELECT ';end'`, `SELECT '\'`, `SELECT '\';end'`, `SELECT e'''\';end'`, `SELECT E'\\'`, `SELECT name'\'`,
		"SELECT E'' --'\n'\\';end'",
		`SELECT 1 AS "';end"""`, "SELECT $é1$ $$;end' $é1$", "SELECT '--', '/*'",
		"SELECT begin atomic FROM (SELECT 1 AS begin) AS b",
	}
	spaces := []string{"", "\n\t", "--';end\n", "--\r", "/*/*'*/;end--*/"}
	eachVersion(t, func(t *testing.T, major int, dsn string) {
		p, random, seen := newFixture(t, dsn), rand.New(rand.NewPCG(1, 2)), map[bool]int{}
		pick := func(from []string) string { return from[random.IntN(len(from))] }
		for i := range 1000 {
			sql := pick(spaces) + pick(statements) + pick(spaces) + ";" + pick(spaces) + pick(statements)
			escapes := i%2 == 0 && allowsNonstandardStrings(major)
			p.exec(t, fmt.Sprintf(
				"BEGIN; SET LOCAL standard_conforming_strings = %v; SET LOCAL work_mem = 77; SAVEPOINT s", !escapes))
			_, _ = p.adminConn.Exec(t.Context(), sql)
			if p.adminConn.PgConn().TxStatus() != 'E' {
				ended := p.count(t, "SELECT count(*) WHERE current_setting('work_mem') = '77kB'") == 0
				if seen[ended]++; endsTransaction(sql, escapes) != ended {
					t.Errorf("%q with escapes = %v: the server says %v", sql, escapes, ended)
				}
			}
			p.exec(t, "ROLLBACK")
		}
		if seen[true] < 200 || seen[false] < 200 {
			t.Errorf("too few texts were valid: %v", seen)
		}
	})
}

// TestFunctionEndsTransaction: however a function tries to end the transaction, it commits nothing, and changes
// no session [A2, A3].
func TestFunctionEndsTransaction(t *testing.T) {
	const write = "INSERT INTO public.credits DEFAULT VALUES"
	ends := map[string]txFunc{
		"without the cursor": execFunc("CLOSE ALL; COMMIT"),
		"rollback":           execFunc("rollback"),
		"chain":              execFunc("ROLLBACK AND CHAIN"),
		"in one text":        execFunc("ABORT; BEGIN; SET app.tenant = acme; " + write + "; END"),
		"PgConn commits":     unguardedExec("COMMIT; " + write),
		"PgConn rolls back":  unguardedExec("ROLLBACK"),
		"in a batch": func(ctx context.Context, tx pgx.Tx) error {
			b := &pgx.Batch{}
			b.Queue("rollback")
			b.Queue(write)
			return tx.SendBatch(ctx, b).Close()
		},
		"prepared": func(ctx context.Context, tx pgx.Tx) error {
			_, _ = tx.Prepare(ctx, "mine", "COMMIT")
			return errors.Join(execFunc("CLOSE ALL")(ctx, tx), execFunc("mine")(ctx, tx))
		},
		"before a copy": func(ctx context.Context, tx pgx.Tx) error {
			copyRow := func() error {
				_, err := tx.CopyFrom(ctx, pgx.Identifier{"public", "credits"}, []string{"n"},
					pgx.CopyFromRows([][]any{{1}}))
				return err
			}
			return errors.Join(copyRow(), execFunc("rollback")(ctx, tx), copyRow())
		},
	}
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, Options{}, "pool_max_conns=2")
		p.exec(t, "CREATE TABLE credits (n int)")
		execute, before := executeTx(t, s), sessionState(t, s)
		for name, end := range ends {
			t.Run(name, func(t *testing.T) {
				p.exec(t, "DELETE FROM credits; DELETE FROM @@.operations")
				err := execute(func(ctx context.Context, tx pgx.Tx) error {
					return errors.Join(execFunc(write)(ctx, tx), end(ctx, tx), execFunc(write)(ctx, tx),
						execFunc("COMMIT")(ctx, tx))
				})
				wantError(t, err, driver.ErrNotConfirmed, "the function ended")
				n := p.count(t, "SELECT (SELECT count(*) FROM credits) + count(*) FROM @@.operations")
				if after := sessionState(t, s); n != 0 || after != before {
					t.Errorf("%d rows were committed; the session is %q, want %q", n, after, before)
				}
			})
		}
	}, "default_pool_size = 1")
}

// TestHarmlessRollbacks: a function can use savepoints, and can roll back before it returns its own error.
func TestHarmlessRollbacks(t *testing.T) {
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, _, via *fixture) {
		execute, errCallback := executeTx(t, via.open(t, Options{})), errors.New("mine")
		wantError(t, execute(func(ctx context.Context, tx pgx.Tx) error {
			_ = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return execFunc("SELECT 1/0")(ctx, tx) })
			return pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return execFunc("SELECT '; COMMIT'")(ctx, tx) })
		}), "")
		for _, end := range []txFunc{
			execFunc("ROLLBACK;"),
			func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) },
		} {
			if err := execute(func(ctx context.Context, tx pgx.Tx) error {
				wantError(t, end(ctx, tx), "")
				return errCallback
			}); !errors.Is(err, errCallback) {
				t.Errorf("the error is %v, want the function's", err)
			}
		}
	})
}
