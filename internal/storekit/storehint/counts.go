package storehint

import "context"

type withoutCountsKey struct{}

// WithoutCounts returns a context in which a store's Check and Inspect skip counting the unsettled operations. Counting
// can be slow, which must not look like an outage.
func WithoutCounts(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutCountsKey{}, true)
}

// WantsCounts reports whether ctx isn't from [WithoutCounts].
func WantsCounts(ctx context.Context) bool { return ctx.Value(withoutCountsKey{}) == nil }
