package released

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// A keyHistory is a store in which version 1.12 has run keys of several callers: consumer groups for notify,
// two users for refund, and two services whose numbers haven't collided yet for mail.
type keyHistory struct {
	*testing.T
	dir, store        string
	released, current string
}

func newKeyHistory(t *testing.T, store string) keyHistory {
	h := keyHistory{T: t, dir: t.TempDir(), store: store, current: releasedtest.BuildCurrent(t)}
	h.released = releasedtest.Build(t, releasedtest.Source(t, releasedtest.V112))
	h.want(0, h.released, "migrate --create")
	for _, key := range []string{
		"notify ev-1 email", "notify ev-1 sms", "refund r-1 alice", "refund r-1 bob", "mail 17 shop", "mail 1001 billing",
	} {
		h.wantRun(h.released, key)
	}
	return h
}

// want runs a command on the store, checks its exit code and that its output has each text, and returns that output.
func (h keyHistory) want(code int, binary, line string, texts ...string) string {
	h.Helper()
	c := command(h.T, h.dir, binary, slices.Insert(strings.Fields(line), 1, "--store", h.store)...)
	stdout, _ := c.Output()
	out := fmt.Sprint(string(stdout), c.Stderr)
	isMissing := func(text string) bool { return !strings.Contains(out, text) }
	if c.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, isMissing) {
		h.Fatalf("pawl %s exits with %d, want %d and %q:\n%s", line, c.ProcessState.ExitCode(), code, texts, out)
	}
	return out
}

// runLine returns the command for "KIND KEY CALLER".
func runLine(key string) string {
	f := strings.Fields(key)
	return fmt.Sprintf("run --kind %s --key %s --for %s --details {} --timeout 5s -- echo RAN", f[0], f[1], f[2])
}

func (h keyHistory) wantRun(binary, key string) {
	h.Helper()
	h.want(0, binary, runLine(key), "RAN")
}

func (h keyHistory) checkAfterMigration() {
	h.Helper()
	h.want(6, h.current, runLine("refund r-1 carol"), "first caller")
	for _, key := range []string{"refund r-1 alice", "refund r-1 bob"} {
		if out := h.want(0, h.current, runLine(key)); strings.Contains(out, "RAN\n") {
			h.Errorf("%s has run again", key)
		}
	}
	h.wantRun(h.current, "notify ev-1 push")
	h.want(0, h.current, "operations --key r-1 --kind refund", "alice", "bob")
	if out := h.want(0, h.current, "check", "keys per caller: notify", `"r-1"`); strings.Contains(out, "ev-1") {
		h.Errorf("pawl check lists a declared kind's keys:\n%s", out)
	}
	h.want(0, h.current, "admin-log", "KeysPerCaller from false to true")
}

func TestMigrationAsksAboutKindsWithSeveralCallers(t *testing.T) { // [A19, A20]
	needtest.SecondTier(t, needtest.OlderVersions)
	enginetest.RunParallel(t, enginetest.Durable(), func(t *testing.T, store string) {
		h := newKeyHistory(t, store)
		before := dumpStore(t, store)
		h.want(78, h.current, "migrate", `mail ("billing", "shop")`, `notify ("email", "sms")`, "refund (")
		h.want(78, h.current, "migrate --keys-per-caller notify,mail", `refund ("alice", "bob")`)
		h.want(78, h.current, "check", `"r-1" for "alice"`, `"ev-1" for "sms"`)
		if diff := cmp.Diff(before, dumpStore(t, store)); diff != "" {
			t.Fatalf("the store has changed without an answer (-before +after):\n%s", diff)
		}
		h.want(0, h.current, "migrate --keys-per-caller notify,mial,none",
			"mial has no keys", "the kind mail now runs once", "the kind refund now runs once")
		h.want(0, h.current, "migrate --no-keys-per-caller mial")
		h.checkAfterMigration()
		if strings.HasPrefix(store, "sqlite:") {
			return
		}
		h.wantRun(h.released, "refund r-2 alice")
		write(t, h.dir, "lost.csv", "kind,key,principal,details,status\n"+
			"refund,r-3,alice,{},succeeded\n")
		h.want(0, h.released, "import lost.csv")
		h.want(0, h.current, "migrate")
		h.want(6, h.current, runLine("refund r-2 carol"))
		h.want(6, h.current, runLine("refund r-3 carol"))
	})
}

func TestMoveAsksAboutKindsWithSeveralCallers(t *testing.T) { // [A19, A20]
	needBinaries(t)
	for _, isMigrated := range []bool{false, true} {
		h := newKeyHistory(t, enginetest.SQLite.NewURL(t))
		move := "migrate --from " + h.store
		if isMigrated {
			h.want(0, h.current, "migrate --keys-per-caller notify,none")
		}
		h.store = enginetest.Postgres.NewURL(t)
		if !isMigrated {
			h.want(78, h.current, move, `notify ("email", "sms")`)
			move += " --keys-per-caller notify,none"
		}
		h.want(0, h.current, move)
		h.checkAfterMigration()
	}
}

func TestPrintedMigrationAsksAboutKindsWithSeveralCallers(t *testing.T) { // [A20]
	needBinaries(t)
	h := newKeyHistory(t, enginetest.Postgres.NewURL(t))
	script := h.want(0, h.current, "migrate --print")
	run := func(text string) error {
		db := must.Value(sql.Open("pgx", h.store))
		defer db.Close()
		_, err := db.ExecContext(t.Context(), text)
		return err
	}
	if err := run(script); !strings.Contains(fmt.Sprint(err), "several callers: mail") {
		t.Fatalf("without an answer, the SQL returns %v", err)
	}
	must.Succeed(t, run("SET pawl_migration.keys_per_caller = 'notify,none';"+script))
	h.checkAfterMigration()
}
