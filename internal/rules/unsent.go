package rules

import (
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// This file decides about HTTP requests that had no effect. The store doesn't keep a request, so recovery can't perform its
// operation. Only the client can, by repeating the request.

// KindHTTPRequest is the kind of the operations of package idempotency.
const KindHTTPRequest = "http.request"

// AwaitsClient reports whether an operation is that of an HTTP request which has had no effect so far. It also looks at
// the details, because a program can have a kind of its own with the same name.
func AwaitsClient(o driver.Operation) bool {
	return NeverCalled(o) && o.Use.IsKey() && o.Intent.Kind == KindHTTPRequest &&
		strings.HasPrefix(o.Intent.Details, `{"fingerprint":`)
}

// TakeOverForClient decides that a repeated request becomes the owner of such an operation [B4]. The pause of recovery
// doesn't apply: the client has chosen the time, and the handler can refuse again.
func TakeOverForClient(o driver.Operation, lease time.Duration, now time.Time) (driver.Change, error) {
	if !NeverCalled(o) || now.Before(o.LeaseUntil) {
		return driver.Change{}, NotOwner(o)
	}
	o.RecoverAt = now
	return TakeOver(o, lease, "request", now)
}

// ClientInterval returns the pause between two searches for such operations. Two of them end before an operation counts
// as stalled.
func ClientInterval(t timings.Timings) time.Duration { return StalledAfter(t) / 3 }

// WithoutClient decides about an operation that is due, and whose client hasn't returned. It fails after its call window.
// Until then, it is set aside, so that it doesn't count as stalled. So no person is asked about it [B4].
func WithoutClient(o driver.Operation, t timings.Timings, now time.Time) driver.Change {
	c := change{next: o, now: now}
	switch {
	case !AwaitsClient(o) || now.Before(o.LeaseUntil):
	case !now.Before(o.CallBy):
		c.finish(Outcome{Type: OutcomeFailed, Reason: NeverStarted("")})
	case now.Sub(o.RecoverAt) >= ClientInterval(t): // released instances can take it over only while it is due
		c.next.RecoverAt = o.CallBy
		c.write = true
	}
	return c.done()
}
