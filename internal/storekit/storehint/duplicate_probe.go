// Package storehint has the context values that tell a store what else its caller needs, or doesn't need. A store that
// ignores a hint is slower, but still correct.
package storehint

import "context"

type duplicateProbeKey struct{}

// WithDuplicateProbe tells a store that the caller of Find or Consider will search for duplicates, unless the store
// sets driver.Known.NoDuplicates. Other reads don't pay for that check.
func WithDuplicateProbe(ctx context.Context) context.Context {
	return context.WithValue(ctx, duplicateProbeKey{}, true)
}

// WantsDuplicateProbe reports whether ctx is from [WithDuplicateProbe].
func WantsDuplicateProbe(ctx context.Context) bool { return ctx.Value(duplicateProbeKey{}) != nil }
