// Package libraries runs ExecuteTx with database/sql and the libraries on top of it. It is a module of its own, so that
// Pawl's users don't get these libraries.
package libraries

import (
	"context"
	"database/sql"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/tracelog"
	"gorm.io/gorm"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/test/libraries/ledger"
)

// This file has the code of docs/guides/same-transaction.md.

type Credit struct {
	Operation string `json:"-" db:"operation"`
	Cents     int64  `json:"cents" db:"cents"`
}

func (Credit) Kind() string { return "credit.create" }

func (w *fixture) withSQL(ctx context.Context, tx *sql.Tx, credit Credit) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO credits VALUES ($1, $2)", credit.Operation, credit.Cents)
	return err
}

func (w *fixture) withSQLC(ctx context.Context, tx *sql.Tx, credit Credit) error {
	return ledger.New(tx).AddCredit(ctx, ledger.AddCreditParams{Operation: credit.Operation, Cents: credit.Cents})
}

func (w *fixture) withGORM(ctx context.Context, tx *sql.Tx, credit Credit) error {
	gormDB := w.gorm
	db := gormDB.Session(&gorm.Session{Context: ctx, NewDB: true})
	db.Statement.ConnPool = tx
	return db.Create(&credit).Error
}

func (w *fixture) withBun(ctx context.Context, tx *sql.Tx, credit Credit) error {
	bunDB := w.bun
	_, err := bunDB.NewInsert().Conn(tx).Model(&credit).Exec(ctx)
	return err
}

func (w *fixture) withSQLX(ctx context.Context, tx *sql.Tx, credit Credit) error {
	sqlxDB := w.sqlx
	query, args, err := sqlxDB.BindNamed("INSERT INTO credits VALUES (:operation, :cents)", credit)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, query, args...)
	return err
}

func TestGuideCodeRuns(t *testing.T) {
	w := newFixture(t, false)
	w.exec("CREATE TYPE price AS (cents int, currency text)")
	traced := 0
	tracer := &tracelog.TraceLog{LogLevel: tracelog.LogLevelInfo, Logger: tracelog.LoggerFunc(
		func(_ context.Context, _ tracelog.LogLevel, _ string, data map[string]any) {
			if data["sql"] == "INSERT INTO credits VALUES ($1, $2)" {
				traced++
			}
		})}
	ctx, dsn, request := t.Context(), w.dsn, keyRequest("ticket-42")

	store, err := pgstore.Open(ctx, dsn, &pgstore.Options{
		Tracer: tracer,
		AfterConnect: func(ctx context.Context, conn *pgx.Conn) error {
			types, err := conn.LoadTypes(ctx, []string{"price"})
			conn.TypeMap().RegisterTypes(types)
			return err
		},
	})
	must.Succeed(w, err)
	defer store.Close()
	gate, err := pawl.New(ctx, store, nil)
	must.Succeed(w, err)
	defer gate.Close()

	ctx = pgstore.WithIsolation(ctx, sql.LevelSerializable)
	op, err := pawl.ExecuteTx(ctx, gate, request, func(
		ctx context.Context, tx *sql.Tx, c pawl.Call[Credit],
	) (any, error) {
		_, err := tx.ExecContext(ctx, "INSERT INTO credits VALUES ($1, $2)", c.OperationID, c.Intent.Cents)
		return nil, err
	})
	must.Succeed(w, err)
	w.wantCommitted(1)
	if op.Status != pawl.StatusSucceeded || traced == 0 {
		t.Errorf("the status is %s, and the tracer saw the statement %d times", op.Status, traced)
	}
}
