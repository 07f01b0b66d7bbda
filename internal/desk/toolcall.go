package desk

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file handles the request fields that exist only for MCP tool calls. They link a call to an earlier identical
// call, and record whether the client canceled it or received its outcome.

// checkToolCall validates the tool call fields, and rejects them in a request of any other kind.
func checkToolCall(r Request) error {
	used := r.After != "" || r.Canceled || r.Delivered != "" || r.Exited || r.Agent != "" || r.Directory != ""
	if used && !rules.IsToolKind(r.Intent.Kind) {
		return driver.Errorf(driver.ErrInvalid,
			"agent, directory, exited, after, canceled, and delivered are only for tool calls, "+
				"whose kinds begin with %q; leave them out", rules.ToolKinds)
	}
	if r.Agent != rules.ToolLabel(r.Agent) || r.Directory != rules.ToolLabel(r.Directory) {
		return driver.Errorf(driver.ErrInvalid,
			"agent and directory must each be at most %d bytes of UTF-8, without NUL", rules.MaxToolLabel)
	}
	if r.Delivered != "" &&
		r.Delivered != driver.Succeeded.String() && r.Delivered != driver.NeedsReconciliation.String() {
		return driver.Errorf(driver.ErrInvalid, "delivered must be succeeded or needs_reconciliation")
	}
	return rules.CheckOptionalID("the ID of the earlier request", r.After)
}

// manualRuleFor is like ruleFor, but skips auto-approval rules. It applies to a tool call that follows an earlier
// identical call, which only an approver may allow [T2].
func (all ruleSet) manualRuleFor(i driver.Intent) (rule, error) {
	r, err := slices.DeleteFunc(slices.Clone(all), func(r rule) bool { return r.Free }).ruleFor(i)
	if err != nil {
		return r, errRefused("no_rule",
			"running this call again requires manual approval, and no rule of the kind %s allows that; "+
				"nothing was submitted; add a rule that requires an approver",
			i.Kind)
	}
	return r, nil
}

// annotate applies mark to an existing request, and returns the request's result. It never creates or renews a request.
func (d *Desk) annotate(ctx context.Context, req *driver.Request, mark func(driver.Known) driver.Step) error {
	known, err := d.applyStep(ctx, req.ID, func(known driver.Known) (none driver.Step, _ error) {
		if known.Request == nil {
			return none, errNotFound()
		}
		if !rules.SameAction(d.identity, known, req) {
			return none, nil
		}
		return mark(known), nil
	})
	if err != nil {
		return err
	}
	return d.resultOf(req, known)
}

// markCanceled records that the client of a pending request has canceled its call, or has exited. It adds no log entry,
// because a client that times out every minute would fill the log and trigger a notification each time.
func (d *Desk) markCanceled(known driver.Known, exited bool) driver.Step {
	req := *known.Request
	marked := !req.ExitedAt.IsZero() || !exited && !req.CanceledAt.IsZero()
	if marked || rules.RequestStatus(known) != rules.RequestWaiting {
		return driver.Step{}
	}
	req.CanceledAt = known.Now // older versions show only this mark
	if exited {
		req.ExitedAt = known.Now
	}
	return driver.Step{StoreID: d.identity.StoreID, Request: &req, Grant: known.Grant}
}

// markDelivered records when the client first received the outcome that has this status [T3]. It ignores a report about
// an earlier status, so that a delayed report about a tool's error never counts for a later success.
func (d *Desk) markDelivered(known driver.Known, status string) driver.Step {
	if known.Operation == nil || known.Operation.Status.String() != status {
		return driver.Step{}
	}
	req := *known.Request
	switch {
	case known.Operation.Status == driver.Succeeded && req.DeliveredAt.IsZero():
		req.DeliveredAt = known.Now
	case rules.ToolAnswered(*known.Operation) && req.ErrorDeliveredAt.IsZero():
		req.ErrorDeliveredAt = known.Now
	default:
		return driver.Step{}
	}
	return driver.Step{StoreID: d.identity.StoreID, Request: &req, Grant: known.Grant}
}

// clearCanceled returns the step that undoes markCanceled, or an empty step if the request isn't marked.
func (d *Desk) clearCanceled(known driver.Known) driver.Step {
	if known.Request.CanceledAt.IsZero() {
		return driver.Step{}
	}
	req := *known.Request
	req.CanceledAt = time.Time{}
	req.ExitedAt = time.Time{}
	return driver.Step{StoreID: d.identity.StoreID, Request: &req, Grant: known.Grant}
}
