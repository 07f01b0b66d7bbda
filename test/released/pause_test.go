package released

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// keyRetention is about the shortest keeps_keys_for that the default leases allow.
const keyRetention = 55 * time.Second

const pauseConfig = plainConfig + `
kinds:
  refund: {provider_file: bank.yaml}
  mail: {provider_file: bank.yaml}
  credit:
    call_timeout: 1s
    provider: {atomic_keys: true, same_parameters: true, keeps_keys_for: %v, clock_difference: 1s}
`

const bankFile = `
host: %s
example: {order: "1"}
request: {path: /, json: {order: "{{details.order}}", key: "{{operation_id}}"}, succeeded: [200]}
`

// A bank is a provider that records the orders of its calls.
type bank struct {
	mu     sync.Mutex
	orders []string
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct{ Order string }
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.orders = append(b.orders, call.Order)
	fmt.Fprint(w, "{}")
}

func (b *bank) received() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(slices.Values(b.orders))
}

// A pauseFixture is a store that an older version has created and serves.
type pauseFixture struct {
	*testing.T
	versions
	dir   string
	bank  *bank
	older *server
}

func (v versions) newPauseFixture(t *testing.T, store string) pauseFixture {
	f := pauseFixture{T: t, versions: v, bank: &bank{}}
	provider := httptest.NewServer(f.bank)
	t.Cleanup(provider.Close)
	f.dir = deploy(t, v.released, store, plainConfig)
	write(t, f.dir, "bank.yaml", fmt.Sprintf(bankFile, provider.URL))
	shared, _, _ := strings.Cut(read(t, f.dir, "pawl.yaml"), plainConfig)
	write(t, f.dir, "pawl.yaml", shared+fmt.Sprintf(pauseConfig, keyRetention))
	f.older = serve(t, v.released, f.dir)
	return f
}

func (f pauseFixture) pawl(binary string, args ...string) string {
	return output(f.T, command(f.T, f.dir, binary, append(args, "--config", "pawl.yaml")...))
}

func orderRequest(kind, order string) string {
	return fmt.Sprintf(`{"under": {"key": %q}, "intent": {"kind": %q, "details": {"order": %[1]q}}}`, order, kind)
}

// testPause runs its subtests concurrently, because they mostly wait for the store's clock.
func (v versions) testPause(t *testing.T) {
	var running sync.WaitGroup
	defer running.Wait()
	test := pauseFixture.testLockOut
	if v.release.AtLeast(releasedtest.V19) {
		test = pauseFixture.testSharedPause
	}
	for _, engine := range enginetest.Durable() {
		running.Go(func() {
			t.Run(string(engine), func(t *testing.T) { test(v.newPauseFixture(t, engine.NewURL(t))) })
		})
	}
	for name, reported := range map[string]string{"held": "", "rate-limited": "not_sent", "uncertain": "unknown"} {
		running.Go(func() {
			t.Run("rollback while "+name, func(t *testing.T) {
				v.newPauseFixture(t, enginetest.SQLite.NewURL(t)).testRetriesAfterRollback(reported)
			})
		})
	}
}

// testLockOut checks that the older server sends nothing during a pause, and continues afterward.
func (f pauseFixture) testLockOut() { // [H3]
	t, newer := f.T, serve(f.T, f.current, f.dir)
	f.older.expect(t, http.StatusOK, "alice", "/v1/operations", orderRequest("refund", "before"))
	for _, kind := range []string{"refund", "other"} {
		f.pawl(f.current, "pause", kind, "--reason", "incident 42")
	}
	for _, kind := range []string{"refund", "mail"} {
		r := f.older.sendOnce("", "alice", "/v1/operations", orderRequest(kind, "through the older server"))
		if r.code < http.StatusInternalServerError {
			t.Errorf("during the pause, the older server responds to a %s with %v", kind, r)
		}
	}
	newer.expect(t, http.StatusOK, "alice", "/v1/operations", orderRequest("mail", "mail"))
	held := newer.expect(t, http.StatusAccepted, "alice", "/v1/operations", orderRequest("refund", "held"))
	must.Succeed(t, newer.stop())

	f.pawl(f.current, "resume", "other")
	await(t, "the older server has ignored the due refund for ten seconds", func() bool {
		return strings.Contains(f.pawl(f.current, "operations", "--stalled", "--json"), held.ID)
	})
	if diff := cmp.Diff([]string{"before", "mail"}, f.bank.received()); diff != "" {
		t.Errorf("during the pause, the provider's calls (-want +got):\n%s", diff)
	}

	f.pawl(f.current, "resume", "refund")
	await(t, "the older server has sent the held refund", func() bool { return len(f.bank.received()) > 2 })
	f.older.expect(t, http.StatusOK, "alice", "/v1/operations", orderRequest("refund", "after"))
	if diff := cmp.Diff([]string{"after", "before", "held", "mail"}, f.bank.received()); diff != "" {
		t.Errorf("after the resume, the provider's calls (-want +got):\n%s", diff)
	}
	f.pawl(f.released, "check")
}

// testSharedPause checks that each version holds actions during the other's pause, and can end that pause.
func (f pauseFixture) testSharedPause() { // [H1, H2]
	t, newer := f.T, serve(f.T, f.current, f.dir)
	f.pawl(f.current, "pause", "refund", "--reason", "incident 42")
	f.older.expect(t, http.StatusAccepted, "alice", "/v1/operations", orderRequest("refund", "held by the older"))
	f.older.expect(t, http.StatusOK, "alice", "/v1/operations", orderRequest("mail", "another kind"))
	f.pawl(f.released, "pause", "mail", "--reason", "incident 42")
	newer.expect(t, http.StatusAccepted, "alice", "/v1/operations", orderRequest("mail", "held by the newer"))
	if diff := cmp.Diff([]string{"another kind"}, f.bank.received()); diff != "" {
		t.Errorf("during the pause, the provider's calls (-want +got):\n%s", diff)
	}

	f.pawl(f.released, "resume", "refund")
	f.pawl(f.current, "resume", "mail")
	want := []string{"another kind", "held by the newer", "held by the older"}
	await(t, "the held actions are sent", func() bool { return len(f.bank.received()) >= len(want) })
	if diff := cmp.Diff(want, f.bank.received()); diff != "" {
		t.Errorf("after the resume, the provider's calls (-want +got):\n%s", diff)
	}
	f.pawl(f.released, "check")
}

// testRetriesAfterRollback rolls back in the middle of a drain. Unless reported is empty, the newer server has
// permitted a held action's first call, which has ended with that outcome. The older server must permit a call of an
// unsent action. Once the provider can have forgotten the key of a call that may have arrived, it must permit no other.
func (f pauseFixture) testRetriesAfterRollback(reported string) { // [H2, H3, E5]
	t, newer := f.T, serve(f.T, f.current, f.dir)
	f.pawl(f.current, "pause", "credit", "--reason", "incident 42")
	newer.expect(t, http.StatusConflict, "alice", "/v1/tasks", orderRequest("credit", "held"))
	f.pawl(f.current, "resume", "credit")
	if reported != "" {
		f.attempt(newer, reported)
	}
	must.Succeed(t, newer.stop())
	if reported != "unknown" {
		f.attempt(f.older, "unknown")
	}
	keyExpiry := time.Now().Add(keyRetention)
	await(t, "the key has expired", func() bool { return time.Now().After(keyExpiry) })
	f.requestPermit(f.older, http.StatusConflict)
}

// requestPermit waits until a worker gets the credit's task, and requests a call permit for it.
func (f pauseFixture) requestPermit(s *server, wantStatus int) (path, token string) {
	var recovered struct{ Tasks []response }
	await(f.T, "a worker gets the task", func() bool {
		r := s.expect(f.T, http.StatusOK, "worker", "/v1/tasks/recover", `{"kinds": ["credit"], "limit": 1}`)
		recovered = decode[struct{ Tasks []response }](f.T, r.body)
		return len(recovered.Tasks) > 0
	})
	path, token = "/v1/tasks/"+recovered.Tasks[0].Operation.ID, recovered.Tasks[0].Task.Token
	s.expect(f.T, wantStatus, "worker", path+"/confirm", fmt.Sprintf(`{"token": %q}`, token))
	return path, token
}

// attempt plays a worker whose call of the credit ends with an outcome.
func (f pauseFixture) attempt(s *server, outcome string) {
	path, token := f.requestPermit(s, http.StatusOK)
	s.expect(f.T, http.StatusOK, "worker", path+"/report",
		fmt.Sprintf(`{"token": %q, "outcome": {"status": %q, "reason": "an error"}}`, token, outcome))
}
