package mongostore

import (
	"context"
	"errors"
	"net"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// defaultCommandTimeout limits a command whose context has no deadline.
const defaultCommandTimeout = time.Minute

// call runs the body of a Store method. It makes Close wait for do, and classifies do's error. If MongoDB didn't
// confirm the call, the error has the given class.
func call[T any](
	ctx context.Context, s *Store, class driver.Class, do func(context.Context) (T, error),
) (none T, _ error) {
	if !s.beginCall() {
		return none, &driver.Error{Class: class, Reason: rules.ReasonClosed, Text: "the store is closed"}
	}
	defer s.running.Done()
	result, err := do(mongo.NewSessionContext(ctx, nil)) // don't join a transaction that the caller has open
	return result, classify(err, class)
}

// callSingleWrite is like call, for a method that writes at most one row and returns after the first write that
// may have taken effect. If its last command was never sent, the error can therefore state that nothing was
// written.
func callSingleWrite[T any](
	ctx context.Context, s *Store, class driver.Class, do func(context.Context) (T, error),
) (T, error) {
	return call(ctx, s, class, func(ctx context.Context) (T, error) {
		result, err := do(ctx)
		return result, classifyUnsent(err, class)
	})
}

// classifyUnsent classifies the error of a command that was never sent, and adds a reason that means "nothing
// was written". It returns any other error unchanged. The call must not have written anything earlier.
func classifyUnsent(err error, class driver.Class) error {
	reason := unsentReason(err)
	if reason == "" {
		return err
	}
	err = classify(err, class)
	if e, ok := errors.AsType[*driver.Error](err); ok && e.Class == class {
		return &driver.Error{Class: class, Reason: reason, Text: e.Text, Cause: e.Cause}
	}
	return err
}

// unsentReason returns the reason that a command was never sent, or "" if it may have been. Don't use it for a
// commit: the driver retries commits itself, so an earlier attempt may have been sent.
func unsentReason(err error) string {
	if err == nil {
		return ""
	}
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errQueueTimeout), errors.As(err, new(topology.WaitQueueTimeoutError)):
		return rules.ReasonOverloaded
	case errors.As(err, new(topology.ServerSelectionError)), network != nil && network.Op == "dial":
		return rules.ReasonUnreachable
	}
	return ""
}

// callWithView is like call, and passes do the current view.
func callWithView[T any](ctx context.Context, s *Store, do func(context.Context, view) (T, error)) (T, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (none T, _ error) {
		v, err := s.view(ctx)
		if err != nil {
			return none, err
		}
		return do(ctx, v)
	})
}

// callList is like callWithView, but limits concurrency, so that slow list queries can't take the connections
// that actions need. A list also takes a transaction slot, so that lists and transactions together leave the
// store's reserved share of the pool free.
func callList[T any](ctx context.Context, s *Store, do func(context.Context, view) (T, error)) (none T, _ error) {
	for _, slots := range []chan struct{}{s.listSlots, s.txSlots} {
		release, err := s.acquireSlot(ctx, slots)
		if err != nil {
			return none, classify(err, driver.ErrUnavailable)
		}
		defer release()
	}
	return callWithView(ctx, s, do)
}

// do is like call, for a method that returns only an error.
func (s *Store) do(ctx context.Context, do func(context.Context) error) error {
	_, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (any, error) { return nil, do(ctx) })
	return err
}

// beginCall registers a call, so that Close waits for it, or returns false if the store is closed. If it returns
// true, the caller must call s.running.Done.
func (s *Store) beginCall() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lifetime.Err() != nil {
		return false
	}
	s.running.Add(1)
	return true
}

// runCommand runs a command, and decodes its response into to, unless that is nil.
func runCommand(ctx context.Context, db *mongo.Database, command bson.D, to any) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	response := db.RunCommand(ctx, command)
	if to == nil {
		return response.Err()
	}
	return response.Decode(to)
}

// queryAll runs a command that returns a cursor, and decodes all of its documents.
func queryAll[T any](ctx context.Context, db *mongo.Database, command bson.D) (found []T, _ error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	cursor, err := db.RunCommandCursor(ctx, command)
	if err == nil {
		err = cursor.All(ctx, &found)
	}
	return found, err
}

// withDefaultTimeout adds a deadline to ctx if it has none. The driver sends it to the server as maxTimeMS.
func withDefaultTimeout(ctx context.Context) (context.Context, func()) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, defaultCommandTimeout)
}

// doc builds a document from alternating field names and values.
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
