package bench

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "modernc.org/sqlite"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// What a careful developer writes by hand: one statement records that the action may run, and one that it
// happened. Grants, leases, and recovery would come on top.
const (
	createOperations = `CREATE TABLE operations (key text PRIMARY KEY, caller text NOT NULL, kind text NOT NULL, details text NOT NULL,
		status text NOT NULL, result text, created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP, settled_at timestamp)`
	insertOperation = `INSERT INTO operations (key, caller, kind, details, status) ` +
		`VALUES ($1, $2, $3, $4, 'started') ON CONFLICT DO NOTHING`
	settleOperation = `UPDATE operations SET status = 'succeeded', result = $2, settled_at = CURRENT_TIMESTAMP ` +
		`WHERE key = $1 AND status = 'started'`
	readOperation = `SELECT status, result FROM operations WHERE key = $1`
)

// callProvider simulates the provider call for every subject other than Pawl. It responds immediately.
func callProvider() string { return "cr_1" }

func keyOf(n int) string { return "order-" + strconv.Itoa(n) }

func details() string {
	text, _ := json.Marshal(bench.NewCredit()) // it has only text
	return string(text)
}

// connect returns a pool of connections, and runs statements first.
func connect(tb testing.TB, dsn string, statements ...string) *pgxpool.Pool {
	tb.Helper()
	db, err := pgxpool.New(tb.Context(), dsn)
	must.Succeed(tb, err)
	tb.Cleanup(db.Close)
	for _, sql := range statements {
		_, err := db.Exec(tb.Context(), sql)
		must.Succeed(tb, err)
	}
	return db
}

func twoStatements(tb testing.TB, dsn string) *bench.Workload {
	db := connect(tb, dsn, createOperations)
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		key := keyOf(n)
		tag, err := db.Exec(ctx, insertOperation, key, "alice", "credit.create", details())
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			var status, result string
			return db.QueryRow(ctx, readOperation, key).Scan(&status, &result)
		}
		_, err = db.Exec(ctx, settleOperation, key, callProvider())
		return err
	}}
}

// The action of a transaction.
const (
	createCredits = `CREATE TABLE credits (operation uuid PRIMARY KEY, account text NOT NULL, amount numeric NOT NULL)`
	insertCredit  = `INSERT INTO credits VALUES ($1, $2, $3)`
)

// oneTransaction begins, inserts the key, inserts the credit, stores the result for a retry, and commits.
func oneTransaction(tb testing.TB, dsn string) *bench.Workload {
	db := connect(tb, dsn, createOperations, createCredits)
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			tag, err := tx.Exec(ctx, insertOperation, keyOf(n), "alice", "credit.create", details())
			if credit := bench.NewCredit(); err == nil && tag.RowsAffected() == 1 {
				_, err = tx.Exec(ctx, insertCredit, uuid.NewString(), credit.Account, credit.Amount)
			}
			if err == nil && tag.RowsAffected() == 1 {
				_, err = tx.Exec(ctx, settleOperation, keyOf(n), `"done"`)
			}
			return err
		})
	}}
}

// threeTransactions is the pattern of many articles: one records the key, one marks the call, and one the
// response. Between BEGIN and COMMIT, the application can write rows of its own.
func threeTransactions(tb testing.TB, dsn string) *bench.Workload {
	db := connect(tb, dsn, createOperations)
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		key := keyOf(n)
		if _, err := db.Exec(ctx, insertOperation, key, "alice", "credit.create", details()); err != nil {
			return err
		}
		err := pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx,
				`UPDATE operations SET status = 'calling' WHERE key = $1 AND status = 'started'`, key)
			return err
		})
		if err != nil {
			return err
		}
		result := callProvider()
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx,
				`UPDATE operations SET status = 'succeeded', result = $2, settled_at = CURRENT_TIMESTAMP `+
					`WHERE key = $1 AND status = 'calling'`, key, result)
			return err
		})
	}}
}

// queue batches the writes that arrive while a statement runs into the next statement.
type queue struct {
	db      *pgxpool.Pool
	sql     string // with arrays of keys and of values; it returns the keys that it wrote
	waiting chan batchItem
}

type batchItem struct {
	key, value string
	written    chan error // pgx.ErrNoRows if another request wrote it before
}

func newQueue(tb testing.TB, db *pgxpool.Pool, sql string) *queue {
	q := &queue{db, sql, make(chan batchItem, 256)}
	var running sync.WaitGroup
	running.Go(func() {
		for m := range q.waiting {
			all := []batchItem{m}
			for len(all) < cap(q.waiting) && len(q.waiting) > 0 {
				all = append(all, <-q.waiting)
			}
			q.send(context.WithoutCancel(tb.Context()), all)
		}
	})
	tb.Cleanup(func() { close(q.waiting); running.Wait() })
	return q
}

func (q *queue) send(ctx context.Context, all []batchItem) {
	// Sort, so that all processes lock rows in the same order.
	slices.SortFunc(all, func(a, b batchItem) int { return cmp.Compare(a.key, b.key) })
	keys, values := make([]string, len(all)), make([]string, len(all))
	for i, m := range all {
		keys[i], values[i] = m.key, m.value
	}
	rows, _ := q.db.Query(ctx, q.sql, keys, values) // CollectRows returns the error
	written, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, m := range all {
		failure := err
		if i := slices.Index(written, m.key); i >= 0 {
			written = slices.Delete(written, i, i+1) // only one of several members with this key
		} else if err == nil {
			failure = pgx.ErrNoRows
		}
		m.written <- failure
	}
}

func (q *queue) do(key, value string) error {
	m := batchItem{key, value, make(chan error, 1)}
	q.waiting <- m
	return <-m.written
}

func twoBatchedStatements(tb testing.TB, dsn string) *bench.Workload {
	// PostgreSQL would keep the plan that it made for the empty table, and read all rows for each batch.
	dsn = pgtest.EditDSN(dsn, "", "options=-c enable_seqscan=off -c enable_hashjoin=off -c enable_mergejoin=off")
	db := connect(tb, dsn, createOperations)
	insert := newQueue(tb, db, `INSERT INTO operations (key, caller, kind, details, status)
		SELECT key, 'alice', 'credit.create', details, 'started' FROM unnest($1::text[], $2::text[]) AS new (key, details) ON CONFLICT DO NOTHING RETURNING key`)
	settle := newQueue(tb, db, `UPDATE operations AS o SET status = 'succeeded', result = new.result, settled_at = CURRENT_TIMESTAMP
		FROM unnest($1::text[], $2::text[]) AS new (key, result) WHERE o.key = new.key AND o.status = 'started' RETURNING o.key`)
	return &bench.Workload{Do: func(_ context.Context, n int) error {
		if err := insert.do(keyOf(n), details()); err != nil {
			return err
		}
		return settle.do(keyOf(n), callProvider())
	}}
}

func twoStatementsOnSQLite(tb testing.TB) *bench.Workload {
	db, err := sql.Open("sqlite",
		filepath.Join(diskTempDir(tb), "byhand.db")+"?_pragma=journal_mode(WAL)&_pragma=synchronous(FULL)")
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1) // SQLite has one writer, and the others would get errors
	_, err = db.ExecContext(tb.Context(), createOperations)
	must.Succeed(tb, err)
	insert, err := db.PrepareContext(tb.Context(), insertOperation)
	must.Succeed(tb, err)
	settle, err := db.PrepareContext(tb.Context(), settleOperation)
	must.Succeed(tb, err)
	return &bench.Workload{Name: "Two statements by hand", Do: func(ctx context.Context, n int) error {
		_, err := insert.ExecContext(ctx, keyOf(n), "alice", "credit.create", details())
		if err == nil {
			_, err = settle.ExecContext(ctx, keyOf(n), callProvider())
		}
		return err
	}}
}
