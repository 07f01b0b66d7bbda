package move

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

func TestMain(m *testing.M) {
	if step, err := strconv.Atoi(os.Getenv("KILL_AT_STEP")); err == nil {
		moveUntilKilled(os.Args[1], os.Args[2], step)
		return
	}
	os.Exit(pgtest.Main(m))
}

// moveUntilKilled runs a move, and kills its own process before a step.
func moveUntilKilled(path, url string, step int) {
	err := Run(context.Background(), path, storeurl.Address{URL: url, Schema: "pawl"}, nil, func(line string) {
		fmt.Println(line)
		step--
		if step == 0 {
			self, _ := os.FindProcess(os.Getpid())
			_ = self.Kill()
			select {}
		}
	})
	if err != nil {
		panic(err)
	}
}

func TestKilledMoveNeverLeavesTwoStores(t *testing.T) { // [A15]
	var states []string
	for step := 3; !slices.Contains(states, "file false, target true"); step++ { // the first two steps only read
		f := newFixture(t)
		f.settle(f.file, f.admit(f.file, newOperation(f.file, "used")), []byte("ok"))
		command := exec.CommandContext(t.Context(), os.Args[0], f.path, f.to.URL)
		command.Env = append(os.Environ(), fmt.Sprint("KILL_AT_STEP=", step))
		out, err := command.CombinedOutput()
		if err == nil || strings.Count(string(out), "\n") != step {
			t.Fatalf("the move wasn't killed at step %d: %v\n%s", step, err, out)
		}

		inFile, inTarget := f.accepts("sqlite:"+f.path), f.accepts(f.to.URL)
		states = append(states, fmt.Sprintf("file %t, target %t", inFile, inTarget))
		want := 1
		if inFile || inTarget {
			want++
		}
		moved := f.move()
		if got := len(f.operations(moved)); got != want {
			t.Errorf("after a kill at step %d, the target has %d operations, want %d", step, got, want)
		}
		_, _, err = f.file.Admit(t.Context(), newOperation(f.file, "late"))
		if !errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), "has moved to the schema pawl") {
			t.Errorf("an instance that still has the file open got %v", err)
		}
	}
	want := []string{"file true, target false", "file false, target false", "file false, target true"}
	if diff := cmp.Diff(want, slices.Compact(states)); diff != "" {
		t.Errorf("which store accepts actions (-want +got):\n%s", diff)
	}
}

func TestMoveKeepsUnusualValues(t *testing.T) {
	for _, major := range pgtest.Versions(t) {
		f := newFixture(t)
		f.to.URL = pgtest.SharedServer(t, major).Database(t)
		scoped := newOperation(f.file, "scopes")
		scoped.Caller.Scopes = []string{"a", "b"}
		f.settle(f.file, f.admit(f.file, scoped), []byte{0, 0xff})
		f.settle(f.file, f.admit(f.file, newOperation(f.file, "empty result")), []byte{})
		erased := f.admit(f.file, newOperation(f.file, "erased"))
		f.settle(f.file, erased, []byte("secret"))
		must.Succeed(f, f.file.Erase(t.Context(), erased.ID, make([]byte, 64)))
		f.admit(f.file, newOperation(f.file, "unsettled"))
		confirmed := f.admit(f.file, newOperation(f.file, "no effect"))
		confirmed.NoEffect = true
		must.Succeed(f, f.file.Change(t.Context(), confirmed.ID, func(
			driver.Operation, time.Time,
		) (driver.Change, error) {
			return driver.Change{Write: true, Next: confirmed}, nil
		}))
		epoch, err := f.file.RaiseEpoch(t.Context())
		must.Succeed(f, err)
		before := f.operations(f.file)

		moved := f.move()
		known, err := moved.Find(t.Context(), erased.ID)
		must.Succeed(f, err)
		want := []any{f.file.Identity(), epoch, before}
		if diff := cmp.Diff(want, []any{moved.Identity(), known.Epoch, f.operations(moved)}); diff != "" {
			t.Errorf("PostgreSQL %d (-file +target):\n%s", major, diff)
		}
	}
}

func TestMoveKeepsFormerGrantLifetime(t *testing.T) { // [P1]
	f := newFixture(t)
	first := f.file.Identity().Timings.MaxGrantLifetime
	for _, lifetime := range []time.Duration{first + time.Hour, first + 2*time.Hour} {
		options := &sqlitestore.Options{Timings: timings.Timings{MaxGrantLifetime: lifetime}, AdoptTimings: true}
		must.Succeed(f, sqlitestore.Migrate(t.Context(), f.path, options))
	}
	before, err := f.file.Find(t.Context(), driver.OperationID{1})
	must.Succeed(f, err)
	after, err := f.move().Find(t.Context(), driver.OperationID{1})
	must.Succeed(f, err)
	want := *before.Limits
	want.Former = []driver.FormerLifetime{{Before: want.Former[1].Before, Max: first}}
	if diff := cmp.Diff(&want, after.Limits); diff != "" {
		t.Errorf("the limits for grants (-want +got):\n%s", diff)
	}
}

func TestMoveSendsEachUndeliveredNotificationOnce(t *testing.T) {
	f := newFixture(t)
	settlesLater := f.admit(f.file, newOperation(f.file, "settles later"))
	settledLate := f.admit(f.file, newOperation(f.file, "not found yet"))
	for _, problem := range []string{"", "status 500"} {
		f.settle(f.file, f.admit(f.file, newOperation(f.file, "sent "+problem)), []byte("ok"))
		if sent := f.takeNotifications(f.file, problem); len(sent) != 1 {
			t.Fatalf("the file had the notifications %q", sent)
		}
	}
	f.settle(f.file, settledLate, []byte("ok"))
	must.Succeed(f, f.file.ChangePace(t.Context(), "chat", func(string, time.Time) string { return "paused" }))

	moved := f.move()
	f.settle(moved, settlesLater, []byte("ok"))
	f.settle(moved, f.admit(moved, newOperation(moved, "new")), []byte("ok"))
	// The search for new operations stays behind the clock by these bounds.
	f.execInTarget("UPDATE pawl.meta SET admission_bound = '0', replication_wait_bound = '0', clock_step_bound = '0'")
	sent := slices.Concat(f.takeNotifications(moved, ""), f.takeNotifications(moved, ""))
	slices.Sort(sent)
	want := []string{
		"new, attempt 1", "not found yet, attempt 1", "sent status 500, attempt 2", "settles later, attempt 1",
	}
	if diff := cmp.Diff(want, sent); diff != "" {
		t.Errorf("the notifications after the move (-want +got):\n%s", diff)
	}
	must.Succeed(f, moved.ChangePace(t.Context(), "chat", func(state string, _ time.Time) string {
		if state != "paused" {
			t.Errorf("the chat's rate limit is %q", state)
		}
		return state
	}))
}

func TestMoveKeepsPauses(t *testing.T) {
	f := newFixture(t)
	must.Succeed(t, admin.Pause(t.Context(), f.file, "paused.kind", "why"))
	must.Succeed(t, f.run())
	paused := must.Value(enginetest.Open(t, f.to.URL).Paused(t.Context()))
	if len(paused) != 1 || paused[0] != "paused.kind" {
		t.Errorf("after the move, the paused kinds are %v", paused)
	}
}

func TestRejectedMoveLeavesFileUsable(t *testing.T) {
	for want, prepare := range map[string]func(*fixture){
		"already has a store": func(f *fixture) { enginetest.Open(f.T, f.to.URL) },
		"a part of one": func(f *fixture) {
			f.accepts(f.to.URL)
			f.execInTarget("DELETE FROM pawl.meta")
		},
		"may still be running": func(f *fixture) {
			n := newOperation(f.file, "running")
			n.Lease = time.Hour
			f.admit(f.file, n)
		},
		"pawl_budgets": func(f *fixture) { f.execInFile("CREATE TABLE pawl_budgets (amount)") },
		"ClockStepBound": func(f *fixture) {
			f.execInFile("UPDATE pawl_operations SET created_at = created_at + 3600000000")
		},
		"encoding is SQL_ASCII": func(f *fixture) {
			f.to.URL = pgtest.SharedServer(f, pgtest.NewestVersion(f)).Database(f, "ENCODING 'SQL_ASCII'")
		},
		"cannot copy the operations": func(f *fixture) { f.execInFile("UPDATE pawl_operations SET reason = char(0)") },
		"accepted 0 of 1 rows": func(f *fixture) {
			f.execInTarget(pgstore.Migration("pawl") + `
				CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
				CREATE TRIGGER skip BEFORE INSERT ON pawl.operations FOR EACH ROW EXECUTE FUNCTION skip()`)
		},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			f.accepts("sqlite:" + f.path)
			prepare(f)
			if err := f.run(); driver.ClassOf(err) == "" || !strings.Contains(err.Error(), want) {
				t.Errorf("the move returned %v", err)
			}
			if !f.accepts("sqlite:" + f.path) {
				t.Error("the file accepts no action")
			}
		})
	}
}

// The sealed file lacks the actions since the move, so a second copy of it could run them again.
func TestSealedFileMovesOnlyOnce(t *testing.T) { // [A15]
	f := newFixture(t)
	abandoned := storeurl.Address{URL: f.to.URL, Schema: "user"}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := Run(ctx, f.path, abandoned, nil, func(line string) {
		if strings.HasPrefix(line, "Copying") {
			cancel()
		}
	})
	if !errors.Is(err, driver.ErrUnavailable) {
		t.Fatalf("the interrupted move returned %v", err)
	}
	must.Succeed(f, f.run())
	f.execInTarget("DROP SCHEMA pawl CASCADE")
	for _, schema := range []string{abandoned.Schema, "pawl", "another"} {
		f.to.Schema = schema
		if err := f.run(); !errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), "has moved to") {
			t.Errorf("a second move, to the schema %s, returned %v", schema, err)
		}
	}
}

func TestMoveWorksThroughPoolerAndWarnsOfOwnTables(t *testing.T) {
	f := newFixture(t)
	f.accepts("sqlite:" + f.path)
	f.execInFile("CREATE TABLE ledger (id INTEGER PRIMARY KEY AUTOINCREMENT)")
	f.to.URL = pgtest.SharedServer(t, pgtest.NewestVersion(t)).Pooler(t, f.to.URL)
	var progress string
	must.Succeed(f, Run(t.Context(), f.path, f.to, nil, func(line string) { progress += line + "\n" }))
	if strings.Count(progress, "Warning") != 1 || !strings.Contains(progress, `"ledger"`) {
		t.Errorf("the progress must have one warning, about the table ledger:\n%s", progress)
	}
	if got := f.operations(enginetest.Open(t, f.to.URL)); len(got) != 1 {
		t.Errorf("the target has %d operations", len(got))
	}
}

// A rehearsal with a backup creates a store with the same identity, but without the actions since the backup.
func TestSealedFileRejectsMovedBackup(t *testing.T) { // [A15]
	f := newFixture(t)
	backup := f.path + ".backup"
	src, err := openSource(t.Context(), f.path)
	must.Succeed(f, err)
	_, err = src.db.ExecContext(t.Context(), "VACUUM INTO ?", backup)
	src.close()
	must.Succeed(f, err)
	rehearsal := storeurl.Address{URL: f.to.URL, Schema: "rehearsal"}
	must.Succeed(f, Run(t.Context(), backup, rehearsal, nil, func(string) {}))
	must.Succeed(f, f.run())

	f.to = rehearsal
	err = f.run()
	if !errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), "has moved to the schema pawl") {
		t.Errorf("a move to the rehearsal's schema returned %v", err)
	}
}
