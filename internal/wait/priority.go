package wait

import "context"

type priorityKey struct{}

// WithPriority marks the store calls made with the returned context as work on an existing operation. A store queues
// such calls ahead of new work, and lets them wait for as long as its declared time bounds allow.
func WithPriority(ctx context.Context) context.Context {
	return context.WithValue(ctx, priorityKey{}, true)
}

// HasPriority reports whether ctx is from [WithPriority].
func HasPriority(ctx context.Context) bool { return ctx.Value(priorityKey{}) != nil }
