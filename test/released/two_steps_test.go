package released

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// testTwoSteps checks that an older server, whose rule needs only a lead, can't complete a request with two steps.
func (v versions) testTwoSteps(t *testing.T) { // [Q22]
	credentials, _, _ := strings.Cut(approvalsConfig, "approvals:")
	store := "sqlite:" + t.TempDir() + "/pawl.db"
	older := serve(t, v.released, deploy(t, v.released, store, credentials+"approvals: [{kind: payout, role: lead}]"))
	current := serve(t, v.current, deploy(t, v.current, store, credentials+
		"approvals: [{kind: payout, role: lead, then_role: finance}]\npeople: {fay: {roles: [finance]}}"))
	current.ask(t, http.StatusAccepted, "t", oneApproverAmount)

	tryOlder := func(when string) {
		for _, person := range []string{"carol", "dora", "fay"} {
			shown := older.sendOnce("", person, "/v1/approvals/t", "")
			if v.release.AtLeast(releasedtest.V03) && person == "carol" && shown.code != http.StatusOK {
				t.Fatalf("the older server doesn't work: %v", shown)
			}
			older.sendOnce("", person, "/v1/answers", fmt.Sprintf(`{"seen": %q, "approve": true}`, shown.Seen))
		}
		if got := current.review(t, "bob", "t"); got.Status != "waiting" {
			t.Fatalf("%s, the older server completed the request: %+v", when, got)
		}
	}
	tryOlder("before the lead's approval")
	current.answer(t, "bob", "t", true)
	tryOlder("after the lead's approval")
	if got := current.answer(t, "fay", "t", true); got.Status != "approved" {
		t.Errorf("after both steps, the request is %+v", got)
	}
}
