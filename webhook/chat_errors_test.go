package webhook

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestChat_LogsOnlyKnownErrorCodes(t *testing.T) { // [S2]
	for f, want := range map[failure]string{
		{http.StatusNotFound, "no_service"}:                "status 404 (no_service)\"",
		{http.StatusForbidden, "action_prohibited\n"}:      "status 403 (action_prohibited)\"",
		{http.StatusGone, "channel_is_archived"}:           "status 410 (channel_is_archived); to send it again",
		{http.StatusBadRequest, "hush_word"}:               "status 400\"",
		{http.StatusBadRequest, "invalid_payload: hush"}:   "status 400\"",
		{http.StatusBadRequest, `{"error":"hush"}`}:        "status 400\"",
		{http.StatusNotFound, "Couldn't find the channel"}: "status 404\"",

		teamsError(400, "WorkflowTriggerIsNotEnabled"):    "status 400 (WorkflowTriggerIsNotEnabled)\"",
		teamsError(401, "DirectApiAuthorizationRequired"): "status 401 (DirectApiAuthorizationRequired)\"",
		teamsError(400, "hush"):                           "status 400\"",
	} {
		withChatFixture(t, func(m *chatFixture) {
			m.channel.fail(&f)
			m.start(m.store)
			m.ask("t-1")
			m.wantPosts(time.Minute)
			listed := must.Value(access.Notices(m.Context(), m.store, 10))
			if log := m.log.String(); !strings.Contains(log, want) ||
				strings.Contains(log, "hush") || len(listed) != 1 ||
				!strings.Contains(log, listed[0].Problem) {
				m.Errorf("after %v, the log is %s, and the list %v", f, log, listed)
			}
			m.channel.fail(nil)
			must.Value(access.RetryNotices(m.Context(), m.store))
			m.wantPosts(time.Minute, "asks for approval of `t-1`")
		})
	}
}

// teamsError is a workflow's error response. Its message must never be shown.
func teamsError(status int, code string) failure {
	message := strings.Repeat("hush ", 300)
	return failure{status: status, body: fmt.Sprintf(`{"error": {"code": %q, "message": %q}}`, code, message)}
}
