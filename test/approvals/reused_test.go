package approvals_test

import (
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestReusedIDNamesTheFieldOnlyToItsOwner(t *testing.T) { // [S1, S2]
	ctx, first, second := t.Context(), usd("41.00"), usd("42.00")
	errorOf := func(_ any, err error) error { return err }
	key := func(c Credit) pawl.Request { return pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: c} }
	grant := func(c Credit) pawl.Approval { return pawl.Approval{ID: "g", By: "bob", For: alice, Intent: c} }
	request := func(by pawl.Caller) approvals.Request { return approvals.Request{ID: "r", For: by, Intent: second} }

	gate := newMemFixture(t, approvals.Rule{Kind: "other"}).gate
	must.Value(gate.Execute(ctx, key(first)))
	must.Value(gate.Issue(ctx, grant(first)))
	w := newMemFixture(t)
	w.wantErr("Ask", errorOf(w.ask("r", first)), pawl.ErrPending)

	for name, c := range map[string]struct {
		err     error
		isNamed bool
	}{
		"Execute":            {err: errorOf(gate.Execute(ctx, key(second))), isNamed: true},
		"Status":             {err: errorOf(gate.Status(ctx, key(second))), isNamed: true},
		"Ask":                {err: errorOf(w.desk.Ask(ctx, request(alice))), isNamed: true},
		"Result":             {err: errorOf(w.desk.Result(ctx, request(alice))), isNamed: true},
		"another user's Ask": {err: errorOf(w.desk.Ask(ctx, request(bob)))},
		"Issue":              {err: errorOf(gate.Issue(ctx, grant(second)))},
	} {
		w.wantErr(name, c.err, pawl.ErrKeyReused)
		text := c.err.Error()
		if strings.Contains(text, `"amount" differs`) != c.isNamed || strings.Contains(text, ".00") {
			t.Errorf("%s returns: %s", name, text)
		}
	}
}
