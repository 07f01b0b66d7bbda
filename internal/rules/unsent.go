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

// ClientScanInterval returns the interval between scans for operations that await a client's retry. Two scans fit into
// the time before an operation counts as stalled.
func ClientScanInterval(t timings.Timings) time.Duration { return StalledAfter(t) / 3 }
