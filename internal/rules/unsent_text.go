package rules

import (
	"github.com/pawl-go/pawl/driver"
)

// This file decides what users are shown about an action that is admitted, and may or may not have been sent.

// ReasonForCaller returns the reason of op that clients get. To them, Admitted with a reason means that nothing has
// run. A restored backup can still have such a reason, although the action may have been called since [A12].
func ReasonForCaller(op driver.Operation) string {
	if op.Status == driver.Admitted && op.Permits > 0 {
		return ""
	}
	return op.Reason
}

// IsShownAsUnsent reports whether a status and a [ReasonForCaller] prove that an open action hasn't been sent.
func IsShownAsUnsent(status, reason string) bool {
	return status == driver.Admitted.String() && reason != ""
}
