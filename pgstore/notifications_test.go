package pgstore

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// An admission that becomes visible after a newer one, within the bounds, still gets a notification. So does an
// operation that settles long after it was found.
func TestNotices_LateAdmission(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).withClock(t)
	s := p.open(t, Options{})
	take := func(when string, want ...driver.Operation) {
		t.Helper()
		taken, err := s.TakeNotices(t.Context(), []string{driver.EventSettled}, 10, time.Minute)
		if err != nil || len(taken) != len(want) {
			t.Fatalf("%s: %d notices were taken, error %v; want %d", when, len(taken), err, len(want))
		}
		for _, n := range taken {
			if !slices.ContainsFunc(want, func(o driver.Operation) bool { return o.ID == n.Operation.ID }) {
				t.Errorf("%s: a notice is about %s", when, n.Operation.ID)
			}
			if err := s.AnswerNotice(t.Context(), n, "", 0); err != nil {
				t.Error(err)
			}
		}
	}
	settle := func(o driver.Operation) {
		t.Helper()
		if ok, err := s.Report(t.Context(), successReport(o)); !ok || err != nil {
			t.Fatalf("reported = %v, error = %v", ok, err)
		}
	}
	take("at first")
	slow := mustAdmit(t, s, keyedOp(s))
	var newer, late driver.Operation
	err := s.InTx(t.Context(), func(_ context.Context, _ pgx.Tx, in driver.Writer) error {
		late = mustAdmit(t, in, keyedOp(s))
		p.advance(t, time.Second)
		newer = mustAdmit(t, s, keyedOp(s))
		settle(newer)
		p.advance(t, s.identity.Timings.AdmissionBound)
		take("before the admission appears")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	settle(late)
	p.advance(t, s.identity.Timings.PurgeMargin+time.Second)
	take("afterwards", newer, late)
	settle(slow)
	p.advance(t, s.identity.Timings.PurgeMargin+time.Second)
	take("when the slow one settled", slow)

	pending := mustAdmit(t, s, keyedOp(s))
	p.advance(t, 4*24*time.Hour)
	take("while it is pending")
	settle(pending)
	p.advance(t, 5*time.Minute)
	take("five minutes after an outcome that took four days", pending)
}

// A search reads every escalated operation, so an outage would make one for each batch quadratic.
func TestNotices_PostponedBatchesShareOneSearch(t *testing.T) {
	p, tracer := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).withClock(t), &sqlTracer{}
	s := p.open(t, Options{Tracer: tracer})
	countSearches := func() int {
		tracer.sql = nil
		taken, err := s.TakeNotices(t.Context(), []string{driver.EventSettled}, 2, time.Minute)
		if err != nil || len(taken) > 0 {
			t.Fatalf("got %d notifications, and the error %v", len(taken), err)
		}
		isOther := func(sql string) bool { return sql != s.sql["insert_missing_notifications"] }
		return len(slices.DeleteFunc(tracer.sql, isOther))
	}
	countSearches() // creates the cursor
	for range 20 {
		mustAdmit(t, s, keyedOp(s))
	}
	p.advance(t, time.Hour)
	countSearches() // creates the notifications
	p.advance(t, time.Hour)
	if searches := countSearches(); searches != 1 {
		t.Errorf("postponing ten batches took %d searches, want 1", searches)
	}
}
