package released

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// testSharedNotifications runs the senders of both versions on one store. Only the newer one announces stalls, and
// either can announce the later escalation [E8].
func (v versions) testSharedNotifications(t *testing.T, store string) {
	var mu sync.Mutex
	got, want := map[string]int{}, map[string]int{}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		got[r.Header.Get("webhook-id")]++
	}))
	defer receiver.Close()
	const notify = "notify: {url: %q, secret_file: notify.secret, events: [waiting], allow_addresses: [127.0.0.0/8]}\n"
	dir := deploy(t, v.released, store, plainConfig)
	write(t, dir, "notify.secret", "whsec_"+strings.Repeat("QUJD", 8))
	write(t, dir, "pawl.yaml", read(t, dir, "pawl.yaml")+fmt.Sprintf(notify, receiver.URL))
	older := serve(t, v.released, dir)
	v.migrate(t, dir)
	newer := serve(t, v.current, dir)

	direct := enginetest.Open(t, store)
	awaitAll := func() { // also until each delivery is saved, because a sender that stops before that repeats it
		await(t, "all webhooks have arrived", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(got) >= len(want) && len(must.Value(direct.Notices(t.Context(), 1))) == 0
		})
	}
	var tasks []response
	for i := range 10 {
		task := older.expect(t, http.StatusCreated, "alice", "/v1/tasks",
			fmt.Sprintf(`{"under": {"key": "job-%d"}, "intent": {"kind": "deploy", "details": {}}}`, i))
		must.Succeed(t, direct.Change(t.Context(), must.Value(rules.ParseID(task.Operation.ID)),
			func(op driver.Operation, now time.Time) (driver.Change, error) {
				op.RecoverAt = now.Add(-rules.AnnounceStalledAfter(direct.Identity().Timings))
				return driver.Change{Write: true, Next: op}, nil
			}))
		tasks = append(tasks, task)
		want["stalled_"+task.Operation.ID] = 1
	}
	awaitAll()

	for _, task := range tasks {
		older.expect(t, http.StatusOK, "alice", "/v1/tasks/"+task.Operation.ID+"/report",
			fmt.Sprintf(`{"token": %q, "outcome": {"status": "needs_reconciliation"}}`, task.Task.Token))
		want["waiting_"+task.Operation.ID] = 1
	}
	awaitAll()
	must.Succeed(t, older.stop())
	must.Succeed(t, newer.stop())
	if !maps.Equal(got, want) {
		t.Errorf("got the webhooks %v, want %v", got, want)
	}
}
