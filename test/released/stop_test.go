package released

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

var savedIDsBlock = regexp.MustCompile("pawl admin-log --lost >[^`]*")

// testStoppedStore checks that the previous release neither answers nor starts while a failover has stopped the store,
// and that it continues after the repair.
func (v versions) testStoppedStore(t *testing.T) { // [A23]
	primary := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	standby := primary.Standby(t)
	link := pgtest.NewLink(t, primary)
	f := v.newPauseFixture(t, link.DSN())
	newer := serve(t, v.current, f.dir)
	primary.Reload(t, "synchronous_standby_names", "")
	standby.Stop(t)
	lost := orderRequest("refund", "lost")
	newer.expect(t, http.StatusOK, "alice", "/v1/operations", lost)
	primary.Kill(t)
	standby.Restart(t)
	standby.Promote(t)
	link.PointAt(t, standby)
	standby.Await(t, "SELECT version > 4 FROM pawl.meta")

	if r := f.older.sendOnce("", "alice", "/v1/operations", lost); r.code < http.StatusInternalServerError {
		t.Errorf("the running server of the previous release answered %v", r)
	}
	for _, name := range []string{"serve", "migrate", "check"} {
		restart := command(t, f.dir, v.released, name, "--config", "pawl.yaml")
		out, err := restart.Output()
		if text := fmt.Sprint(string(out), restart.Stderr); err == nil || !strings.Contains(text, "stopped") {
			t.Errorf("pawl %s of the previous release returned %v: %s", name, err, text)
		}
	}

	f.pawl(v.current, "invalidate-grants")
	const definePawl = `pawl() { "$0" "$@" --config pawl.yaml; }` + "\n"
	importSavedIDs := savedIDsBlock.FindString(pagetest.Read(t, "../../docs/operating/restore.md"))
	output(t, command(t, f.dir, "sh", "-ec", definePawl+importSavedIDs, v.current))
	if out := f.pawl(v.current, "resume", "pawl.store"); !strings.Contains(out, "can't know whether") {
		t.Errorf("pawl resume printed %s", out)
	}
	f.older.expect(t, http.StatusOK, "alice", "/v1/operations", orderRequest("refund", "new"))
	f.older.sendAs("alice", "/v1/operations", lost)
	newer.expect(t, http.StatusUnprocessableEntity, "bob", "/v1/operations", lost)
	if got := strings.Join(f.bank.received(), ", "); got != "lost, new" {
		t.Errorf("the provider's calls are %s", got)
	}
}
