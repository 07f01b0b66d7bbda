package wait

import "context"

type priorityKey struct{}

// WithPriority marks a call to a store as one that continues admitted work. In a store's queue, it goes before new work,
// and can wait as long as the store's declared bounds.
func WithPriority(ctx context.Context) context.Context {
	return context.WithValue(ctx, priorityKey{}, true)
}

// HasPriority reports whether ctx is from [WithPriority].
func HasPriority(ctx context.Context) bool { return ctx.Value(priorityKey{}) != nil }
