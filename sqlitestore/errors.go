package sqlitestore

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// outage is why the store can't confirm anything now, as callers may read it.
type outage string

// Error implements error.
func (o outage) Error() string { return string(o) }

const (
	errMoved  outage = "the file, or the -wal or -shm file beside it, was moved, deleted, or replaced while the store was open; stop all processes that use it, and start them again"
	errNoLog  outage = "another process has the file open, but its -wal and -shm files aren't beside it: they were deleted, or that process uses another path; stop that process, which saves what they have, and use one path"
	errLocked outage = "another process held the write lock"
	errUnsafe outage = "unsafe connection"
	errEnded  outage = "nothing was written, because the transaction ended before its function did; return each error of a statement, and run no COMMIT or ROLLBACK"
)

// errUncertain is the error of a commit that can have happened.
var errUncertain = errors.New("the commit was not acknowledged")

// unbegun is the error of a call whose transaction never began, so that nothing was written.
type unbegun struct{ error }

// Unwrap returns why the transaction didn't begin.
func (u unbegun) Unwrap() error { return u.error }

// reasonOf returns the exact reason of an outage, if it is certain that nothing was written.
func reasonOf(err error) string {
	switch {
	case !errors.As(err, new(unbegun)):
		return ""
	case isBusy(err), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return rules.ReasonOverloaded
	}
	return rules.ReasonUnreachable
}

// code returns the primary result code of an engine's error, and 0 for any other error.
func code(err error) int {
	if e, ok := errors.AsType[*sqlite.Error](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

// isBusy reports whether another connection held the lock. Nothing was written.
func isBusy(err error) bool {
	c := code(err)
	return c == sqlite3.SQLITE_BUSY || c == sqlite3.SQLITE_PROTOCOL
}

// isOutage reports whether the store couldn't be reached or didn't answer, so that the same call can
// succeed later. Anything else, such as a violated constraint, is an internal error [A7].
func isOutage(err error) bool {
	switch code(err) {
	case sqlite3.SQLITE_BUSY, sqlite3.SQLITE_PROTOCOL, sqlite3.SQLITE_LOCKED, sqlite3.SQLITE_NOMEM, sqlite3.SQLITE_READONLY,
		sqlite3.SQLITE_INTERRUPT, sqlite3.SQLITE_IOERR, sqlite3.SQLITE_FULL, sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_PERM:
		return true
	}
	for _, known := range []error{errUncertain, context.Canceled, context.DeadlineExceeded, sql.ErrTxDone, sql.ErrConnDone, sqldriver.ErrBadConn} {
		if errors.Is(err, known) {
			return true
		}
	}
	return errors.As(err, new(outage))
}

// answer gives an outage the class of the call that met it.
func answer(err error, class driver.Class) error {
	switch {
	case err == nil || driver.ClassOf(err) != "":
		return err
	case isOutage(err):
		return &driver.Error{
			Class: class, Reason: reasonOf(err), Cause: err,
			Text: "the SQLite store didn't confirm the call: " + explain(err) + "; repeat the same call",
		}
	}
	return fmt.Errorf("sqlitestore: %w", err)
}

// explain returns what callers may read of an outage.
func explain(err error) string {
	var known outage
	switch {
	case errors.As(err, &known):
		return known.Error()
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return "the caller stopped waiting, or the time limit passed"
	}
	switch code(err) {
	case sqlite3.SQLITE_BUSY:
		return errLocked.Error()
	case sqlite3.SQLITE_FULL:
		return "the disk is full"
	case sqlite3.SQLITE_READONLY, sqlite3.SQLITE_PERM:
		return "the file can't be written"
	case sqlite3.SQLITE_CANTOPEN:
		return "the file can't be opened"
	case sqlite3.SQLITE_NOTADB:
		return "it isn't an SQLite file"
	case sqlite3.SQLITE_CORRUPT:
		return "it is damaged"
	}
	return fmt.Sprintf("SQLite result code %d", code(err))
}

// misconfigured gives its class to what prevented a store from opening, unless the same call can succeed
// later.
func misconfigured(err error) error {
	switch code(err) {
	case sqlite3.SQLITE_READONLY, sqlite3.SQLITE_PERM, sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_CORRUPT:
		return &driver.Error{
			Class: driver.ErrMisconfigured, Cause: err,
			Text: "the file can't be used as a store: " + explain(err) + "; check its path, its folder, and the rights of this user",
		}
	}
	if errors.Is(err, errUnsafe) || errors.Is(err, errNoLog) || errors.Is(err, errNoIdentity) {
		return driver.Errorf(driver.ErrMisconfigured, "%w", err)
	}
	return answer(err, driver.ErrUnavailable)
}
