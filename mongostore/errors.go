package mongostore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// The MongoDB error codes that the store handles specially.
const (
	codeUnauthorized   = 13
	codeNoCommand      = 59
	codeUnknownConcern = 79  // the write concern is unknown
	codeUnsatisfiable  = 100 // the replica set can't satisfy the write concern
	codeWriteConflict  = 112
	codeValidation     = 121 // the collection's validator rejected the write; see seal
	codeAborted        = 251 // NoSuchTransaction
	codeDocumentDB     = 303 // "not supported" on Amazon DocumentDB, but an outage on MongoDB
	codeOtherUUID      = 361 // the collection no longer has the UUID that the write specified
	codeWritesBlocked  = 371
	codeAtlas          = 8000
	codeDuplicateKey   = 11000
)

// A permanentCode is a MongoDB error that recurs on every retry until an operator fixes its cause.
type permanentCode struct {
	code   int
	name   string // needed because the result of a single write in a batch can lack it
	advice string
}

// permanentCodes lists only errors with which MongoDB rejects a command before it takes effect. The store treats
// any other code as an outage.
func permanentCodes() []permanentCode {
	const (
		login       = "check the user, the password, authSource, and authMechanism"
		unsupported = "the server lacks something that Pawl needs; use MongoDB 8"
		index       = "an index on the collection conflicts with one of Pawl's; drop it"
		smaller     = "write less in one transaction or document"
	)
	return []permanentCode{
		{
			code: 2, name: "BadValue",
			advice: "check the options of the connection string, and that the server is MongoDB 8",
		},
		{code: 9, name: "FailedToParse", advice: unsupported},
		{code: 11, name: "UserNotFound", advice: login},
		{
			code: codeUnauthorized, name: "Unauthorized",
			advice: "connect as a user with the roles readWrite and clusterMonitor, " +
				"and to shard the collection, clusterManager",
		},
		{code: 18, name: "AuthenticationFailed", advice: login},
		{code: 20, name: "IllegalOperation", advice: "the deployment doesn't allow this; see the server's log"},
		{code: codeNoCommand, name: "CommandNotFound", advice: unsupported},
		{
			code: 67, name: "CannotCreateIndex",
			advice: "drop your own indexes of the collection, and check that the server is MongoDB 8",
		},
		{code: 72, name: "InvalidOptions", advice: unsupported},
		{code: 73, name: "InvalidNamespace", advice: "use another name for the database or the collection"},
		{code: 85, name: "IndexOptionsConflict", advice: index},
		{code: 86, name: "IndexKeySpecsConflict", advice: index},
		{code: 115, name: "CommandNotSupported", advice: unsupported},
		{code: 238, name: "NotImplemented", advice: unsupported},
		{code: 257, name: "TransactionTooLarge", advice: smaller},
		{
			code: 263, name: "OperationNotSupportedInTransaction",
			advice: "nothing was committed; create each collection and index first, " +
				"because a transaction on several shards can't",
		},
		{code: 334, name: "MechanismUnavailable", advice: login},
		{
			code: codeWritesBlocked, name: "UserWritesBlocked",
			advice: "an operator has blocked writes; " +
				"connect to the deployment that replaces this one, or end setUserWriteBlockMode",
		},
		{code: 388, name: "TransactionTooLargeForCache", advice: smaller},
		{
			code: codeAtlas, name: "AtlasError",
			advice: "check the user and the password, the user's roles, " +
				"and the limits of the cluster's tier, such as its storage",
		},
		{code: 10334, name: "BSONObjectTooLarge", advice: smaller},
		{
			code: 13297, name: "DatabaseDifferCase",
			advice: "a database with the same name in a different case exists; use its exact name",
		},
		{code: 14031, name: "OutOfDiskSpace", advice: "the server's disk is full; make room on it"},
		{code: 40415, name: "IDLUnknownField", advice: unsupported},
	}
}

func codeError(code int32) error { return mongo.CommandError{Code: code} }

func hasCode(err error, code int) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && server.HasErrorCode(code)
}

// isForbidden reports whether this user isn't allowed to run a command, or the deployment doesn't offer it.
func isForbidden(err error) bool {
	codes := []int{codeUnauthorized, codeNoCommand, codeAtlas}
	return slices.ContainsFunc(codes, func(code int) bool { return hasCode(err, code) })
}

// codeName formats the name and code of a server's error, such as "Unauthorized, code 13".
func codeName(err error) string {
	command, _ := errors.AsType[mongo.CommandError](err)
	name, code := command.Name, int(command.Code)
	if write, ok := errors.AsType[mongo.WriteException](err); ok && write.WriteConcernError != nil {
		name, code = write.WriteConcernError.Name, write.WriteConcernError.Code
	} else if len(write.WriteErrors) > 0 {
		code = write.WriteErrors[0].Code
	}
	for _, known := range permanentCodes() {
		if known.code == code {
			name = known.name
		}
	}
	if name == "" {
		return fmt.Sprint("code ", code)
	}
	return fmt.Sprintf("%s, code %d", name, code)
}

// describePermanent explains an error that a retry can't fix. It returns "" for any other error.
func describePermanent(err error) string {
	if selection, ok := errors.AsType[topology.ServerSelectionError](err); ok {
		return describeNoUsableServer(selection)
	}
	server, ok := errors.AsType[mongo.ServerError](err)
	write, _ := errors.AsType[mongo.WriteException](err)
	// After a write concern error or an unknown commit result, the write may have taken effect [A6].
	if !ok || write.WriteConcernError != nil || server.HasErrorLabel("UnknownTransactionCommitResult") {
		return ""
	}
	if server.HasErrorCodeWithMessage(codeDocumentDB, "not supported") {
		return "the server lacks something that Pawl needs (code 303), as Amazon DocumentDB does; use MongoDB 8"
	}
	for _, known := range permanentCodes() {
		// An authentication error may contain only the code's name.
		if server.HasErrorCode(known.code) || isAuthError(err) && strings.Contains(err.Error(), "("+known.name+")") {
			return fmt.Sprintf("MongoDB rejected the request (%s, code %d), and retrying won't help: %s",
				known.name, known.code, known.advice)
		}
	}
	return ""
}

func isAuthError(err error) bool { return strings.Contains(err.Error(), "auth error: ") }

// describeNoUsableServer explains why the driver will never find a primary, or returns "" if it still might.
func describeNoUsableServer(e topology.ServerSelectionError) string {
	// The driver permanently drops every server that belongs to another replica set.
	if len(e.Desc.Servers) == 0 && e.Desc.SetName != "" {
		return fmt.Sprintf("no server is in the replica set %q; correct or remove replicaSet in the connection string",
			e.Desc.SetName)
	}
	untrusted := 0
	for _, server := range e.Desc.Servers {
		if server.LastError != nil && strings.Contains(server.LastError.Error(), "x509: ") {
			untrusted++
		}
	}
	if untrusted > 0 && untrusted == len(e.Desc.Servers) {
		return badCertificate
	}
	return ""
}

const badCertificate = "cannot verify MongoDB's certificate; check the host's name and tlsCAFile"

// describeNoResponse explains why a command got no response.
func describeNoResponse(err error) string {
	selection, _ := errors.AsType[topology.ServerSelectionError](err)
	for _, server := range selection.Desc.Servers {
		dns, _ := errors.AsType[*net.DNSError](server.LastError)
		switch {
		case dns != nil && dns.IsNotFound:
			return fmt.Sprintf("MongoDB has no reachable primary, and the host %q is unknown; "+
				"each name in the connection string and in rs.conf() must resolve here", dns.Name)
		case errors.Is(server.LastError, io.EOF), errors.Is(server.LastError, syscall.ECONNRESET):
			// Either the TLS settings don't match, or a proxy has no server behind it.
			return "MongoDB closed each new connection; " +
				"check that tls in the connection string matches the server's setting, and that the server is running"
		}
	}
	switch {
	case strings.Contains(err.Error(), "x509: "):
		return badCertificate
	case strings.Contains(err.Error(), "Type: RSGhost"): // an uninitiated member, or one that is still starting
		return "MongoDB has no primary, and a server hasn't joined its replica set; " +
			"if the set is new, run rs.initiate(), and retry the request"
	}
	return "MongoDB didn't respond; check that a primary is running and reachable, and retry the request"
}

// An outageError explains why a call wasn't confirmed. Its text is safe to show to any caller.
type outageError string

func (f outageError) Error() string { return string(f) }

const errQueueTimeout = outageError("the request timed out in the queue for MongoDB, and nothing was written; retry it")

// A callerError wraps the error, possibly nil, from a callback such as a driver.Decision or the function passed to
// InTx. classify returns the wrapped error unchanged.
type callerError struct{ error }

// classify converts an error to a driver.Error: ErrMisconfigured if a retry can't help, and otherwise the given
// class. It omits the server's message, which can quote a document [S2]. A decoding error gets no class.
//
// class is ErrNotConfirmed for creating an operation or running InTx, and otherwise ErrUnavailable, even for a write.
func classify(err error, class driver.Class) error {
	if own, ok := err.(callerError); ok {
		return own.error
	}
	if err == nil || driver.ClassOf(err) != "" {
		return err
	}
	if why := describePermanent(err); why != "" {
		return &driver.Error{Class: driver.ErrMisconfigured, Text: why}
	}
	e := &driver.Error{Class: class, Cause: err}
	server, _ := errors.AsType[mongo.ServerError](err)
	outage, _ := errors.AsType[outageError](err)
	switch {
	case outage != "":
		e.Text = string(outage)
	case errors.As(err, new(*bson.DecodeError)):
		return fmt.Errorf("a document doesn't have Pawl's format: %w", err)
	case strings.Contains(err.Error(), "reports wire version"): // the driver has no error types for these two
		return misconfigured("the server is too old for MongoDB's driver; use MongoDB 8")
	case strings.Contains(err.Error(), "load balancing mode"):
		return misconfigured("the server isn't behind a load balancer; remove loadBalanced from the connection string")
	case hasCode(err, codeAborted):
		e.Cause = nil
		e.Text = "MongoDB rolled the transaction back; if a write of your function failed, return its error; " +
			"otherwise, retry the request"
	case hasCode(err, codeOtherUUID):
		e.Text, e.Cause = "the store's collection was dropped, replaced, or resharded; retry the request", nil
	case errors.Is(err, context.Canceled):
		e.Text = "the caller stopped waiting for MongoDB; retry the request"
	case server != nil && !mongo.IsNetworkError(err):
		e.Text, e.Cause = fmt.Sprintf("MongoDB didn't confirm the request (%s); retry it", codeName(err)), nil
	default:
		e.Text = describeNoResponse(err)
	}
	return e
}

// wrapPartial classifies the error of a call that has already changed something. done describes that change.
func wrapPartial(done string, err error) error {
	return storekit.WrapPartial(done, classify(err, driver.ErrUnavailable))
}

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}

// problemsError returns an ErrMisconfigured that lists the problems, or nil if there are none.
func problemsError(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return misconfigured("the store can't give its guarantees: %s", strings.Join(problems, "; "))
}
