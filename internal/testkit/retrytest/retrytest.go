// Package retrytest retries the temporary errors of a pawl process, as a real client does. The command has no setting
// for StoreCallTimeout, so a correct server can return 503 under load. A test that opens its own store uses package
// timingstest instead.
//
// A failed attempt might have written something, so a retry can get the response to a duplicate request.
package retrytest

import "time"

const (
	// timeout is also how long a store keeps a request's quota slot (per_day) for its retries.
	timeout = time.Minute
	backoff = 100 * time.Millisecond
)

// While calls attempt until it returns false, for at most a minute. It reports whether it made more than one call.
func While(attempt func() (temporary bool)) (retried bool) {
	deadline := time.Now().Add(timeout)
	for attempt() && time.Now().Before(deadline) {
		retried = true
		time.Sleep(backoff)
	}
	return retried
}
