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
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}

// errStandby is the error of a connection to a standby. While the store is open, it indicates a failover.
var errStandby = errors.New("the server is a standby")

// errReadOnly is the error of a connection to a database that an operator has made read-only.
var errReadOnly = errors.New("the database is read-only, by default_transaction_read_only")

// isNotPrimary reports whether a connection reached a server that Pawl must not write to.
func isNotPrimary(err error) bool { return errors.Is(err, errStandby) || errors.Is(err, errReadOnly) }

const (
	diskFullCode        = "53100"
	readOnlyCode        = "25006"
	undefinedObjectCode = "42704"
	queryCanceledCode   = "57014"
	lockTimeoutCode     = "55P03"
)

// errUnreplicated is the error of a commit that succeeded on the primary, but may not have reached a standby.
var errUnreplicated = errors.New("the wait for a standby was canceled")

// grantAdvice ends the errors about missing privileges on the tables.
const grantAdvice = "run the GRANT statements at the end of the migration's SQL (pawl migrate --print)"

// keylessAdvice ends the errors about missing primary keys, which a restore creates last.
const keylessAdvice = "if a restore was interrupted, restore the backup again"

// rowSecurityAdvice ends the errors about row-level security. Pawl accepts no policy, because a hidden row
// would look like an unused grant.
const rowSecurityAdvice = "as the tables' owner, run ALTER TABLE … DISABLE ROW LEVEL SECURITY for each of Pawl's tables"

// strayCharHint returns a suffix for an error message if name has a stray character, such as an invisible one.
// Otherwise, it returns "". what is the phrase that refers to the name.
func strayCharHint(what, name string) string {
	if stray := lookalike.StrayChar(name); stray != "" {
		return "; " + what + " has " + stray
	}
	return ""
}

// classifyError converts the error of a statement into one of the store's errors.
//
// A transient failure gets outageClass whether or not the statement took effect, because the caller retries
// either way. A failure that an operator must fix is ErrMisconfigured. Any other failure that a retry would hit
// again is an internal error, which has no class [A7].
func classifyError(err error, outageClass driver.Class) error {
	var server *pgconn.PgError
	switch {
	case err == nil || err == errBatchRejected || driver.ClassOf(err) != "":
		return err
	case errors.Is(err, errUnreplicated):
		return &driver.Error{
			Class:  outageClass,
			Reason: "not_replicated",
			Text:   "the wait for a standby was canceled, so a failover can lose the request; retry it",
		}
	case isStopped(err):
		return rules.StoreStopped(outageClass)
	case findServerChange(err) != nil:
		text := findServerChange(err).Error() + restartAdvice
		return &driver.Error{Class: outageClass, Reason: rules.ReasonNeedsRestart, Text: text, Cause: err}
	case errors.Is(err, errStatementLost):
		return &driver.Error{
			Class: outageClass,
			Text:  "the pooler's session has lost a prepared statement, and nothing was written; retry the request",
			Cause: err,
		}
	case errors.As(err, &server) && server.Code == "42501" && server.Routine == "check_enable_rls":
		return misconfigured("row-level security applies to the role: %s; "+rowSecurityAdvice, server.Message)
	case errors.As(err, &server) && server.Code == "42501":
		return misconfigured("the role lacks a privilege: %s; "+grantAdvice, server.Message)
	case errors.As(err, &server) && (server.Code == "42P01" || server.Code == "3F000"):
		return misconfigured("the store's tables are gone: %s; restore a backup", server.Message)
	case errors.As(err, &server) && (server.Code == "26000" || server.Code == "42P05"):
		return misconfigured("a connection pooler runs each transaction in a different session; " +
			"add default_query_exec_mode=cache_describe to the connection string")
	case errors.As(err, &server) && server.Code == "08P01" && !isTransient(server):
		return misconfigured("the pooler rejected Pawl's statements: %s; use the pool mode transaction or session",
			server.Message)
	case errors.As(err, &server) && server.SeverityUnlocalized == "ERROR" && !isTransient(server):
		return fmt.Errorf("PostgreSQL rejected one of the store's statements: %w", err)
	case server == nil && !isOutage(err) && !errors.As(err, new(*pgconn.ConnectError)):
		return fmt.Errorf("the driver rejected one of the store's statements: %w", err)
	}
	return &driver.Error{
		Class: outageClass,
		Text:  "PostgreSQL didn't confirm the request (" + summarizeError(err) + "); retry it",
		Cause: err,
	}
}

// classifyAcquireError is like classifyError for a failure to get a connection. It adds the reason "overloaded"
// or "unreachable", from which the caller knows that nothing was sent. It keeps "needs_restart", which also
// means that.
func classifyAcquireError(err error, outageClass driver.Class) error {
	reason := rules.ReasonUnreachable
	// Compare with ==. The pool wraps the errors of a connection attempt, so a bare context error means that no
	// connection became free.
	if err == context.DeadlineExceeded || err == context.Canceled {
		reason = rules.ReasonOverloaded
	}
	err = classifyError(err, outageClass)
	e, ok := errors.AsType[*driver.Error](err)
	if ok && e.Class == outageClass && e.Reason != rules.ReasonNeedsRestart {
		return &driver.Error{Class: outageClass, Reason: reason, Text: e.Text, Cause: e.Cause}
	}
	return err
}

// newOverloadedError returns the error of a request that timed out in a queue, and so was never sent. cause may
// be nil.
func newOverloadedError(outageClass driver.Class, cause error) error {
	return &driver.Error{
		Class: outageClass, Reason: rules.ReasonOverloaded, Cause: cause,
		Text: "the request timed out in the queue for PostgreSQL, and nothing was written; retry it",
	}
}

// isStatementCanceled reports whether the server canceled a statement, for example at statement_timeout. Its
// transaction wrote nothing.
func isStatementCanceled(err error) bool {
	server, ok := errors.AsType[*pgconn.PgError](err)
	return ok && server.Code == queryCanceledCode
}

// explainLockTimeout names the lock of lockOperations in the error of a transaction that timed out while it needed it.
func explainLockTimeout(err error) error {
	e, ok := errors.AsType[*driver.Error](err)
	if !ok || e.Reason != "" || !isStatementCanceled(e) && !pgconn.Timeout(e) {
		return err
	}
	const advice = "; this change needs a lock on the table operations; " +
		"retry after any index build, REINDEX, VACUUM, or long transaction on that table has ended"
	return &driver.Error{Class: e.Class, Text: strings.Replace(e.Text, "; retry it", "", 1) + advice, Cause: e.Cause}
}

// mayBeConnectionLimit reports whether the server or a pooler rejected a new connection, so that the existing ones may
// still work. Each pooler has its own code and text for its limit, so only a rejected login and a shutdown don't count.
func mayBeConnectionLimit(err error) bool {
	_, isConnecting := errors.AsType[*pgconn.ConnectError](err)
	e, ok := errors.AsType[*pgconn.PgError](err)
	return isConnecting && ok &&
		!strings.HasPrefix(e.Code, "28") && !strings.HasPrefix(e.Code, "57") && !isPoolerLoginError(e)
}

// isOutage reports whether an error that didn't come from the server is a network failure, a timeout, a
// cancellation, or the lack of a primary.
func isOutage(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || isNotPrimary(err) ||
		errors.Is(err, errServerChanged)
}

// isTransient reports whether a server error can go away without a change of the configuration or the
// statement.
func isTransient(e *pgconn.PgError) bool {
	switch e.Code {
	case "08P01": // PgBouncer uses this code for all of its errors; these two texts are permanent
		return !strings.Contains(e.Message, "unsupported") && !strings.Contains(e.Message, "not allowed")
	// A failover, an aborted or timed-out transaction, or a lock or an object that is in use.
	case readOnlyCode, "25P02", "25P03", "25P04", lockTimeoutCode, "55006":
		return true
	case undefinedObjectCode:
		return isUnverifiedServer(e)
	case "0A000":
		// After a schema change has invalidated a statement, pgx prepares it again.
		return isDemoted(e) || e.Routine == "RevalidateCachedQuery"
	}
	switch e.Code[:min(2, len(e.Code))] {
	case "08", "40", "53", "57", "58": // connection, rollback, resources, operator intervention, and I/O
		return true
	}
	return false
}

// isDemoted reports whether BEGIN READ WRITE ran on a standby. That happens behind a pooler, whose client
// connections survive the restart that demotes its server. It matches the name of the routine in the server's
// source, because the error's text is localized.
func isDemoted(e *pgconn.PgError) bool {
	return e.Code == "0A000" && e.Routine == "call_bool_check_hook"
}

// isPoolerLoginError reports whether PgBouncer rejected a login. It matches the text, which PgBouncer never
// localizes.
func isPoolerLoginError(e *pgconn.PgError) bool {
	texts := []string{
		"authentication failed",
		"no authentication method",
		"login rejected",
		"no such user",
		"no such database",
		"SSL required",
	}
	return e.Code == "08P01" && slices.ContainsFunc(texts, func(text string) bool {
		return strings.Contains(e.Message, text)
	})
}

// summarizeError describes the cause of an error without the server's text, which can quote the contents of
// rows [S2].
func summarizeError(err error) string {
	var server *pgconn.PgError
	switch {
	case errors.Is(err, errReadOnly), errors.As(err, &server) && server.Code == readOnlyCode:
		return errReadOnly.Error()
	case errors.Is(err, errServerChanged), server != nil && isUnverifiedServer(server):
		return "the server has changed or restarted"
	case server != nil && isDemoted(server):
		return errStandby.Error()
	case server != nil && (strings.HasPrefix(server.Code, "28") || isPoolerLoginError(server)):
		return "the login was rejected, SQLSTATE " + server.Code
	case server != nil && server.Code == diskFullCode:
		return "the disk is full, SQLSTATE " + server.Code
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

// explainConnectError converts a failure to connect while opening the store. Network failures and temporary
// server states are ErrUnavailable. Everything else is ErrMisconfigured.
func explainConnectError(err error, to *pgx.ConnConfig) error {
	hints := strayCharHint("the host's name", to.Host) +
		strayCharHint("the user's name", to.User) +
		strayCharHint("the database's name", to.Database)
	var server *pgconn.PgError
	// If the connection string names several servers, it is normal during a failover that none is the primary.
	several := slices.ContainsFunc(to.Fallbacks, func(f *pgconn.FallbackConfig) bool {
		return f.Host != to.Host || f.Port != to.Port
	})
	switch {
	case errors.Is(err, errReadOnly) && !several:
		return misconfigured("%v; if it was moved, connect to the new one; "+
			"otherwise, turn that setting off, and restart PgBouncer if you use it", errReadOnly)
	case errors.Is(err, errStandby) && !several:
		return misconfigured("the connection string leads to a standby; connect to the primary, or list all servers")
	case errors.As(err, &server) && isPoolerLoginError(server):
		return misconfigured("the pooler rejected the login: %s; "+
			"correct the connection string or the password, or the pooler's users and databases%s",
			server.Message, hints)
	case server != nil && server.Code == "XX000": // some poolers use it for their limit, and for an unknown user
		return &driver.Error{
			Class: driver.ErrUnavailable,
			Text: fmt.Sprintf("cannot connect to PostgreSQL: %s (SQLSTATE XX000); try again, "+
				"and if that fails, check the pooler's connection limit, user, and host%s", server.Message, hints),
			Cause: err,
		}
	case server != nil && !isTransient(server):
		return misconfigured("PostgreSQL rejected the connection: %s (SQLSTATE %s); "+
			"correct the connection string, or the role's settings%s", server.Message, server.Code, hints)
	case isNotPrimary(err):
		return &driver.Error{
			Class: driver.ErrUnavailable,
			Text: fmt.Sprintf("cannot connect to PostgreSQL: no server is the primary, as during a failover; "+
				"try again%s: %v", hints, err),
			Cause: err,
		}
	case server != nil, isOutage(err):
		return &driver.Error{
			Class: driver.ErrUnavailable,
			Text:  fmt.Sprintf("cannot connect to PostgreSQL: %v; check that the server is running%s", err, hints),
			Cause: err,
		}
	}
	return misconfigured("cannot connect to PostgreSQL: %v; correct the connection string, for example sslmode%s",
		err, hints)
}
