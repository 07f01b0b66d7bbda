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

// viewedList is viewed for a list, which can be slow, and so must not take the connections that actions need. A list also counts
// as a loan, so that lists and transactions together leave the store's own share of the pool free.
func viewedList[T any](ctx context.Context, s *Store, do func(context.Context, view) (T, error)) (none T, _ error) {
	for _, places := range []chan struct{}{s.lists, s.loans} {
		leave, err := s.occupy(ctx, places)
		if err != nil {
			return none, classify(err, driver.ErrUnavailable)
		}
		defer leave()
	}
	return viewed(ctx, s, do)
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
