package released

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// warnOfSameAction has the older server write two requests for one action. The current server must show a duplicate
// warning, also through the older command, and reject an approval from a user who didn't see that warning [Q13].
func warnOfSameAction(t *testing.T, older, newer installation) {
	ask := func(id string) {
		older.server.expect(t, http.StatusAccepted, "alice", "/v1/approvals",
			fmt.Sprintf(`{"id": %q, %s}`, id, payout(onePerson)))
	}
	refuses := func(s *server, seen string) {
		s.expect(t, http.StatusGone, "carol", "/v1/answers", fmt.Sprintf(`{"seen": %q, "approve": true}`, seen))
	}
	ask("same-1")
	older.server.answer(t, "bob", "same-1", false)
	ask("same-2")
	refuses(newer.server, older.server.review(t, "carol", "same-2").Seen)
	refuses(older.server, newer.server.review(t, "carol", "same-2").Seen)

	approve := command(t, older.folder, older.pawl, "approve", "same-2", "--by", "carol", "--role", "lead")
	approve.Stdin = strings.NewReader("yes\n")
	shown := output(t, approve, "PAWL_SERVER="+newer.server.url, "PAWL_TOKEN="+bearer)
	if !strings.Contains(shown, `"same-1" was denied by "bob"`) || !strings.Contains(shown, "is approved by you") {
		t.Errorf("the released command shows:\n%s", shown)
	}
}
