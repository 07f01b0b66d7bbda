package released

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
)

// requesterConfig is a configuration without its store. Its rules must follow.
const requesterConfig = `
credentials:
  app: {token_file: app.token, principal: app, rights: [execute, operate, on_behalf], requests_per_second: 100000}
`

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

const perDayRules = `
approvals:
  - {kind: payout, up_to: 20.00 USD, free: true, per_day: 10}
  - {kind: payout}
`

// testPerDay sends 50 concurrent requests under an auto-approval rule to two servers of the working tree. Requests
// beyond the daily quota require an approver.
func testPerDay(t *testing.T, binary string) { // [Q12]
	enginetest.Run(t, enginetest.Durable(), func(t *testing.T, store string) {
		dir := deploy(t, binary, store, requesterConfig+perDayRules)
		a, b := serve(t, binary, dir), serve(t, binary, dir)
		want := map[int]int{http.StatusOK: 10, http.StatusAccepted: 40}
		for _, when := range []string{"at first", "repeated at the other server"} {
			if diff := cmp.Diff(want, askConcurrently(50, "payout", autoAmount, a, b)); diff != "" {
				t.Errorf("%s, the responses by status (-want +got):\n%s", when, diff)
			}
			a, b = b, a
		}
		unused := decode[struct{ Grants []any }](t, a.expect(t, http.StatusOK, "alice", "/v1/grants/unused", "").body)
		if len(unused.Grants) != 10 {
			t.Errorf("the store has %d grants, want 10", len(unused.Grants))
		}
	})
}
