// Package retrytest retries temporary errors in tests, as a real client does. On a busy machine, a correct server can
// return 503, and a correct store can return ErrUnavailable or ErrNotConfirmed.
//
// A failed attempt might have written something, so a retry can get the response to a duplicate request.
package retrytest

import (
	"errors"
	"time"

	"github.com/pawl-go/pawl/driver"
)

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

// Call retries a function after ErrUnavailable or ErrNotConfirmed, and returns the results of its last call.
func Call[T any](attempt func() (T, error)) (result T, err error) {
	While(func() bool {
		result, err = attempt()
		return errors.Is(err, driver.ErrUnavailable) || errors.Is(err, driver.ErrNotConfirmed)
	})
	return result, err
}
