package released

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// requesterConfig is a configuration without its store. Its rules must follow.
const requesterConfig = `
credentials:
  app: {token_file: app.token, principal: app, rights: [execute, operate, on_behalf], requests_per_second: 100000}
`

const waitingRules = `
approvals:
  - {kind: payout, up_to: 20.00 USD, free: true}
  - {kind: payout, up_to: 500.00 USD, max_waiting: 3}
  - {kind: payout, people: 2, max_waiting: 3}
`

// onEachStore runs a test with the address of an empty store of each kind that a release has.
func onEachStore(t *testing.T, release releasedtest.Release, test func(t *testing.T, store string)) {
	engines := []enginetest.Engine{enginetest.SQLite, enginetest.Postgres}
	if release != releasedtest.V01 {
		engines = append(engines, enginetest.MongoDB)
	}
	enginetest.Run(t, engines, test)
}

// testQuotaTables checks that an older server works with the quota tables until a rule that uses them locks it out.
func (v versions) testQuotaTables(t *testing.T) {
	if v.release == releasedtest.V01 {
		onEachStore(t, v.release, v.testLockoutV01)
		return
	}
	onEachStore(t, v.release, v.testLockoutV02)
}

func (v versions) testLockoutV01(t *testing.T, store string) {
	dir := deploy(t, v.released, store, plainConfig)
	older := serve(t, v.released, dir)
	v.migrateWhileServing(t, dir, older)
	newer := serve(t, v.current, dir)
	must.Succeed(t, requireCounting(t, store))
	v.checkLockedOut(t, dir, older, newer)
}

func (v versions) testLockoutV02(t *testing.T, store string) { // [Q10]
	dir := deploy(t, v.released, store, requesterConfig+waitingRules)
	older, newer := serve(t, v.released, dir), serve(t, v.current, dir)
	if !strings.HasPrefix(store, "mongodb:") { // it needs no new collection
		err := requireCounting(t, store)
		if driver.ClassOf(err) != driver.ErrMisconfigured || !strings.Contains(err.Error(), "run pawl migrate") {
			t.Fatalf("before the migration, RequireCounting returns %v", err)
		}
	}
	v.migrateWhileServing(t, dir, older)

	statuses := askConcurrently(12, "waiting", oneApproverAmount, older, newer)
	if statuses[http.StatusAccepted] != 3 {
		t.Errorf("under a limit of 3, both versions together respond with %v", statuses)
	}
	newer.ask(t, http.StatusAccepted, "another rule", twoApproverAmount)
	older.ask(t, http.StatusOK, "before", autoAmount)

	must.Succeed(t, requireCounting(t, store))
	r := older.sendOnce("", "alice", "/v1/approvals", fmt.Sprintf(`{"id": "after", %s}`, payout(autoAmount)))
	if r.code/100 != 5 {
		t.Errorf("after the rule, the released server responds to a free request with %v", r)
	}
	newer.expect(t, http.StatusNotFound, "alice", "/v1/approvals/after", "")
	newer.useGrant(t, "before")
	v.checkLockedOut(t, dir, older, newer)
}

// migrateWhileServing adds the new tables, which must not break an older version's server or commands.
func (v versions) migrateWhileServing(t *testing.T, dir string, older *server) {
	output(t, command(t, dir, v.current, "migrate", "--config", "pawl.yaml"))
	for _, name := range []string{"migrate", "check", "purge"} {
		output(t, command(t, dir, v.released, name, "--config", "pawl.yaml"))
	}
	older.expect(t, http.StatusCreated, "alice", "/v1/tasks", keyedTaskBody("beside"))
}

func (v versions) checkLockedOut(t *testing.T, dir string, older, newer *server) {
	r := older.sendOnce("", "alice", "/v1/tasks", keyedTaskBody("after"))
	if r.code/100 != 5 {
		t.Errorf("after the rule, the released server responds to a key with %v", r)
	}
	newer.expect(t, http.StatusCreated, "alice", "/v1/tasks", keyedTaskBody("after"))
	for _, name := range []string{"migrate", "check", "purge", "serve"} {
		c := command(t, dir, v.released, name, "--config", "pawl.yaml")
		out, err := c.Output()
		printed := fmt.Sprint(string(out), c.Stderr)
		if err == nil ||
			!strings.Contains(printed, "upgrade Pawl") && !strings.Contains(printed, "this program knows version 1") {
			t.Fatalf("after the rule, the released pawl %s returns %v: %s", name, err, printed)
		}
	}
}

func keyedTaskBody(key string) string {
	return fmt.Sprintf(`{"under": {"key": %q}, "intent": {"kind": "credit.create", "details": {}}}`, key)
}

// requireCounting turns the rule on, as the working tree does it.
func requireCounting(t *testing.T, address string) error {
	var store interface {
		driver.Store
		driver.Counter
	}
	var err error
	quiet := slog.New(slog.DiscardHandler)
	generous := timingstest.Generous(timings.Timings{})
	switch scheme, path, _ := strings.Cut(address, ":"); scheme {
	case "sqlite":
		store, err = sqlitestore.Open(t.Context(), path, &sqlitestore.Options{Timings: generous, Logger: quiet})
	case "mongodb":
		store, err = mongostore.Open(t.Context(), address, &mongostore.Options{Timings: generous, Logger: quiet})
	default:
		store, err = pgstore.Open(t.Context(), address, &pgstore.Options{Timings: generous, Logger: quiet})
	}
	must.Succeed(t, err)
	defer store.Close()
	return store.RequireCounting(t.Context())
}

// askConcurrently sends n requests with different IDs, spread over some servers. It returns how often each status came
// back.
func askConcurrently(n int, prefix, amount string, servers ...*server) map[int]int {
	responses := make([]response, n)
	var asking sync.WaitGroup
	for i := range responses {
		asking.Go(func() {
			body := fmt.Sprintf(`{"id": "%s-%d", %s}`, prefix, i, payout(amount))
			responses[i] = servers[i%len(servers)].send("/v1/approvals", body)
		})
	}
	asking.Wait()
	statuses := map[int]int{}
	for _, r := range responses {
		statuses[r.code]++
	}
	return statuses
}
