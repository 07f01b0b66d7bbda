package rules

import (
	"fmt"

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

// cancelCommand returns the command with which an operator stops an unsent action.
func cancelCommand(operationID string) string {
	return "pawl resolve " + operationID + " failed --reason TEXT"
}

// DescribeNotStopped explains what became of op to a user who has tried to stop its action after admission.
func DescribeNotStopped(op driver.Operation) string {
	switch {
	case IsUnsent(op):
		return "the action wasn't stopped; it hasn't been sent yet, and can still run unless an operator stops it " +
			"with: " + cancelCommand(op.ID.String())
	case op.Status.Settled():
		return fmt.Sprintf("its operation %s already has the outcome %s", op.ID, op.Status)
	}
	return fmt.Sprintf("the action wasn't stopped, and may have been sent; its operation %s is %s", op.ID, op.Status)
}

// HowToStop returns an operator's next step for a fully approved request with this status and [ReasonForCaller].
func HowToStop(operationID, status, reason string) string {
	switch {
	case status == RequestApproved:
		return "pawl revoke stops the action if it hasn't started"
	case IsShownAsUnsent(status, reason):
		return "the action is unsent; stop it with: " + cancelCommand(operationID)
	}
	return "the action may have been sent; see: pawl history " + operationID
}
