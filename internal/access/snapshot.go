package access

import (
	"context"

	"github.com/pawl-go/pawl/internal/desk"
)

// A server can reload its configuration while a request is in flight. If the request then met the new kinds or rules
// with a former credential, it could run what neither configuration allows. So the server gives each request one
// snapshot, which belongs to the credentials that authenticate it [Q23].

// Snapshot returns a copy of g that keeps the current kinds, approval rules, and users. g must have an approvals API.
// For reloads, see [desk.Desk.Snapshot].
func (g Gates) Snapshot(reloads desk.Reloads) *Gates {
	g.gate = g.gate.Snapshot()
	g.tasks = g.tasks.Snapshot()
	g.desk = g.desk.Snapshot(reloads)
	return &g
}

// Desk returns the approvals API of g, or nil.
func (g Gates) Desk() *desk.Desk { return g.desk }

type snapshotKey struct{}

// WithSnapshot returns a context in which [Gates.For] returns snapshot.
func WithSnapshot(ctx context.Context, snapshot *Gates) context.Context {
	return context.WithValue(ctx, snapshotKey{}, snapshot)
}

// For returns the gates that a request must use: the snapshot in its context, or else g.
func (g Gates) For(ctx context.Context) Gates {
	if snapshot, ok := ctx.Value(snapshotKey{}).(*Gates); ok {
		return *snapshot
	}
	return g
}
