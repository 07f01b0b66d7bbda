package sqlitestore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// test/released migrates the files that real releases have written.

const formatOfFile = "SELECT timings ->> '$.Version' FROM pawl_meta"

// newOutdatedFile returns a file of an earlier format, with an open operation that has no lease anymore.
func newOutdatedFile(t *testing.T, format int) (path string, op driver.NewOperation) {
	t.Helper()
	path = newPath(t)
	s := openStore(t, path, nil, hooks{})
	issue(t, s, "open")
	op = newOp(s, "open")
	tryAdmit(t, s, "open")
	must.Succeed(t, s.Close())
	for _, match := range regexp.MustCompile(`CREATE INDEX (\w+)`).FindAllStringSubmatch(indexesSQL, -1) {
		execSQL(t, path, "DROP INDEX "+match[1])
	}
	execSQL(t, path, fmt.Sprintf(`
		ALTER TABLE pawl_operations DROP COLUMN no_effect;
		ALTER TABLE pawl_operations DROP COLUMN action;
		ALTER TABLE pawl_requests DROP COLUMN action;
		CREATE TABLE pawl_request_index (hash INTEGER);
		UPDATE pawl_operations SET lease_until = created_at - 1;
		UPDATE pawl_meta SET timings = json_set(timings, '$.Version', %d)`, format))
	return path, op
}

func wantFormat(t *testing.T, path string, want int) {
	t.Helper()
	if got := queryInt(t, path, formatOfFile); got != want {
		t.Errorf("the file has format %d, want %d", got, want)
	}
}

func TestMigration_IndexesOpenOperationsAndSaysSoFirst(t *testing.T) { // [A18, Q13]
	path, op := newOutdatedFile(t, 3)
	var log strings.Builder
	s := openStore(t, path, &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, hooks{})
	wantFormat(t, path, format)
	if !strings.Contains(log.String(), "1 MB of free disk space") {
		t.Errorf("the log is %q", &log)
	}
	found, _, err := s.Match(t.Context(), driver.Pattern{
		Of: driver.AllOperations, Limit: 10,
		Tenants: []string{""}, Kinds: []string{op.Intent.Kind}, Details: []string{op.Intent.Details},
	})
	if err != nil || len(found) != 1 || tryAdmit(t, s, "open") {
		t.Errorf("the search finds %v, error = %v", found, err)
	}
	if n := queryInt(t, path, "SELECT count(*) FROM sqlite_schema WHERE name = 'pawl_request_index'"); n != 0 {
		t.Error("a lookup table remains")
	}
}

func TestMigration_KeepsTheApplicationsObjects(t *testing.T) { // [A18]
	path, _ := newOutdatedFile(t, 1)
	execSQL(t, path, `
		CREATE VIEW names AS SELECT name FROM pawl_operations;
		CREATE TABLE refunds (operation BLOB REFERENCES pawl_operations (id) ON DELETE CASCADE, name TEXT);
		CREATE TRIGGER name_refund AFTER INSERT ON refunds BEGIN UPDATE refunds SET name = (SELECT name FROM names); END;
		INSERT INTO refunds SELECT id, '' FROM pawl_operations`)
	const objects = "SELECT sum(length(sql)) FROM sqlite_schema WHERE name IN ('names', 'refunds', 'name_refund')"
	const pages = "SELECT sum(rootpage) FROM sqlite_schema WHERE name IN ('pawl_operations', 'pawl_requests')"
	before := [2]int{queryInt(t, path, objects), queryInt(t, path, pages)}
	must.Succeed(t, Migrate(t.Context(), path, nil))
	if after := [2]int{queryInt(t, path, objects), queryInt(t, path, pages)}; after != before {
		t.Errorf("the application's objects and the tables' root pages were %v, and are %v", before, after)
	}
	execSQL(t, path, "INSERT INTO refunds SELECT id, '' FROM pawl_operations")
	if n := queryInt(t, path, "SELECT count(*) FROM refunds JOIN pawl_operations ON id = operation "+
		"WHERE refunds.name = 'open'"); n != 2 {
		t.Errorf("%d of 2 refunds have their operation's name", n)
	}
}

func TestMigration_FailureLeavesTheFileAsItWas(t *testing.T) { // [A18, Q5]
	for name, c := range map[string]struct {
		format       int
		damage, want string
	}{
		"lost rules":       {format: 2, damage: "DROP TABLE pawl_guarded_kinds", want: "restore a backup"},
		"lost requests":    {format: 2, damage: "DROP TABLE pawl_requests", want: "restore a backup"},
		"lost quota slots": {format: 3, damage: "DROP TABLE pawl_places", want: "restore a backup"},
		"lost pauses":      {format: 4, damage: "DROP TABLE pawl_guarded_kinds", want: "restore a backup"},
		"lost operations":  {format: 1, damage: "DROP TABLE pawl_operations", want: "restore a backup"},
		"a later format":   {format: format + 1, damage: "SELECT 1", want: "upgrade Pawl"}, // [Q6]
		"an altered table": {format: 3, damage: "ALTER TABLE pawl_grants ADD COLUMN note TEXT", want: "undo the change"},
		"somebody's trigger": {
			format: 3, want: "isn't Pawl's",
			damage: "CREATE TRIGGER t AFTER UPDATE ON pawl_operations BEGIN SELECT raise(FAIL, 'fired'); END",
		},
	} {
		t.Run(name, func(t *testing.T) {
			path, _ := newOutdatedFile(t, c.format)
			execSQL(t, path, c.damage)
			const schema = "SELECT sum(length(sql)) FROM sqlite_schema"
			before := queryInt(t, path, schema)
			wantMisconfigured(t, c.want, Migrate(t.Context(), path, nil))
			wantFormat(t, path, c.format)
			if queryInt(t, path, schema) != before {
				t.Error("the schema has changed")
			}
		})
	}
}

func TestMigration_AddsTheTablesThatHeldNoRule(t *testing.T) {
	path, _ := newOutdatedFile(t, 1)
	for _, table := range []string{"guarded_kinds", "requests", "places", "notices", "admin_log", "retentions"} {
		execSQL(t, path, "DROP TABLE pawl_"+table)
	}
	s := openStore(t, path, nil, hooks{})
	must.Succeed(t, s.Pause(t.Context(), "credit.create", "incident"))
	must.Succeed(t, s.Guard(t.Context(), []string{"payout"}))
	wantFormat(t, path, format)
}

func TestCurrentFormatNeedsEveryTable(t *testing.T) { // [A18]
	for _, table := range []string{"guarded_kinds", "requests", "places", "notices", "admin_log", "retentions"} {
		path := newPath(t)
		must.Succeed(t, openStore(t, path, nil, hooks{}).Close())
		execSQL(t, path, "DROP TABLE pawl_"+table)
		wantMisconfigured(t, "has lost the tables pawl_"+table,
			errorOf(Open(t.Context(), path, nil)), Migrate(t.Context(), path, nil))
	}
}

func TestMigration_CanBeForbidden(t *testing.T) { // [A18]
	path, _ := newOutdatedFile(t, 3)
	mode := storekit.Mode{NoMigration: true}
	wantMisconfigured(t, "pawl migrate", errorOf(Open(t.Context(), path, storekit.WithMode(&Options{}, mode))))
	if facts := must.Value(InspectInMode(t.Context(), path, mode)); len(facts.Problems) != 1 {
		t.Errorf("the problems are %q", facts.Problems)
	}
	facts := must.Value(Inspect(t.Context(), path))
	if len(facts.Problems) != 0 || !strings.Contains(fmt.Sprint(facts.Warnings), "pawl migrate") {
		t.Errorf("for a caller that would migrate, the facts are %+v", facts)
	}
	wantFormat(t, path, 3)
}

func TestMigration_WaitsForCallsInFlight(t *testing.T) { // [A18]
	for name, c := range map[string]struct {
		permits  int
		reportIn time.Duration
		want     error
	}{
		"no permit":       {permits: 0, reportIn: time.Hour},
		"a quick outcome": {permits: 1, reportIn: maxWaitForCalls / 2},
		"a slow call":     {permits: 1, reportIn: time.Hour, want: driver.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path, _ := newOutdatedFile(t, 3)
				execSQL(t, path, fmt.Sprintf(
					"UPDATE pawl_operations SET lease_until = created_at + 60000000, standing = %d", c.permits))
				report := time.AfterFunc(c.reportIn+time.Millisecond, func() {
					execSQL(t, path, "UPDATE pawl_operations SET status = 60, settled_at = created_at")
				})
				defer report.Stop()
				err := Migrate(t.Context(), path, nil)
				if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), "calls in flight (1)") {
					t.Errorf("the error is %v, want %v", err, c.want)
				}
				if c.want != nil {
					wantFormat(t, path, 3)
				}
			})
		})
	}
}

func TestMigration_InterruptionLeavesTheOldFormat(t *testing.T) { // [A18]
	path, _ := newOutdatedFile(t, 3)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	log := slog.New(slog.NewTextHandler(writerFunc(interrupt), nil)) // the announcement is the first line
	if err := Migrate(ctx, path, &Options{Logger: log}); err == nil {
		t.Error("the interrupted migration has succeeded")
	}
	wantFormat(t, path, 3)
	must.Succeed(t, Migrate(t.Context(), path, nil))
}

// A writerFunc is called for each write.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestMigration_DoubtsAStaleFailure(t *testing.T) { // [X4]
	for _, c := range formattest.StaleFailures() {
		path, op := newOutdatedFile(t, 3)
		execSQL(t, path, fmt.Sprintf(`
			UPDATE pawl_operations SET status = %d, settled_at = created_at, takeovers = 1, fence = %d, permitted = %d;
			INSERT INTO pawl_entries SELECT id, 1, created_at, %s FROM pawl_operations`,
			c.Status, c.Fence, c.Permitted, c.EntrySQL()))
		s := openStore(t, path, nil, hooks{})
		if got := must.Value(s.Find(t.Context(), op.ID)).Operation.Permits; got != c.WantPermits {
			t.Errorf("%s: the operation has %d permits, want %d", c.Name, got, c.WantPermits)
		}
	}
}
