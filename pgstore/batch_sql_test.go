package pgstore

import (
	"reflect"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// difference makes one member of a group differ from the others.
type difference struct {
	admission func(*driver.NewOperation)
	report    func(*driver.Report)
}

// TestBatchItemsKeepTheirOwnValues: a row has the values of its own request, whichever of them the others in
// its group share [A9].
func TestBatchItemsKeepTheirOwnValues(t *testing.T) {
	differences := map[string]difference{
		"nothing":           {},
		"identity provider": {admission: func(n *driver.NewOperation) { n.Caller.IdentityProvider = "other" }},
		"scopes":            {admission: func(n *driver.NewOperation) { n.Caller.Scopes = []string{"a", "b"} }},
		"generation":        {admission: func(n *driver.NewOperation) { n.Caller.Generation = "2" }},
		"lease":             {admission: func(n *driver.NewOperation) { n.Lease += time.Second }},
		"call window":       {admission: func(n *driver.NewOperation) { n.CallWindow += time.Second }},
		"permission":        {admission: func(n *driver.NewOperation) { n.WithPermit = false }},
		"fence":             {admission: func(n *driver.NewOperation) { n.Fence = 7 }},
		"reason":            {report: func(r *driver.Report) { r.Reason = "other" }},
		"status":            {report: func(r *driver.Report) { r.Status = driver.Failed }},
	}
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		g := &batchFixture{fixture: p}
		g.s = via.open(t, Options{Timings: timings.Timings{AdmissionBound: time.Hour}, dial: g.network.Dial})
		for name, d := range differences {
			admitted := g.admitBatch(t, name, d.admission)
			g.reportBatch(t, name, admitted, d.report)
		}
	})
}

func (g *batchFixture) stored(t *testing.T, id driver.OperationID) driver.Operation {
	t.Helper()
	k, err := g.s.Find(t.Context(), id)
	if err != nil || k.Operation == nil {
		t.Fatalf("the operation is %v, error = %v", k.Operation, err)
	}
	return *k.Operation
}

// admitBatch admits three operations in one group. differ changes one of them, and can be nil.
func (g *batchFixture) admitBatch(
	t *testing.T, what string, differ func(*driver.NewOperation),
) (admitted []driver.Operation) {
	members := []driver.NewOperation{keyedOp(g.s), keyedOp(g.s), keyedOp(g.s)}
	if differ != nil {
		differ(&members[1])
	}
	var calls []func()
	for _, n := range members {
		calls = append(calls, g.admitCall(t, n, true, ""))
	}
	g.runBatch(t, func() {}, calls...)
	for _, n := range members {
		got := g.stored(t, n.ID)
		if want := n.At(got.CreatedAt, time.Time{}); !reflect.DeepEqual(got, want) {
			t.Errorf("another %s: the row is %+v, want %+v", what, got, want)
		}
		admitted = append(admitted, got)
	}
	return admitted
}

// reportBatch reports the outcomes of three operations in one group. differ changes one of them, and can be nil.
func (g *batchFixture) reportBatch(t *testing.T, what string, admitted []driver.Operation,
	differ func(*driver.Report),
) {
	reports := []driver.Report{successReport(admitted[0]), successReport(admitted[1]), successReport(admitted[2])}
	if differ != nil {
		differ(&reports[1])
	}
	var calls []func()
	for _, r := range reports {
		calls = append(calls, func() {
			if ok, err := g.s.Report(t.Context(), r); !ok || err != nil {
				t.Errorf("another %s: reported = %v, error = %v", what, ok, err)
			}
		})
	}
	g.runBatch(t, func() {}, calls...)
	for _, r := range reports {
		if got := g.stored(t, r.ID); got.Status != r.Status || got.Reason != r.Reason {
			t.Errorf("another %s: the row is %s with the reason %q, want %s with %q",
				what, got.Status, got.Reason, r.Status, r.Reason)
		}
	}
}
