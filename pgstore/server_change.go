package pgstore

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// This file detects that the connection string no longer leads to the server that Open examined.

// The changes that an open store can't adapt to, because Open builds its statements for one kind of server.
var (
	errNewPooler   = errors.New("the store's address now leads to a connection pooler")
	errOlderServer = errors.New("the store's address now leads to a version of PostgreSQL before 17")
)

const restartAdvice = "; restart this instance, so that it adapts"

// pooledKey is the key in a connection's CustomData that is true if the connection goes through a pooler.
const pooledKey = "pawl: pooled"

// mayBePooled reports whether other clients may share the connection's session.
func mayBePooled(conn *pgconn.PgConn) bool { return conn.CustomData()[pooledKey] != false }

// findServerChange returns errNewPooler or errOlderServer if that change caused err, and otherwise nil.
//
// A pooler keeps its clients connected while its server changes, so only a statement can reveal the older version.
func findServerChange(err error) error {
	server, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case ok && server.Code == undefinedObjectCode && strings.Contains(server.Message, "transaction_timeout"):
		return errOlderServer
	case errors.Is(err, errNewPooler):
		return errNewPooler
	}
	return nil
}

// logServerChange logs a change, unless it was the last one to be logged.
func (s *Store) logServerChange(ctx context.Context, change error) {
	if last := s.loggedChange.Swap(&change); last == nil || !errors.Is(*last, change) {
		s.options.Logger.ErrorContext(ctx, change.Error()+restartAdvice, "realm", s.identity.Realm)
	}
}

// watchForOlderServer makes the connections log errOlderServer.
func (s *Store) watchForOlderServer(c *pgx.ConnConfig) {
	if s.server.version < 170000 {
		return
	}
	next := c.OnPgError
	c.OnPgError = func(conn *pgconn.PgConn, e *pgconn.PgError) bool {
		if change := findServerChange(e); change != nil {
			s.logServerChange(context.Background(), change)
		}
		return next(conn, e)
	}
}
