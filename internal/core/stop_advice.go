package core

import (
	"fmt"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/audience"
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

// missedRevisionError returns the error of a withdrawal or a revocation that has missed the live successor in chain.
// That can be the correction of a job that is retried, so the advice to leave it comes first.
func missedRevisionError(chain rules.Chain, missed *driver.Revision, reader audience.Audience) error {
	own, successor := chain.Own(), chain.LiveSuccessor()
	id, _ := rules.SplitRevisionName(successor.Use.Name)
	ifIntended := audience.Text{
		Go:      "ignore this error, whose RevisionInTheWay is that number",
		Command: fmt.Sprintf("repeat the command for %s with --revision %d", rules.Quoted(id), own.Number),
		HTTP:    fmt.Sprintf("repeat the call for %s with the revision %d", rules.Quoted(id), own.Number),
		Console: "leave it",
	}
	text := fmt.Sprintf("%s has ended, but %v; if that is your own correction, or another action, %s",
		rules.Quoted(own.Use.Name), missed, ifIntended.For(reader))
	if isReadable := missed.Name != ""; isReadable && successor.Operation == nil {
		how := audience.Text{
			Go:      "by its name",
			Command: fmt.Sprintf("with --revision %d", missed.Number),
			HTTP:    fmt.Sprintf("with the revision %d", missed.Number),
			Console: "on its own page",
		}
		text += "; otherwise, stop it too, " + how.For(reader)
	}
	return rules.MarkRevision(driver.Errorf(driver.ErrKeyReused, "%s", text), missed.Number)
}
