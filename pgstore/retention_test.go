package pgstore

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// TestSweepResumesFromItsCursor: the search for a kind's keys reads old operations once, in parts, and not
// again after a restart [P4].
func TestSweepResumesFromItsCursor(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{})
	p.seedOperations(t, 120, "now() - interval '2 days'")
	if err := s.RetainKeys(t.Context(), "credit.create", 24*time.Hour); err != nil {
		t.Fatal(err)
	}
	for call, more := range []bool{true, true, false, false} {
		if r, err := p.open(t, Options{}).Purge(t.Context(), 10); err != nil || r != (driver.PurgeReport{More: more}) {
			t.Errorf("call %d returned %+v and the error %v", call, r, err)
		}
	}
}

// A store can have expiry rows that an earlier release left behind when it deleted their operations.
func TestExpiryRowsOfDeletedOperationsAreRemoved(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{})
	p.exec(t, "INSERT INTO @@.expiring VALUES (gen_random_uuid(), now() - interval '1 day')")
	if r, err := s.Purge(t.Context(), 10); err != nil || r != (driver.PurgeReport{}) {
		t.Errorf("the purge returned %+v and the error %v", r, err)
	}
	if n := p.count(t, "SELECT count(*) FROM @@.expiring"); n != 0 {
		t.Errorf("%d notes are left", n)
	}
}
