package toolcall

import (
	"fmt"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/rules"
)

// A proxy's environment or headers can select another account, such as a live one instead of a test one. An approval
// therefore holds only for the origin that requested it.

// An otherOriginError means that a call's request hasn't started, and that a proxy with another origin made it.
type otherOriginError struct{ request approvals.Review }

func (e otherOriginError) Error() string {
	return "the request " + e.request.ID + " was made in another environment"
}

func (h *Holder) isForeign(r approvals.Review) bool { return !hasOrigin(r, h.options.Origin) }

func (h *Holder) describeOtherOrigin(r approvals.Review) string {
	verb := "deny"
	if r.Status == rules.RequestApproved {
		verb = "revoke"
	}
	return fmt.Sprintf("not run here. The request %s was made in another environment, which can select another "+
		"account, so only a proxy with that environment runs it. Don't repeat the call. Tell the user: only if both "+
		"environments use the same account, add --name %s to pawl mcp; otherwise, the request must end first. %s",
		r.ID, h.options.Name, h.directionsForUser(verb, "requests", r))
}
