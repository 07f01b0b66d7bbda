package sqlitestore

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// Closing started requests only keeps the list short. A request that is closed too early would never run.
func TestClosingStartedRequestsKeepsTheUnstartedOnes(t *testing.T) { // [Q9]
	ctx := t.Context()
	s := openStore(t, newPath(t), nil, hooks{})
	gate := must.Value(pawl.New(ctx, s, &pawl.Config{Passive: true}))
	defer func() { must.Succeed(t, gate.Close()) }()
	desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund", Free: true}))
	ana := pawl.Caller{Principal: "ana"}
	must.Value(desk.Ask(ctx, approvals.Request{ID: "unstarted", For: ana, Intent: probedAction{Order: -1}}))
	succeed := func(context.Context, pawl.Call[probedAction]) (pawl.Outcome, error) { return pawl.Succeeded(""), nil }
	for n := range rules.CloseAfterAdmissions {
		intent := probedAction{Order: n}
		grant := must.Value(desk.Ask(ctx, approvals.Request{ID: fmt.Sprint(n), For: ana, Intent: intent}))
		must.Value(pawl.ExecuteFunc(ctx, gate, pawl.Request{Under: grant, Caller: ana, Intent: intent}, succeed))
	}
	wantUnstarted := func(when string) {
		var listed []string
		for _, known := range must.Value(s.Requests(ctx, driver.RequestFilter{Stage: driver.StageApproved})).Items {
			listed = append(listed, known.Request.Use.Name)
		}
		var open int64
		must.Succeed(t, s.read(ctx, func(t *txn) error {
			return t.forEach("SELECT count(*) FROM pawl_requests WHERE stage > 0", func(r *row) { open = r.int() })
		}))
		if !slices.Equal(listed, []string{"unstarted"}) || open != 1 {
			t.Errorf("%s, %d requests are open, and the approved ones are %q", when, open, listed)
		}
	}
	wantUnstarted("after the admissions")
	must.Value(s.Purge(ctx, 1))
	wantUnstarted("after a purge")
}
