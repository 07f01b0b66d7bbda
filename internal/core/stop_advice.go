package core

import (
	"fmt"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// cancelCommand returns the command with which an operator stops an unsent action.
func cancelCommand(operationID string) string {
	return "pawl resolve " + operationID + " failed --reason TEXT"
}

// DescribeNotStopped explains what became of op to a user who has tried to stop its action after admission.
func DescribeNotStopped(op driver.Operation) string {
	switch {
	case rules.IsUnsent(op):
		return "the action wasn't stopped; it hasn't been sent yet, and can still run, even a day later, " +
			"unless an operator stops it with: " + cancelCommand(op.ID.String())
	case op.Status.Settled():
		return fmt.Sprintf("its operation %s already has the outcome %s", op.ID, op.Status)
	}
	return fmt.Sprintf("the action wasn't stopped, and may have been sent; its operation %s is %s", op.ID, op.Status)
}

// HowToStop returns an operator's next step for a fully approved request with this status and
// [rules.ReasonForCaller].
func HowToStop(operationID, status, reason string) string {
	switch {
	case status == rules.RequestApproved:
		return "pawl revoke stops the action if it hasn't started"
	case rules.IsShownAsUnsent(status, reason):
		return "the action is unsent; stop it with: " + cancelCommand(operationID)
	}
	return "the action may have been sent; see: pawl history " + operationID
}
