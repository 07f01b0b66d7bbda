package libraries

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"gorm.io/gorm"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func (w *fixture) libraries() map[string]write {
	return map[string]write{
		"database/sql": w.withSQL, "sqlc": w.withSQLC, "GORM": w.withGORM, "bun": w.withBun, "sqlx": w.withSQLX,
	}
}

var errCallback = errors.New("mine")

func fails(context.Context, *sql.Tx, Credit) error { return errCallback }

func panics(context.Context, *sql.Tx, Credit) error { panic(errCallback) }

func execSQL(query string) write {
	return func(ctx context.Context, tx *sql.Tx, _ Credit) error {
		_, err := tx.ExecContext(ctx, query)
		return err
	}
}

func (w *fixture) losesConnection(ctx context.Context, tx *sql.Tx, _ Credit) error {
	var pid int
	if err := tx.QueryRowContext(ctx, "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		return err
	}
	w.exec("SELECT pg_terminate_backend($1, 10000)", pid)
	return nil
}

func (w *fixture) wantErr(what string, err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Errorf("%s: the error is %v, want %v", what, err, want)
	}
}

func catchPanic(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = p.(error)
		}
	}()
	return do()
}

// However the function exits, its write and the operation commit together or not at all, and the key stays usable.
func TestWriteAndOperationCommitAtomically(t *testing.T) {
	directAndPooled(t, func(w *fixture) {
		done := 0
		for name, add := range w.libraries() {
			w.wantErr(name+", an error", w.execute(0, name, add, fails), errCallback)
			w.wantErr(name+", a panic", catchPanic(func() error { return w.execute(0, name, add, panics) }),
				errCallback)
			w.wantErr(name+", a lost connection", w.execute(0, name, add, w.losesConnection), pawl.ErrNotConfirmed)
			if w.execute(0, name, w.losesConnection, add) == nil {
				w.Errorf("%s: a write after a lost connection succeeded", name)
			}
			w.wantCommitted(done)
			for gate := range w.gates {
				w.wantErr(name, w.execute(gate, name, add), nil)
			}
			done++
			w.wantCommitted(done)
		}
	})
}

func TestConcurrentDuplicatesCommitOnce(t *testing.T) {
	for _, level := range []string{"DEFAULT", "serializable"} {
		t.Run(level, func(t *testing.T) {
			directAndPooled(t, func(w *fixture) {
				for name, add := range w.libraries() {
					var all sync.WaitGroup
					for i := range 50 {
						all.Go(func() { w.wantErr(name, w.execute(i%2, name, add), nil) })
					}
					all.Wait()
				}
				w.wantCommitted(len(w.libraries()))
			}, "default_transaction_isolation = "+level)
		})
	}
}

// TestOnlyPawlCommits checks that a function can't commit the *sql.Tx that Pawl lends it.
func TestOnlyPawlCommits(t *testing.T) {
	directAndPooled(t, func(w *fixture) {
		ignoreErr := func(do write) write {
			return func(ctx context.Context, tx *sql.Tx, c Credit) error {
				_ = do(ctx, tx, c)
				return nil
			}
		}
		for name, end := range map[string]write{
			"Commit":           func(_ context.Context, tx *sql.Tx, _ Credit) error { return tx.Commit() },
			"Rollback":         func(_ context.Context, tx *sql.Tx, _ Credit) error { return tx.Rollback() },
			"COMMIT":           execSQL("CLOSE ALL; COMMIT"),
			"ROLLBACK":         execSQL("ROLLBACK"),
			"a write after it": execSQL("ROLLBACK; INSERT INTO credits VALUES ('', 1)"),
			"an ignored error": execSQL("SELECT 1/0"),
			"a prepared COMMIT": func(ctx context.Context, tx *sql.Tx, _ Credit) error {
				_, err := tx.PrepareContext(ctx, "COMMIT")
				return err
			},
		} {
			w.wantErr(name, w.execute(0, "k", w.withSQL, ignoreErr(end), ignoreErr(w.withSQL)), pawl.ErrNotConfirmed)
			w.wantCommitted(0)
		}

		var kept *sql.Tx
		leakTxAndRows := func(ctx context.Context, tx *sql.Tx, _ Credit) error {
			kept = tx
			_, err := tx.QueryContext(ctx, "SELECT generate_series(1, 100000)")
			return err
		}
		w.wantErr("open rows", w.execute(0, "k", w.withSQL,
			execSQL("SET synchronous_commit = off; SET ROLE pg_monitor"), leakTxAndRows), nil)
		w.wantErr("a later use", w.withSQL(w.Context(), kept, Credit{}), sql.ErrTxDone)
		w.wantErr("the next user", w.execute(0, "next", w.withSQL), nil)
		w.wantCommitted(2)
	})
}

// TestNestedTransactionOfGORM: repositories that begin their own transaction get a savepoint.
func TestNestedTransactionOfGORM(t *testing.T) {
	directAndPooled(t, func(w *fixture) {
		must.Succeed(w, w.execute(0, "k", func(ctx context.Context, tx *sql.Tx, credit Credit) error {
			db := w.gorm.Session(&gorm.Session{Context: ctx, NewDB: true})
			db.Statement.ConnPool = tx
			err := db.Transaction(func(db *gorm.DB) error { return errors.Join(db.Create(&credit).Error, errCallback) })
			w.wantErr("the inner transaction", err, errCallback)
			return db.Transaction(func(db *gorm.DB) error { return db.Create(&credit).Error })
		}))
		must.Succeed(w, w.gorm.Find(new([]Credit)).Error) // the program's own handle still uses its pool
		w.wantCommitted(1)
	})
}

func TestMiddlewareCommitsOnceWithEachLibrary(t *testing.T) {
	directAndPooled(t, func(w *fixture) {
		alice := func(*http.Request) pawl.Caller { return pawl.Caller{Principal: "alice"} }
		for name, add := range w.libraries() {
			statuses := []int{http.StatusConflict, http.StatusCreated}
			handler := idempotency.InTx[*sql.Tx](w.gates[0], alice, nil)(http.HandlerFunc(func(
				out http.ResponseWriter, r *http.Request,
			) {
				ctx := r.Context()
				w.wantErr(name, add(ctx, idempotency.Tx[*sql.Tx](ctx), Credit{Operation: idempotency.OperationID(ctx)}),
					nil)
				out.WriteHeader(statuses[0])
				statuses = statuses[1:]
			}))
			for _, want := range []int{http.StatusConflict, http.StatusCreated, http.StatusCreated} {
				out, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/credits", nil)
				r.Header.Set("Idempotency-Key", fmt.Sprintf("%q", name))
				handler.ServeHTTP(out, r)
				if out.Code != want {
					w.Errorf("%s: the status is %d, want %d", name, out.Code, want)
				}
			}
		}
		w.wantCommitted(len(w.libraries()))
	})
}
