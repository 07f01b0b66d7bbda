package released

import (
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

const perDayRules = `
approvals:
  - {kind: payout, up_to: 20.00 USD, free: true, per_day: 10}
  - {kind: payout}
`

// testPerDay sends 50 concurrent requests under an auto-approval rule to two servers of the working tree. Requests
// beyond the daily quota require an approver.
func testPerDay(t *testing.T, binary string) { // [Q12]
	onEachStore(t, releasedtest.V02, func(t *testing.T, store string) {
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
