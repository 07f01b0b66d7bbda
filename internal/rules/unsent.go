package rules

import (
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// This file handles operations of the HTTP idempotency middleware that have had no effect, for example because the
// handler called NotSent. The store keeps only a fingerprint of the HTTP request, so recovery can't run such an
// operation. It runs only if the client retries.

// KindHTTPRequest is the kind of the operations of package idempotency.
const KindHTTPRequest = "http.request"

// AwaitsClient reports whether op belongs to the middleware and has had no effect so far. It also checks the details,
// because an application can define its own kind with the same name.
func AwaitsClient(op driver.Operation) bool {
	return NeverCalled(op) && op.Use.IsKey() && op.Intent.Kind == KindHTTPRequest &&
		strings.HasPrefix(op.Intent.Details, `{"fingerprint":`)
}

// TakeOverForClient makes a client's retry the owner of op [B4]. It returns ErrNotOwner if op isn't open, may have had
// an effect, or is still leased. It ignores recovery's backoff, because the client chooses when to retry, and the
// handler can reject the request again.
func TakeOverForClient(op driver.Operation, lease time.Duration, now time.Time) (driver.Change, error) {
	if !NeverCalled(op) || now.Before(op.LeaseUntil) {
		return driver.Change{}, NotOwner(op)
	}
	return replaceOwner(op, lease, "request", now), nil
}

// ClientScanInterval returns the interval between scans for operations that await a client's retry. Two scans fit into
// the time before an operation counts as stalled.
func ClientScanInterval(t timings.Timings) time.Duration { return StalledAfter(t) / 3 }

// PostponeOrFail returns the change for an operation that is due for recovery, but whose client hasn't retried. After
// the call window, the operation fails. Before that, its recovery is postponed to the end of the window, so that it
// doesn't count as stalled. Neither case involves an operator [B4].
func PostponeOrFail(op driver.Operation, t timings.Timings, now time.Time) driver.Change {
	c := changeBuilder{next: op, now: now}
	switch {
	case !AwaitsClient(op) || now.Before(op.LeaseUntil):
	case !now.Before(op.CallBy):
		c.setFinalStatus(Outcome{Type: OutcomeFailed, Reason: NeverStarted("")})
	case now.Sub(op.RecoverAt) >= ClientScanInterval(t):
		// Postpone only after one interval, because older versions can take over only while the operation is due.
		c.next.RecoverAt = op.CallBy
		c.write = true
	}
	return c.build()
}
