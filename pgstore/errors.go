package pgstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}

// errStandby is the error of a connection to a standby. While the store is open, that is a failover.
var errStandby = errors.New("the server is a standby")

// errReadOnly is the error of a database that an operator has frozen.
var errReadOnly = errors.New("the database is read-only, by default_transaction_read_only")

// notPrimary reports whether a connection led to a server that mustn't be written.
func notPrimary(err error) bool { return errors.Is(err, errStandby) || errors.Is(err, errReadOnly) }

const (
	readOnlyCode    = "25006"
	readOnlySetting = "pg_catalog.current_setting('default_transaction_read_only')"
)

// errUnreplicated is the error of a commit that may be missing on the standby.
var errUnreplicated = errors.New("the wait for a standby was canceled")

// grantRights is what to do if the role may not use the tables.
const grantRights = "run the GRANT statements at the end of the SQL of pgstore.Migration (pawl migrate --print)"

// endRowSecurity is what to do if row security applies to the role. No policy helps: a hidden row would look like an
// unused grant.
const endRowSecurity = "let the owner run ALTER TABLE … DISABLE ROW LEVEL SECURITY for each of Pawl's tables"

// hint returns the end of a message about a name that has a stray character, and otherwise "".
func hint(what, name string) string {
	if stray := spelling.Stray(name); stray != "" {
		return "; " + what + " has " + stray
	}
	return ""
}

// classify turns an error of a statement into one of the store's. If it passes by itself, the class is
// lost, whether the statement took effect or not: the caller repeats the request either way. An error that
// would come again is an internal error [A7].
func classify(err error, lost driver.Class) error {
	var server *pgconn.PgError
	switch {
	case err == nil || err == errRefused || driver.ClassOf(err) != "":
		return err
	case errors.Is(err, errUnreplicated):
		return &driver.Error{Class: lost, Reason: "not_replicated", Text: "the wait for a standby was canceled, so a failover can lose the request; repeat it"}
	case errors.Is(err, errForgotten):
		return &driver.Error{Class: lost, Text: "the pooler's session has lost a prepared statement, and nothing was written; repeat the request", Cause: err}
	case errors.As(err, &server) && server.Code == "42501" && server.Routine == "check_enable_rls":
		return misconfigured("row-level security applies to the role: %s; "+endRowSecurity, server.Message)
	case errors.As(err, &server) && server.Code == "42501":
		return misconfigured("the role lacks a right: %s; "+grantRights, server.Message)
	case errors.As(err, &server) && (server.Code == "42P01" || server.Code == "3F000"):
		return misconfigured("the store's tables are gone: %s; restore a backup", server.Message)
	case errors.As(err, &server) && (server.Code == "26000" || server.Code == "42P05"):
		return misconfigured("a pooler gives each transaction another session; add default_query_exec_mode=cache_describe to the connection string")
	case errors.As(err, &server) && server.Code == "08P01" && !passes(server):
		return misconfigured("the pooler refuses Pawl's statements: %s; use the pool mode transaction or session", server.Message)
	case errors.As(err, &server) && server.SeverityUnlocalized == "ERROR" && !passes(server):
		return fmt.Errorf("PostgreSQL refused a statement of the store: %w", err)
	case server == nil && !isOutage(err):
		return fmt.Errorf("the driver refused a statement of the store: %w", err)
	}
	return &driver.Error{Class: lost, Text: "PostgreSQL didn't confirm the request (" + brief(err) + "); repeat it", Cause: err}
}

// noConnection is classify for the error of a pool. Nothing was sent.
func noConnection(err error, lost driver.Class) error {
	reason := rules.ReasonUnreachable
	if err == context.DeadlineExceeded || err == context.Canceled { // the pool wraps the errors of a new connection
		reason = rules.ReasonOverloaded
	}
	err = classify(err, lost)
	if e, ok := errors.AsType[*driver.Error](err); ok && e.Class == lost {
		return &driver.Error{Class: lost, Reason: reason, Text: e.Text, Cause: e.Cause}
	}
	return err
}

// overloaded is the error of a request that didn't get its turn, and so was never sent. cause can be nil.
func overloaded(lost driver.Class, cause error) error {
	return &driver.Error{
		Class: lost, Reason: rules.ReasonOverloaded, Cause: cause,
		Text: "the request didn't get its turn at PostgreSQL in time, and nothing was written; repeat it",
	}
}

// timedOut reports whether the server canceled a statement, as after statement_timeout. Its transaction wrote nothing.
func timedOut(err error) bool {
	server, ok := errors.AsType[*pgconn.PgError](err)
	return ok && server.Code == "57014"
}

// isOutage reports whether an error that isn't the server's is a matter of the network or of time.
func isOutage(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed) ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		notPrimary(err)
}

// passes reports whether the server's error has a cause that passes by itself.
func passes(e *pgconn.PgError) bool {
	switch e.Code {
	case "08P01": // PgBouncer gives this code to all its errors, and these never pass
		return !strings.Contains(e.Message, "unsupported") && !strings.Contains(e.Message, "not allowed")
	case readOnlyCode, "25P02", "25P03", "25P04", "55P03", "55006": // a failover, or a transaction that was ended
		return true
	case "0A000":
		return demoted(e) || e.Routine == "RevalidateCachedQuery" // after a change of the tables, the driver prepares it again
	}
	switch e.Code[:min(2, len(e.Code))] {
	case "08", "40", "53", "57", "58": // connections, conflicts, resources, operators, and the disk
		return true
	}
	return false
}

// demoted reports whether BEGIN READ WRITE met a standby. A connection to a pooler outlives the restart that makes
// its server one. The error's text is in the server's language, but its place in the server's source isn't.
func demoted(e *pgconn.PgError) bool { return e.Code == "0A000" && e.Routine == "call_bool_check_hook" }

// poolerRefusesLogin recognizes PgBouncer's errors by their text, which it never translates.
func poolerRefusesLogin(e *pgconn.PgError) bool {
	texts := []string{"authentication failed", "no authentication method", "login rejected", "no such user", "no such database", "SSL required"}
	return e.Code == "08P01" && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(e.Message, text) })
}

// brief names the cause of an error without any text of the server's, which can quote rows [S2].
func brief(err error) string {
	var server *pgconn.PgError
	switch {
	case errors.Is(err, errReadOnly), errors.As(err, &server) && server.Code == readOnlyCode:
		return errReadOnly.Error()
	case server != nil && demoted(server):
		return errStandby.Error()
	case server != nil && (strings.HasPrefix(server.Code, "28") || poolerRefusesLogin(server)):
		return "the login was refused, SQLSTATE " + server.Code
	case server != nil:
		return "SQLSTATE " + server.Code
	case errors.Is(err, errStandby):
		return errStandby.Error()
	case errors.Is(err, context.Canceled):
		return "the caller stopped waiting"
	case pgconn.Timeout(err), errors.Is(err, context.DeadlineExceeded):
		return "no response in time"
	}
	return "no connection"
}

// cannotConnect explains why the store can't be opened. What isn't a matter of the network or of the
// server's state must be changed first.
func cannotConnect(err error, to *pgx.ConnConfig) error {
	hints := hint("the host's name", to.Host) + hint("the user's name", to.User) + hint("the database's name", to.Database)
	var server *pgconn.PgError
	// Of several servers, all are standbys or down during a failover.
	several := slices.ContainsFunc(to.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != to.Host || f.Port != to.Port })
	switch {
	case errors.Is(err, errReadOnly) && !several:
		return misconfigured("%v; if it was moved, connect to the new one; otherwise, turn that setting off", errReadOnly)
	case errors.Is(err, errStandby) && !several:
		return misconfigured("the connection string leads to a standby; connect to the primary, or name all servers")
	case errors.As(err, &server) && poolerRefusesLogin(server):
		return misconfigured("the pooler refuses the login: %s; correct the connection string or the password, or the pooler's users and databases%s", server.Message, hints)
	case server != nil && !passes(server):
		return misconfigured("PostgreSQL refuses the connection: %s (SQLSTATE %s); correct the connection string, or the role's settings%s", server.Message, server.Code, hints)
	case notPrimary(err):
		return &driver.Error{Class: driver.ErrUnavailable, Text: fmt.Sprintf("cannot connect to PostgreSQL: no server is the primary, as during a failover; try again%s: %v", hints, err), Cause: err}
	case server != nil, isOutage(err):
		return &driver.Error{Class: driver.ErrUnavailable, Text: fmt.Sprintf("cannot connect to PostgreSQL: %v; check that the server is running%s", err, hints), Cause: err}
	}
	return misconfigured("cannot connect to PostgreSQL: %v; correct the connection string, for example sslmode%s", err, hints)
}
