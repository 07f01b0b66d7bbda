package released

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/rules/reasons"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

type reasonCase struct {
	status  driver.Status
	permits int
	reason  reasons.Reason
}

// everyReason returns each cause with and without each other fact, in each state that has a reason. The texts include
// the stored form of every fact.
func everyReason() (cases []reasonCase) {
	var all []reasons.Reason
	for cause := reasons.Other; cause <= reasons.ToolWithdrawn; cause++ {
		whole := reasons.Reason{
			Cause: cause, Text: reasons.WithCode("declined", "E-51"),
			NeedsCredentials: true, FailedIDs: []string{"po_0"}, ProviderID: "po_1",
		}
		all = append(all,
			whole,
			reasons.Reason{Text: whole.Encode()},
			reasons.Reason{Cause: cause, Text: "no_funds"},
			reasons.Reason{Cause: cause, Text: whole.Text, ProviderID: "po_1"})
	}
	for _, r := range all {
		for _, status := range []driver.Status{driver.Admitted, driver.Failed} {
			cases = append(cases, reasonCase{status: status, reason: r})
		}
		for _, status := range []driver.Status{driver.Unknown, driver.NeedsReconciliation, driver.Failed} {
			cases = append(cases, reasonCase{status: status, permits: 1, reason: r})
		}
	}
	return cases
}

// testReasons checks that the previous release gets the same facts and the same next step from each reason that the
// working tree can write, so that a store can roll back.
func (v versions) testReasons(t *testing.T) {
	url := enginetest.SQLite.NewURL(t)
	output(t, command(t, "", v.current, "migrate", "--create", "--store", url))
	cases := everyReason()
	writeReasons(t, enginetest.Open(t, url), cases)
	released, current := listByKey(t, v.released, url), listByKey(t, v.current, url)
	if len(current) != len(cases) {
		t.Fatalf("the store has %d of %d operations", len(current), len(cases))
	}
	for i, c := range cases {
		want := current[fmt.Sprint(i)]
		// The previous release shows this field only until a lookup fails, or the operation is escalated.
		want.Pending = want.Pending && c.status == driver.Unknown && c.reason.Cause == reasons.Pending
		if diff := cmp.Diff(want, released[fmt.Sprint(i)]); diff != "" {
			t.Errorf("%+v is read differently (-now +released):\n%s", c, diff)
		}
	}
}

// listByKey returns a store's operations as one version reads them.
func listByKey(t *testing.T, binary, url string) map[string]admin.Operation {
	byKey := map[string]admin.Operation{}
	for cursor := ""; ; {
		list := command(t, "", binary, "operations", "--json", "--store", url, "--cursor="+cursor)
		page := decode[api.OperationList](t, output(t, list))
		for _, op := range page.Operations {
			byKey[op.Key] = op.Operation
		}
		if page.Next == "" {
			return byKey
		}
		cursor = page.Next
	}
}

// writeReasons stores an operation for each case, whose key is its index.
func writeReasons(t *testing.T, store driver.Store, cases []reasonCase) {
	gate := must.Value(pawl.New(t.Context(), store, &pawl.Config{Passive: true}))
	defer gate.Close()
	for i, c := range cases {
		request := pawl.Request{Under: pawl.Key(fmt.Sprint(i)), Caller: pawl.Caller{Principal: "a"}, Intent: credit{}}
		op, _ := pawl.ExecuteFunc(t.Context(), gate, request, reportPending) // the error is ErrPending
		rewrite := func(op driver.Operation, now time.Time) (driver.Change, error) {
			op.Status = c.status
			op.Permits = c.permits
			op.Reason = c.reason.Encode()
			if !c.status.Open() {
				op.RecoverAt = time.Time{}
			}
			if c.status.Settled() {
				op.SettledAt = now
			}
			return driver.Change{Write: true, Next: op}, nil
		}
		must.Succeed(t, store.Change(t.Context(), must.Value(rules.ParseID(op.ID)), rewrite))
	}
}

func reportPending(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	return pawl.Pending(""), nil
}
