package pgstore

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// TestBatchStaysWithinStatementLimit: a group with each kind of write has no more statements than
// "insert_missing_notifications" waits for. Otherwise, an operation could appear behind the search, and get no notice.
func TestBatchStaysWithinStatementLimit(t *testing.T) {
	g := newBatchFixture(t)
	if !strings.Contains(g.s.sql["insert_missing_notifications"],
		fmt.Sprintf("(%d * m.admission_bound", maxStatementsPerBatch)) {
		t.Errorf("insert_missing_notifications doesn't count on %d statements; released instances do",
			maxStatementsPerBatch)
	}
	// A new store refuses signed grants at first.
	g.exec(t, "UPDATE @@.meta SET epoch_since = now() - interval '1 hour'")
	var calls []func()
	var reported []driver.OperationID
	for _, status := range []driver.Status{driver.Succeeded, driver.Unknown, driver.Failed} {
		signed := keyedOp(g.s)
		signed.Terms, signed.Use.Issuer = driver.TermsSigned, "another"
		signed.IssuedAt = time.Now()
		signed.ExpiresAt = signed.IssuedAt.Add(time.Minute)
		report := successReport(mustAdmit(t, g.s, keyedOp(g.s)))
		report.Status = status
		reported = append(reported, report.ID)
		calls = append(calls, g.admitCall(t, keyedOp(g.s), true, ""), g.admitCall(t, grantedOp(t, g.s), true, ""),
			g.admitCall(t, signed, true, ""), func() {
				if ok, err := g.s.Report(t.Context(), report); !ok || err != nil {
					t.Errorf("reported = %v, error = %v", ok, err)
				}
			})
	}
	// Of other queues, and a form of report.
	covered := map[string]bool{
		"find": true, "find_and_probe": true, "find_holders": true, "swap_request": true, "settle": true,
	}
	g.runBatch(t, func() {
		g.s.writes.mu.Lock()
		defer g.s.writes.mu.Unlock()
		group := slices.SortedFunc(slices.Values(g.s.writes.pending), compareRequests)
		if n := len(g.s.batchStatements(group)); n > maxStatementsPerBatch {
			t.Errorf("the group has %d statements, want at most %d", n, maxStatementsPerBatch)
		}
		for _, r := range group {
			covered[string(r.name)] = true
		}
	}, calls...)
	for name := range g.s.sql {
		if name, ok := strings.CutSuffix(string(name), formMany); ok && !covered[name] {
			t.Errorf("a group can have the statement %s; add its request to this test", name)
		}
	}
	const consistentRows = "SELECT count(*) FROM @@.operations WHERE id = ANY ($1) AND status > 10 " +
		"AND (status < 50) = (settled_at IS NULL AND recover_at IS NOT NULL)"
	if n := g.count(t, consistentRows, reported); n != len(reported) {
		t.Errorf("%d outcomes were written as their status needs, want %d", n, len(reported))
	}
}

// An instance that started before the first rule was enabled enforces it, for single and batched admissions [Q5, Q6].
func TestRunningInstanceEnforcesFirstRule(t *testing.T) {
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		g := &batchFixture{fixture: p}
		g.s = via.open(t, Options{Timings: timings.Timings{AdmissionBound: time.Hour}, dial: g.network.Dial})
		unbatched, other := via.open(t, Options{}), p.open(t, Options{})
		mustAdmit(t, unbatched, keyedOp(unbatched))
		guarded, unguarded := keyedOp(g.s), keyedOp(g.s)
		guarded.Intent.Kind = "guarded"
		first := func() { // a report notices no rule
			_, err := g.s.Report(t.Context(), successReport(driver.Operation{OwnedSince: time.Now()}))
			wantError(t, err, "")
		}
		guard := func() { wantError(t, other.Guard(t.Context(), []string{"guarded"}), "") }
		g.runBatchAfter(&g.s.writes, first, guard, g.admitCall(t, guarded, false, ""),
			g.admitCall(t, unguarded, true, ""))
		wantRejected(t, unbatched, guarded, "")
		wantRejected(t, via.open(t, Options{}), guarded, "")
	})
}
