package sqlitestore

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

type probedAction struct{ Order int }

func (probedAction) Kind() string { return "refund" }

func TestProbeHidesNoDuplicate(t *testing.T) { // [Q13]
	ctx := t.Context()
	s := must.Value(Open(ctx, filepath.Join(t.TempDir(), "pawl.db"), nil))
	defer func() { must.Succeed(t, s.Close()) }()
	gate := must.Value(pawl.New(ctx, s, &pawl.Config{Passive: true}))
	defer func() { must.Succeed(t, gate.Close()) }()
	desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund"}))
	ask := func(id string, order int) (noDuplicates bool) {
		request := approvals.Request{ID: id, For: pawl.Caller{Principal: "ana"}, Intent: probedAction{Order: order}}
		if _, err := desk.Ask(ctx, request); !errors.Is(err, pawl.ErrPending) {
			t.Fatal(err)
		}
		operationID := rules.GrantOperationID(s.identity, "", id)
		return must.Value(s.Find(rules.WithDuplicateProbe(ctx), operationID)).NoDuplicates
	}
	if !ask("first", 1) || !ask("other", 2) {
		t.Error("the probe suspects a duplicate")
	}
	bob := pawl.Caller{Principal: "bob"}
	seen := must.Value(desk.Get(ctx, bob, "first")).Seen
	if ask("again", 1) {
		t.Error("the probe misses the duplicate")
	}
	if _, err := desk.Approve(ctx, bob, seen, ""); driver.ReasonOf(err) != "same_action" {
		t.Errorf("an approval without the warning returns %v", err)
	}
}
