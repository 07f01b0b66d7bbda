package released

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// testMove moves the SQLite stores that a release wrote to PostgreSQL [A15].
func (v versions) testMove(t *testing.T) {
	if v.release == releasedtest.First {
		v.moveFirstStore(t)
		return
	}
	folder := deploy(t, v.released, "sqlite:pawl.db", approvalsConfig)
	older := serve(t, v.released, folder)
	seen := seedRequests(t, older, "old-")
	target := v.move(t, folder, older)
	finishRequests(t, serveOn(t, v.current, folder, target), "old-", seen)
	if v.release.AtLeast(releasedtest.Third) {
		v.moveThirdStore(t)
	}
}

// moveFirstStore moves a store that has used and unused keys, stored grants, and signed grants.
func (v versions) moveFirstStore(t *testing.T) {
	folder := deploy(t, v.released, "sqlite:pawl.db", plainConfig)
	write(t, folder, "pawl.db", read(t, "testdata", "store.db"))
	target := v.move(t, folder, serve(t, v.released, folder))
	checkAnswers(t, enginetest.Open(t, target), "grants.keys", "sqlite.json")
}

// moveThirdStore moves quota slots, a retention period, and the audit log.
func (v versions) moveThirdStore(t *testing.T) {
	folder := deploy(t, v.released, "sqlite:pawl.db", thirdConfig)
	older := serve(t, v.released, folder)
	older.ask(t, http.StatusOK, "first", autoAmount)
	older.ask(t, http.StatusOK, "second", autoAmount)
	older.use(t, "first")
	output(t, command(t, folder, v.released, "retain-keys", "mail.send", "24h", "--config", "pawl.yaml"))
	target := v.move(t, folder, older)

	report := output(t, command(t, folder, v.current, "check", "--store", target))
	if !strings.Contains(report, "mail.send") || strings.Contains(report, "run pawl migrate") {
		t.Errorf("the retention of mail.send, a table, or an index is missing:\n%s", report)
	}
	want := map[int]int{http.StatusOK: 4, http.StatusAccepted: 8}
	got := askAtOnce(12, "burst", autoAmount, serveOn(t, v.current, folder, target),
		serveOn(t, v.released, folder, target))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("with 4 quota slots left, the responses by status (-want +got):\n%s", diff)
	}
}

// move moves a folder's store, although an older server still runs on it, and returns the target's URL. It checks that
// the listings stay the same, and that the release rejects the file.
func (v versions) move(t *testing.T, folder string, older *server) (target string) {
	target = enginetest.Postgres.NewURL(t)
	before := v.listings(t, folder, "sqlite:pawl.db")
	output(t, command(t, folder, v.current, "migrate", "--from", "sqlite:pawl.db", "--store", target))
	if diff := cmp.Diff(before, v.listings(t, folder, target)); diff != "" {
		t.Errorf("the listings changed (-file +target):\n%s", diff)
	}

	const task = `{"under": {"key": "late"}, "intent": {"kind": "mail.send", "details": {}}}`
	if r := older.sendOnce("", "alice", "/v1/tasks", task); r.code < http.StatusInternalServerError {
		t.Errorf("a server that still has the file open responded with %v", r)
	}
	for _, line := range []string{"migrate", "check", "invalidate-grants", "serve --dev --listen 127.0.0.1:0"} {
		c := command(t, folder, v.released, append(strings.Fields(line), "--store", "sqlite:pawl.db")...)
		c.Env = append(c.Env, "XDG_DATA_HOME="+folder)
		err := c.Run()
		if err == nil || !strings.Contains(fmt.Sprint(c.Stderr), "has moved to the schema pawl of postgres://") {
			t.Errorf("on the sealed file, pawl %s ended with %v: %s", line, err, c.Stderr)
		}
	}
	return target
}

// listings returns the output of the commands that list and export a store's rows.
func (v versions) listings(t *testing.T, folder, store string) map[string]string {
	printed := map[string]string{}
	run := func(line string) string {
		args := append(strings.Fields(line), "--config", "pawl.yaml", "--store", store)
		printed[line] = output(t, command(t, folder, v.current, args...))
		return printed[line]
	}
	ids := regexp.MustCompile(`"id": ?"([^"]+)"`).FindAllStringSubmatch(run("operations --json"), -1)
	if len(ids) == 0 {
		t.Fatal("the store lists no operations")
	}
	for _, id := range ids {
		run("history --json " + id[1])
	}
	run("operations --csv")
	run("grants --json")
	if v.release != releasedtest.First {
		run("approvals --since 2020-01-01 --role lead --json")
		run("approvals --csv")
	}
	if v.release.AtLeast(releasedtest.Third) {
		run("admin-log --csv")
	}
	return printed
}

// serveOn starts a server with a folder's configuration, but on another store.
func serveOn(t *testing.T, binary, folder, store string) *server {
	write(t, folder, "pawl.yaml", strings.Replace(read(t, folder, "pawl.yaml"), "sqlite:pawl.db", store, 1))
	return serve(t, binary, folder)
}
