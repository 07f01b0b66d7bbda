package admin

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// addOtherRecords completes o, the view of op, with what its log and the other revisions show [A24].
func (o *Operation) addOtherRecords(
	ctx context.Context, s driver.Store, op driver.Operation, log []driver.Entry,
) error {
	chain, err := core.FindChain(ctx, s, driver.Known{Operation: &op})
	if err != nil {
		return err
	}
	everything := rules.View{Store: new(s.Identity())}
	o.OtherRevision = everything.DescribeOther(chain, func(rules.Link) bool { return true })

	other := chain.LiveOther()
	if op.Status == driver.Succeeded && other != nil && other.HasSucceeded() {
		o.DuplicateSuspected = append(o.DuplicateSuspected, "two revisions have succeeded")
	}
	dispute, err := core.FindDispute(ctx, s, op, log, chain)
	if err != nil {
		return err
	}
	o.Repaired = dispute.IsClosed()
	o.ProbableCause = probableCause(op, log, dispute, other != nil)
	return nil
}

// probableCause explains a suspected duplicate, or returns "".
func probableCause(op driver.Operation, log []driver.Entry, dispute rules.Dispute, hasLiveOther bool) string {
	switch {
	case dispute.IsClosed():
		return "an operator has repaired this, so don't undo anything again"
	case dispute.IsRepaired:
		return "a report followed an operator's repair, and is probably about what the operator undid; " +
			"don't undo or pay anything because of it, but check that the provider has what the repair left"
	case rules.WasReversed(op, log):
		return "the action succeeded and was reported as failed later; if it was a payment or refund, " +
			"the money probably came back, and wasn't paid twice; check its status at the provider"
	case op.Status == driver.Succeeded && hasLiveOther:
		return "a correction followed a failure that has turned out to be a success, so it may have happened twice; " +
			"search the provider's records for both operation IDs, and undo one only if both still stand"
	case rules.FailureOvertookSuccess(op, log):
		return "the provider reported a failure and then a success, possibly out of order; " +
			"if it was a payment or refund, the money probably came back; check its status at the provider"
	}
	return ""
}
