package rules

import (
	"context"
	"crypto/rand"

	"github.com/pawl-go/pawl/driver"
)

type withoutCountsKey struct{}

// WithoutCounts returns a context in which a store's Check and Inspect skip counting the unsettled operations. Counting
// can be slow, which must not look like an outage.
func WithoutCounts(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutCountsKey{}, true)
}

// WantsCounts reports whether ctx isn't from [WithoutCounts].
func WantsCounts(ctx context.Context) bool { return ctx.Value(withoutCountsKey{}) == nil }

// ProbeOperation returns an operation that a store's Check admits and undoes in one transaction. Only a real insert
// needs everything that actions need, such as disk space. Its kind is empty, so no approval rule applies to it.
func ProbeOperation(storeID [16]byte) driver.NewOperation {
	n := driver.NewOperation{StoreID: storeID, Use: driver.Use{Name: "health check"}, Terms: driver.TermsNone}
	_, _ = rand.Read(n.ID[:]) // never fails
	return n
}
