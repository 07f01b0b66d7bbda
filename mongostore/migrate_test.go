package mongostore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// test/released migrates the stores that real releases have written.

func setFormat(t *testing.T, s *Store, format int) {
	must.Value(s.updateSettings(t.Context(), func(m *settings, _ time.Time) bool {
		m.Format = format
		return true
	}))
}

// outdate makes the store look like one of a format that was never migrated.
func outdate(t *testing.T, s *Store, format int) {
	setFormat(t, s, format)
	must.Value(s.db.Collection(s.options.Collection).DeleteOne(t.Context(), doc("_id", migrationID)))
}

func formatOf(t *testing.T, s *Store) int {
	return must.Value(s.readSettings(t.Context())).Settings.Format
}

func testMigrationRunsOnlyIfAllowed(t *testing.T, uri string) { // [A18]
	running, _ := openFaulty(t, uri, Options{wait: noWait})
	equal(t, "a new store's format", formatOf(t, running), format)
	outdate(t, running, 1)
	forbidden := storekit.WithMode(&Options{}, storekit.Mode{NoMigration: true})
	_, err := Open(t.Context(), uri, forbidden)
	wantError(t, err, driver.ErrMisconfigured, "pawl migrate")
	equal(t, "the problems", len(must.Value(Inspect(t.Context(), uri, forbidden)).Problems), 1)
	warnings := fmt.Sprint(must.Value(Inspect(t.Context(), uri, nil)).Warnings)
	equal(t, "whether Inspect warns", strings.Contains(warnings, "pawl migrate"), true)
	equal(t, "the format before the migration", formatOf(t, running), 1)
	openFaulty(t, uri, Options{})
	equal(t, "the format after Open", formatOf(t, running), format)
	admit(t, running, keyedOp(running, "afterward"))

	setFormat(t, running, 3) // as a resume by version 1.11 left it
	must.Succeed(t, must.Value(Open(t.Context(), uri, forbidden)).Close())
	must.Succeed(t, running.Guard(t.Context(), []string{"payout"}))
	must.Succeed(t, running.Pause(t.Context(), "payout", "incident"))
	equal(t, "the format after a rule and a pause", formatOf(t, running), 3)
	must.Succeed(t, Migrate(t.Context(), uri, nil))
	equal(t, "the format after Migrate", formatOf(t, running), format)

	setFormat(t, running, format+1)
	wantError(t, Migrate(t.Context(), uri, nil), driver.ErrMisconfigured, "upgrade Pawl") // [Q6]
}

// Format 4 is also that of a paused store that was never migrated.
func testMigrationDoubtsAStaleFailureOnce(t *testing.T, uri string) { // [X4]
	s, _ := openFaulty(t, uri, Options{})
	for _, c := range formattest.StaleFailures() {
		id := admit(t, s, keyedOp(s, c.Name)).ID
		must.Succeed(t, s.Change(t.Context(), id, func(o driver.Operation, now time.Time) (driver.Change, error) {
			o.Status = c.Status
			o.SettledAt = now
			o.Takeovers = 1
			o.Fence = c.Fence
			o.Permitted = c.Permitted
			return driver.Change{Write: true, Next: o, Entries: []driver.Entry{c.Entry}}, nil
		}))
	}
	for range 2 {
		outdate(t, s, 4)
		openFaulty(t, uri, Options{})
		for _, c := range formattest.StaleFailures() {
			equal(t, c.Name, find(t, s, keyedOp(s, c.Name)).Operation.Permits, c.WantPermits)
		}
	}
}
