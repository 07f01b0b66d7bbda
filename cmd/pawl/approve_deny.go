package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// decisionFlags implements pawl approve and pawl deny. A decision is rules.EntryApproval or rules.EntryDenial.
//
// Each decision carries a "seen" value (Review.Seen), which starts with the request's operation ID and identifies the
// content that the approver reviewed. The backend uses it to reject a decision on a request that has changed since.
// Either the command displays the request and prompts for confirmation, or a script passes the value with --seen.
// Review.Seen is empty unless the request awaits this user's decision. If it is empty, the command doesn't prompt, even
// for a denial that retracts the user's approval.
type decisionFlags struct {
	backendFlags
	outputFlags
	approverFlags
	ID   string   `arg:"" help:"The request ID, such as ticket-42."`
	More []string `arg:"" optional:"" sep:"none" help:"Additional request IDs, to decide several requests at once."`
	Why  string   `aliases:"reason" help:"The reason for your decision, which is recorded."`
	Seen []string `sep:"none" placeholder:"STRING" help:"Skip the confirmation prompt by passing the seen value that pawl approvals ID shows to the same user. Pass it once for each request."`
}

type (
	approveCommand struct{ decisionFlags }
	denyCommand    struct{ decisionFlags }
)

// Help returns the long description that kong adds to --help.
func (decisionFlags) Help() string {
	return `The command shows the requests, oldest first, and prompts once. A decision applies only to the request as it was
displayed.

A script can pass --seen instead, with each seen value from pawl approvals ID --json. That value is valid only for the
user who read it, so without a server, pass the same --by to both commands. If the rule requires a role that the
configuration's people list doesn't give that user, also pass --role to both.

If one of several decisions fails, the others still count, and each failure is printed to standard error. The exit code
is that of the first failure, or 4 if any decision is unconfirmed. With --json, the field approvals lists the decided
requests.`
}

// Run approves the requests.
func (c *approveCommand) Run(ctx context.Context) error { return c.run(ctx, rules.EntryApproval) }

// Run denies the requests.
func (c *denyCommand) Run(ctx context.Context) error { return c.run(ctx, rules.EntryDenial) }

// decisionVerbs returns the words for a decision in the prompt and in the summary.
func decisionVerbs(decision string) (verb, pastTense string) {
	if decision == rules.EntryApproval {
		return "Approve", "approved"
	}
	return "Deny", "denied"
}

func (c decisionFlags) run(ctx context.Context, decision string) error {
	return c.withMCPDefaults().withBackend(ctx, func(b backend) error {
		if len(c.More) > 0 {
			return c.decideSeveral(ctx, b, decision)
		}
		return c.decideOne(ctx, b, decision)
	})
}

func (c decisionFlags) decideOne(ctx context.Context, b backend, decision string) error {
	r, err := b.Review(ctx, c.ID, c.identity().Caller)
	if err != nil {
		return err
	}
	var seen string
	if len(c.Seen) > 0 {
		seen = c.Seen[len(c.Seen)-1]
	}
	if seen != "" && !strings.HasPrefix(seen, r.OperationID) {
		return driver.Errorf(driver.ErrInvalid,
			"--seen belongs to another request, not %q; no decision was recorded", r.ID)
	}
	if seen == "" && r.Seen != "" {
		if err := c.confirm(ctx, []approvals.Review{r}, decision); err != nil {
			return err
		}
	}
	r.Seen = cmp.Or(seen, r.Seen)
	r, report, err := c.sendDecision(ctx, b, r, decision, c.Why)
	if err != nil {
		return err
	}
	return c.print(r, report)
}

// decideSeveral applies one decision to several requests, oldest first, and continues if one of them fails. The
// returned error has the class of the first failure, or ErrNotConfirmed if a failed decision may have been saved.
func (c decisionFlags) decideSeveral(ctx context.Context, b backend, decision string) error {
	var failures []error
	fail := func(id string, err error) {
		failures = append(failures, err)
		display.Eprintf("pawl: %q: %v\n", id, err)
	}
	var list []approvals.Review
	for _, id := range append([]string{c.ID}, c.More...) {
		r, err := b.Review(ctx, id, c.identity().Caller)
		switch class := driver.ClassOf(err); {
		case class == driver.ErrNotFound || class == driver.ErrInvalid:
			fail(id, err)
		case err != nil: // the error isn't specific to this request
			return err
		case !slices.ContainsFunc(list, func(other approvals.Review) bool {
			return other.OperationID == r.OperationID
		}):
			list = append(list, r)
		}
	}
	total := len(list) + len(failures)
	slices.SortFunc(list, compareRequestTime)
	if err := c.applySeenOrConfirm(ctx, list, decision); err != nil {
		return err
	}
	decided := api.ReviewList{Approvals: []approvals.Review{}}
	for _, shown := range list {
		r, report, err := c.sendDecision(ctx, b, shown, decision, c.Why)
		if len(decided.Approvals) > 0 && !rules.IsVerdict(err) {
			err = rules.KeepUncertain(err) // [C2] this isn't the command's first write
		}
		if err != nil {
			fail(shown.ID, err)
			continue
		}
		decided.Approvals = append(decided.Approvals, r)
		if !c.JSON {
			_ = display.Raw(report.String()) // the decision is saved, so continue with the other requests
		}
	}
	if err := c.print(decided, nil); err != nil || len(failures) == 0 {
		return err
	}
	class := driver.ClassOf(failures[0])
	if slices.ContainsFunc(failures, rules.IsTemporary) { // [C2] a final error would imply that nothing was saved
		class = driver.ErrNotConfirmed
	}
	return driver.Errorf(class, "the decision failed for %d of %d requests; see the lines above", len(failures), total)
}

// applySeenOrConfirm sets each request's Seen to the matching --seen value, and fails if a request that the user can
// decide has none. Without --seen, it prompts for confirmation instead.
func (c decisionFlags) applySeenOrConfirm(ctx context.Context, list []approvals.Review, decision string) error {
	if len(c.Seen) == 0 {
		if slices.ContainsFunc(list, func(r approvals.Review) bool { return r.Seen != "" }) {
			return c.confirm(ctx, list, decision)
		}
		return nil
	}
	for i, r := range list {
		at := slices.IndexFunc(c.Seen, func(seen string) bool { return strings.HasPrefix(seen, r.OperationID) })
		if at >= 0 {
			list[i].Seen = c.Seen[at]
		} else if r.Seen != "" {
			return driver.Errorf(driver.ErrInvalid,
				"no --seen value matches %q; no decision was recorded; pass --seen for each request", r.ID)
		}
	}
	return nil
}

// confirm displays the requests, and returns an error unless the user then types "yes".
func (c decisionFlags) confirm(ctx context.Context, list []approvals.Review, decision string) error {
	if c.JSON {
		return driver.Errorf(driver.ErrInvalid, "with --json, pass --seen from pawl approvals ID --json")
	}
	for i, r := range list {
		if len(list) > 1 {
			display.Printf("\n=== Request %d of %d ===\n", i+1, len(list))
		}
		r.Seen = ""
		if err := c.printReview(r); err != nil {
			return err
		}
	}
	if len(list) > 1 { // the warnings may have scrolled off the screen
		if err := display.Raw(display.WarningSummary(list)); err != nil {
			return err
		}
	}
	verb, _ := decisionVerbs(decision)
	if len(list) == 1 {
		display.Printf("\n%s this? Type yes: ", verb)
	} else {
		display.Printf("\n%s these %d requests? Type yes: ", verb, len(list))
	}
	stop := context.AfterFunc(ctx, func() { exit(ctx, exitInterrupted) }) // the read below can't be canceled
	defer stop()
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // accept input without a final newline
	if !strings.EqualFold(strings.TrimSpace(line), "yes") {
		return driver.Errorf(driver.ErrInvalid,
			"no decision was recorded; type yes, or in a script, pass --seen from pawl approvals ID --json")
	}
	return nil
}

// sendDecision submits a decision on the request as it was shown. It returns the updated request and a summary to
// print.
func (a approverFlags) sendDecision(
	ctx context.Context, b backend, shown approvals.Review, decision, why string,
) (_ approvals.Review, report display.Table, _ error) {
	r, err := b.Answer(ctx, api.Answer{
		Seen:    cmp.Or(shown.Seen, shown.OperationID), // the operation ID alone can't add an approval
		Approve: new(decision == rules.EntryApproval),
		Why:     why,
		From:    a.identity(),
	})
	if err != nil {
		return r, nil, err
	}
	_, pastTense := decisionVerbs(decision)
	if shown.YourAnswer == decision {
		pastTense = "already " + pastTense
	}
	const summary = "%q is %s by you. Its status is %s, with %d of %d approvals."
	report = display.Table{{fmt.Sprintf(summary, r.ID, pastTense, r.Status, len(r.Approved), r.People)}}
	if remark := display.AbandonedRemark(r); remark != "" && r.Status == rules.RequestApproved {
		report = append(report, []any{remark})
	}
	if r.WaitsFor != "" && (rules.HasTwoSteps(r.Rule) || r.Rule != shown.Rule) {
		report = append(report, []any{"It still needs " + r.WaitsFor + "."})
	}
	if r.After != "" && decision == rules.EntryApproval && r.Status != rules.RequestWaiting {
		report = append(report, a.describeEarlierCall(ctx, b, r)...)
	}
	return r, report, nil
}

// describeEarlierCall describes how approving r, which retries an agent's tool call, affected the earlier call
// (r.After). It returns nil if there is nothing to report.
func (a approverFlags) describeEarlierCall(ctx context.Context, b backend, r approvals.Review) display.Table {
	earlier, err := b.Review(ctx, r.After, a.identity().Caller)
	switch {
	case err != nil: // the decision is already saved, so only omit this line
	case api.ResolvedBy(earlier, r):
		return display.Table{{fmt.Sprintf("The earlier call %q is now recorded as failed.", earlier.ID)}}
	case earlier.Status == string(pawl.StatusNeedsReconciliation):
		return display.Table{{
			fmt.Sprintf("The earlier call %q stays open for an operator, and blocks nothing.", earlier.ID),
		}}
	}
	return nil
}

// listPending returns the pending requests from all pages, without their details. They are sorted oldest first, unless
// the filter specifies an order.
func (a approverFlags) listPending(ctx context.Context, b backend, f approvals.Filter) ([]approvals.Review, error) {
	var all []approvals.Review
	f.Waiting = true
	f.Limit = 100
	for {
		page, err := b.Reviews(ctx, f, a.identity().Caller)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Approvals {
			r.Details = nil // they can be large
			all = append(all, r)
		}
		if page.Next == "" {
			break
		}
		f.Cursor = page.Next
	}
	if f.Order == "" {
		slices.SortFunc(all, compareRequestTime)
	}
	return all, nil
}

// compareRequestTime orders requests oldest first, which is the order in which pawl mcp runs approved calls.
func compareRequestTime(a, b approvals.Review) int {
	return cmp.Or(a.AskedAt.Compare(b.AskedAt), strings.Compare(a.OperationID, b.OperationID))
}
