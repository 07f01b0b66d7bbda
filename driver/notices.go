package driver

import (
	"context"
	"time"
)

// The events of operations that a receiver can be told.
const (
	EventWaiting            = "waiting"             // it needs a person: the status is NeedsReconciliation or Conflict
	EventDuplicateSuspected = "duplicate_suspected" // it has a mark
	EventSettled            = "settled"             // it has a final outcome, or its grant was revoked
)

// The events of requests for approval. A request keeps its own notices, so a [Notifier] never gets these events.
const (
	EventRequestWaiting  = "request_waiting"  // people must answer it
	EventRequestAnswered = "request_answered" // a person said yes or no, or the asker withdrew it
	EventRequestExpired  = "request_expired"  // it wasn't approved in time, or its action didn't start in time

	// EventRequestExpiring is the one reminder of a request that still waits. It comes when a quarter of the time to answer
	// is left, and at most an hour before the request expires.
	EventRequestExpiring = "request_expiring"
)

// Notice says that a receiver must be told an event.
type Notice struct {
	Operation Operation // as it is now
	Event     string
	Attempts  int       // how often TakeNotices returned it
	Problem   string    // why the receiver didn't accept it the last time
	DueAt     time.Time // TakeNotices doesn't return it earlier
}

// Notifier is a Store that remembers what a receiver must still be told.
//
// Each event of an operation has one notice, until the receiver accepts it or Purge deletes the operation. No other call
// adds it: TakeNotices searches for new events when no notice is due. Operations that were settled more than a
// minute before the first search for EventSettled have no notice of that.
type Notifier interface {
	// TakeNotices returns up to limit notices of these events, those that are due longest first, and makes them due again
	// after lease. It skips those that another call is taking.
	TakeNotices(ctx context.Context, events []string, limit int, lease time.Duration) ([]Notice, error)

	// AnswerNotice writes the end of an attempt. If problem is empty, the receiver accepted the notice. Otherwise, the notice
	// is due again after pause. If it was taken again since, nothing is written.
	AnswerNotice(ctx context.Context, n Notice, problem string, pause time.Duration) error

	// Notices returns up to limit notices that the receiver hasn't accepted, the next due first.
	Notices(ctx context.Context, limit int) ([]Notice, error)

	// RetryNotices makes all notices due now that were taken and not accepted, and returns how many.
	RetryNotices(ctx context.Context) (int, error)
}

// Pacer is a Notifier that keeps a short string for each receiver. With that state, the senders of all instances keep one pace.
type Pacer interface {
	// ChangePace calls decide with a receiver's state and the store's time, and stores the result, in one atomic write.
	// The state is empty at first. If decide returns it unchanged, nothing is written.
	//
	// ChangePace may call decide more than once, and even after its caller has left. The last call counts. No purge deletes a state.
	ChangePace(ctx context.Context, receiver string, decide func(state string, now time.Time) string) error
}
