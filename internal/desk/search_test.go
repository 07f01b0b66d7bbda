package desk_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// declinesOrderOne performs every other refund.
type declinesOrderOne struct{}

func (declinesOrderOne) Perform(_ context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	if c.Intent.Order == 1 {
		return pawl.Failed("declined"), nil
	}
	return pawl.Succeeded("paid"), nil
}

func TestUnfulfilledSelectsOnlyFailedActions(t *testing.T) {
	ctx, alice := t.Context(), pawl.Caller{Principal: "alice"}
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), config, pawl.Handle(declinesOrderOne{})))
	defer gate.Close()
	d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund", Free: true}))
	for order, id := range []string{"succeeded", "failed"} {
		op, err := d.Run(ctx, approvals.Request{ID: id, For: alice, Intent: refund{Order: order}})
		if string(op.Status) != id {
			t.Fatalf("the refund is %s, want %s: %v", op.Status, id, err)
		}
	}
	page := must.Value(core.Unwrap(d).List(ctx, desk.User{Caller: driver.Caller(alice)}, desk.Query{Unfulfilled: true}))
	if len(page.Reviews) != 1 || page.Reviews[0].ID != "failed" {
		t.Errorf("the unfulfilled requests are %+v", page.Reviews)
	}
}
