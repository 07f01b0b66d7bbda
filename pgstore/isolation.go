package pgstore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
)

type isolationKey struct{}

// WithIsolation returns a context that makes ExecuteTx, the HTTP middleware's InTx, and [Store.InTx] run your
// function at the given isolation level. The default is the default_transaction_isolation of the role or the
// database, as in your own transactions.
//
// If PostgreSQL doesn't have the level, those calls return ErrInvalid. After a serialization failure or a
// deadlock, nothing is committed, and they return ErrNotConfirmed with the reason "serialization". You can then
// retry the request.
func WithIsolation(ctx context.Context, level sql.IsolationLevel) context.Context {
	return context.WithValue(ctx, isolationKey{}, level)
}

// isolationFromContext returns the level that WithIsolation set in ctx, or "" for the default.
func isolationFromContext(ctx context.Context) (pgx.TxIsoLevel, error) {
	level, _ := ctx.Value(isolationKey{}).(sql.IsolationLevel)
	switch level {
	case sql.LevelDefault:
		return "", nil
	case sql.LevelReadUncommitted, sql.LevelReadCommitted: // the same in PostgreSQL
		return pgx.ReadCommitted, nil
	case sql.LevelRepeatableRead, sql.LevelSnapshot:
		return pgx.RepeatableRead, nil
	case sql.LevelSerializable:
		return pgx.Serializable, nil
	}
	return "", driver.Errorf(driver.ErrInvalid,
		"PostgreSQL has no isolation level %v; use sql.LevelSerializable, for example", level)
}

// defaultIsolationKey is the key, in a connection's CustomData, of the default isolation level that the session
// had before Pawl set its own. It is absent behind a pooler, where Pawl doesn't change the session's default.
const defaultIsolationKey = "pawl: isolation"

// isConflict reports whether err is a serialization failure or a deadlock, after which PostgreSQL rolls back.
func isConflict(err error) bool {
	server, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (server.Code == "40001" || server.Code == "40P01")
}

const reasonConflict = "serialization"

func newConflictError(cause error) error {
	return &driver.Error{
		Class:  driver.ErrNotConfirmed,
		Reason: reasonConflict,
		Text: "the transaction conflicted with another one (" + summarizeError(cause) +
			"), and nothing was committed; retry the request",
		Cause: cause,
	}
}
