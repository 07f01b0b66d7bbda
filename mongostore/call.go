package mongostore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// longestCall limits a call whose context has no deadline.
const longestCall = time.Minute

// call runs one call of the store's API. If MongoDB doesn't confirm, the error has the class lost.
func call[T any](ctx context.Context, s *Store, lost driver.Class, do func(context.Context) (T, error)) (none T, _ error) {
	if !s.enter() {
		return none, &driver.Error{Class: lost, Reason: rules.ReasonClosed, Text: "the store is closed"}
	}
	defer s.running.Done()
	result, err := do(mongo.NewSessionContext(ctx, nil)) // the caller can be in a transaction of its own
	return result, classify(err, lost)
}

// callOne is a call that writes at most one row, and ends with the first write that can have taken effect. So if its last
// command wasn't sent, the error says that nothing was written.
func callOne[T any](ctx context.Context, s *Store, lost driver.Class, do func(context.Context) (T, error)) (T, error) {
	return call(ctx, s, lost, func(ctx context.Context) (T, error) {
		result, err := do(ctx)
		return result, nothingBefore(err, lost)
	})
}

// nothingBefore is classify for the error of a command before which its call has written nothing.
func nothingBefore(err error, lost driver.Class) error {
	reason := whyUnsent(err)
	if reason == "" {
		return err
	}
	err = classify(err, lost)
	if e, ok := errors.AsType[*driver.Error](err); ok && e.Class == lost {
		return &driver.Error{Class: lost, Reason: reason, Text: e.Text, Cause: e.Cause}
	}
	return err
}

// whyUnsent returns why a command didn't leave the process, or "" if it can have. That doesn't hold for a commit, which
// the driver repeats by itself.
func whyUnsent(err error) string {
	if err == nil {
		return ""
	}
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errNoTurn), errors.As(err, new(topology.WaitQueueTimeoutError)):
		return rules.ReasonOverloaded
	case errors.As(err, new(topology.ServerSelectionError)), network != nil && network.Op == "dial":
		return rules.ReasonUnreachable
	}
	return ""
}

// viewed is a call that begins with a view.
func viewed[T any](ctx context.Context, s *Store, do func(context.Context, view) (T, error)) (T, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (none T, _ error) {
		v, err := s.view(ctx)
		if err != nil {
			return none, err
		}
		return do(ctx, v)
	})
}

// do is a call without a result.
func (s *Store) do(ctx context.Context, do func(context.Context) error) error {
	_, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (any, error) { return nil, do(ctx) })
	return err
}

// enter makes Close wait for running.Done. It returns false if the store is closed.
func (s *Store) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return false
	}
	s.running.Add(1)
	return true
}

// run runs a command, and decodes its response into to, unless that is nil.
func run(ctx context.Context, db *mongo.Database, command bson.D, to any) error {
	ctx, cancel := limited(ctx)
	defer cancel()
	response := db.RunCommand(ctx, command)
	if to == nil {
		return response.Err()
	}
	return response.Decode(to)
}

// all runs a command that returns a cursor.
func all[T any](ctx context.Context, db *mongo.Database, command bson.D) (found []T, _ error) {
	ctx, cancel := limited(ctx)
	defer cancel()
	cursor, err := db.RunCommandCursor(ctx, command)
	if err == nil {
		err = cursor.All(ctx, &found)
	}
	return found, err
}

// limited returns a context with a deadline. The driver sends it to the server as maxTimeMS.
func limited(ctx context.Context) (context.Context, func()) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, longestCall)
}

// doc returns a document from names and values in turn.
func doc(pairs ...any) bson.D {
	d := make(bson.D, len(pairs)/2)
	for i := range d {
		d[i] = bson.E{Key: pairs[2*i].(string), Value: pairs[2*i+1]}
	}
	return d
}

func sleep(ctx context.Context, d time.Duration) error {
	if !wait.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}

// The codes of MongoDB's errors that the store tells apart.
const (
	codeUnauthorized   = 13
	codeAuthentication = 18
	codeValidation     = 121
	codeAborted        = 251
	codeOtherUUID      = 361
	codeDuplicateKey   = 11000
)

func hasCode(err error, code int) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && server.HasErrorCode(code)
}

// failure says why a call wasn't confirmed. Everybody may read it.
type failure string

func (f failure) Error() string { return string(f) }

const errNoTurn = failure("the request didn't get its turn at MongoDB in time, and nothing was written; repeat it")

// theirs is an error of the caller's function, which the caller gets back unchanged.
type theirs struct{ error }

// classify gives an error its class. It leaves out the server's text, which can quote a document [S2].
func classify(err error, lost driver.Class) error {
	if own, ok := err.(theirs); ok {
		return own.error
	}
	if err == nil || driver.ClassOf(err) != "" {
		return err
	}
	e := &driver.Error{Class: lost, Text: "MongoDB didn't respond; check that a primary is running and reachable, and repeat the request", Cause: err}
	server, _ := errors.AsType[mongo.ServerError](err)
	switch said, _ := errors.AsType[failure](err); {
	case said != "":
		e.Text = string(said)
	case errors.As(err, new(*bson.DecodeError)):
		return fmt.Errorf("a document isn't as Pawl writes it: %w", err)
	case hasCode(err, codeUnauthorized):
		return misconfigured("MongoDB's user lacks a right; give it the roles readWrite and clusterMonitor, and to shard the collection, clusterManager")
	case hasCode(err, codeAuthentication), strings.Contains(err.Error(), "(AuthenticationFailed)"):
		return misconfigured("MongoDB refused the user or the password; check both, and authSource")
	case hasCode(err, codeAborted):
		e.Text, e.Cause = "MongoDB rolled the transaction back; if a write of your function failed, return its error; otherwise, repeat the request", nil
	case hasCode(err, codeOtherUUID):
		e.Text, e.Cause = "the store's collection was dropped, replaced, or resharded; repeat the request", nil
	case errors.Is(err, context.Canceled):
		e.Text = "the caller stopped waiting for MongoDB; repeat the request"
	case server != nil && !mongo.IsNetworkError(err):
		e.Text, e.Cause = fmt.Sprintf("MongoDB returned the error code %v; repeat the request", server.ErrorCodes()), nil
	case strings.Contains(err.Error(), "x509: "): // the driver keeps only the text
		e.Text = "cannot verify MongoDB's certificate; check the host's name and tlsCAFile"
	case strings.Contains(err.Error(), "Type: RSGhost"): // a member that is starting looks the same
		e.Text = "MongoDB has no primary, and a server hasn't joined its replica set; if the set is new, run rs.initiate(), and repeat the request"
	}
	return e
}

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}

// refusal returns the error of a store with problems, or nil.
func refusal(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return misconfigured("the store can't give its guarantees: %s", strings.Join(problems, "; "))
}
