// Package timingstest gives test stores timeouts that a busy machine doesn't reach.
package timingstest

import (
	"cmp"
	"time"

	"github.com/pawl-go/pawl/timings"
)

// Generous returns t with a long StoreCallTimeout, unless t sets its own. It changes no stored duration, so it also
// suits a store that another process has created.
func Generous(t timings.Timings) timings.Timings {
	t.StoreCallTimeout = cmp.Or(t.StoreCallTimeout, 20*time.Second)
	return t
}

// LongTransactions is like [Generous] for a new store, whose transactions can also take a minute. On MongoDB, enabling
// an approval rule then takes two minutes.
func LongTransactions() timings.Timings {
	return Generous(timings.Timings{AdmissionBound: time.Minute})
}

// DefaultTimeout returns t with the product's StoreCallTimeout, for a test that waits until this timeout expires.
func DefaultTimeout(t timings.Timings) timings.Timings {
	t.StoreCallTimeout = timings.Timings{}.Filled().StoreCallTimeout
	return t
}
