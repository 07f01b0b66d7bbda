package mongostore

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/storetest"
)

func claimedOp(s *Store, name, principal string) driver.NewOperation {
	n := keyedOp(s, name)
	n.Use.Name = name
	n.Caller.Principal = principal
	n.Claim = rules.ClaimOf(s.identity.Secret, n.Caller, n.Intent.Kind, name)
	n.ID = n.Claim.Own
	return n
}

func isAdmitted(t *testing.T, s *Store, n driver.NewOperation) bool {
	_, ok, err := s.Admit(t.Context(), n)
	must.Succeed(t, err)
	return ok
}

func countNames(t *testing.T, s *Store) int64 {
	return must.Value(s.db.Collection(s.options.Collection).CountDocuments(t.Context(), doc("phase", phaseName)))
}

func testAbandonedName(t *testing.T, uri string) { // [A19]
	clock := &storetest.Clock{}
	s, _ := openFaulty(t, uri, Options{now: clock.Now})
	for _, name := range []string{"taken over", "left behind"} { // each admission stops after its first write
		v := must.Value(s.view(t.Context()))
		must.Value(s.claimName(t.Context(), claimedOp(s, name, "alice").Claim, &row{}, v, true))
	}
	other := claimedOp(s, "taken over", "bob")
	clock.Advance(s.maxWriteDelay() - time.Second)
	equal(t, "another caller while the operation can arrive", isAdmitted(t, s, other), false)
	equal(t, "the holders", len(must.Value(s.Holders(t.Context(), []driver.Claim{other.Claim}))[0]), 0)
	clock.Advance(time.Minute)
	equal(t, "another caller afterward", isAdmitted(t, s, other), true)
	clock.Advance(time.Hour)
	equal(t, "the first caller", isAdmitted(t, s, claimedOp(s, "taken over", "alice")), false)

	clock.Advance(s.identity.Timings.RetainOperations)
	must.Value(s.Purge(t.Context(), 10))
	equal(t, "the names after the purge", countNames(t, s), int64(1)) // that of the open operation
}

func testSweepListsKeysInPages(t *testing.T, uri string) { // [A19]
	clock := &storetest.Clock{}
	s, _ := openFaulty(t, uri, Options{now: clock.Now})
	rows := make([]*row, keysPerPage+10) // as the previous release writes them
	for i := range rows {
		n := claimedOp(s, fmt.Sprint(i), "alice")
		rows[i] = &row{ID: n.ID, Operation: new(n.At(clock.Now().Add(time.Duration(i)*time.Millisecond), time.Time{}))}
	}
	must.Succeed(t, inParallel(t.Context(), s, rows, func(r *row, v view) error {
		return errorOf(s.swapRow(t.Context(), r, v))
	}))
	clock.Advance(time.Hour)
	for _, want := range []int{keysPerPage, len(rows)} {
		report := must.Value(s.Purge(t.Context(), 10))
		equal(t, "the names", countNames(t, s), int64(want))
		equal(t, "whether more work is due", report.More, want < len(rows))
	}
	equal(t, "another caller", isAdmitted(t, s, claimedOp(s, fmt.Sprint(len(rows)-1), "bob")), false)
}
