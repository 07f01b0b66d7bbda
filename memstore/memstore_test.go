package memstore_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// A grant that has expired stays unusable when the clock steps back, also after its operation was purged.
func TestCase_CC12_ClockStepsBack(t *testing.T) {
	clock := time.Date(2026, 3, 14, 15, 9, 26, 0, time.UTC)
	s, err := memstore.New(&memstore.Options{Now: func() time.Time { return clock }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, id := t.Context(), s.Identity()
	issued := clock.Add(id.Timings.IssueSkew)
	n := driver.NewOperation{
		StoreID: id.StoreID, ID: uuid.New(), Use: driver.Use{Issuer: "https://issuer.example", Name: "ticket-1"},
		Terms: driver.TermsSigned, IssuedAt: issued, ExpiresAt: issued.Add(time.Hour),
	}
	if _, ok, err := s.Admit(ctx, n); !ok || err != nil {
		t.Fatalf("Admit returned %v and the error %v", ok, err)
	}
	err = s.Change(ctx, n.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		o.Status, o.SettledAt = driver.Failed, now
		return driver.Change{Write: true, Next: o}, nil
	})
	if err != nil {
		t.Fatal(err)
	}

	before := clock
	clock = clock.Add(id.Timings.RetainOperations)
	if r, err := s.Purge(ctx, 10); err != nil || r.Operations != 1 {
		t.Fatalf("Purge returned %+v and the error %v", r, err)
	}
	clock = before
	if _, ok, err := s.Admit(ctx, n); ok || err != nil { // [P1]
		t.Errorf("after the clock stepped back, Admit returned %v and the error %v", ok, err)
	}
}

func TestNew_CreatesAnIdentityAndValidatesTimings(t *testing.T) {
	a, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := memstore.New(&memstore.Options{Realm: "billing"})
	if err != nil {
		t.Fatal(err)
	}
	if a.Identity().Realm == "" || b.Identity().Realm != "billing" || a.Identity().Secret == b.Identity().Secret {
		t.Error("the stores have no identities of their own")
	}
	_, err = memstore.New(&memstore.Options{Timings: timings.Timings{PurgeMargin: time.Second}})
	if driver.ClassOf(err) != driver.ErrMisconfigured {
		t.Errorf("with timings that don't fit together, New returned the error %v", err)
	}
}
