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

type answerFlags struct {
	backendFlags
	output
	approver
	ID   string   `arg:"" help:"The request ID, such as ticket-42."`
	More []string `arg:"" optional:"" sep:"none" help:"Additional request IDs, to decide several requests at once."`
	Why  string   `aliases:"reason" help:"The reason for your decision, which is recorded."`
	Seen []string `sep:"none" placeholder:"STRING" help:"Skip the confirmation prompt by passing the seen value from pawl approvals ID. Pass it once for each request."`
}

type (
	approveCommand struct{ answerFlags }
	denyCommand    struct{ answerFlags }
)

// Run says yes.
func (c *approveCommand) Run(ctx context.Context) error { return c.run(ctx, rules.EntryYes) }

// Run says no.
func (c *denyCommand) Run(ctx context.Context) error { return c.run(ctx, rules.EntryNo) }

// wordsFor returns how people say a yes or a no.
func wordsFor(answer string) (verb, done string) {
	if answer == rules.EntryYes {
		return "Approve", "approved"
	}
	return "Deny", "denied"
}

func (c answerFlags) run(ctx context.Context, answer string) error {
	return c.orAgents().open(ctx, func(b backend) error {
		if len(c.More) > 0 {
			return c.answerSeveral(ctx, b, answer)
		}
		return c.answerOne(ctx, b, answer)
	})
}

func (c answerFlags) answerOne(ctx context.Context, b backend, answer string) error {
	r, err := b.Review(ctx, c.ID, c.from().Caller)
	if err != nil {
		return err
	}
	var seen string
	if len(c.Seen) > 0 {
		seen = c.Seen[len(c.Seen)-1]
	}
	if seen != "" && !strings.HasPrefix(seen, r.OperationID) {
		return driver.Errorf(driver.ErrInvalid, "--seen belongs to another request than %q; nothing was answered", r.ID)
	}
	if seen == "" && r.Seen != "" {
		if err := c.confirm(ctx, []approvals.Review{r}, answer); err != nil {
			return err
		}
	}
	r.Seen = cmp.Or(seen, r.Seen)
	r, report, err := c.answer(ctx, b, r, answer, c.Why)
	if err != nil {
		return err
	}
	return c.print(r, report)
}

// answerSeveral continues after a request that it can't decide. Its error has the class of the first such request, unless
// a decision isn't confirmed.
func (c answerFlags) answerSeveral(ctx context.Context, b backend, answer string) error {
	var failures []error
	fail := func(id string, err error) {
		failures = append(failures, err)
		display.Errorf("pawl: %q: %v\n", id, err)
	}
	var list []approvals.Review
	for _, id := range append([]string{c.ID}, c.More...) {
		r, err := b.Review(ctx, id, c.from().Caller)
		switch class := driver.ClassOf(err); {
		case class == driver.ErrNotFound || class == driver.ErrInvalid:
			fail(id, err)
		case err != nil: // it isn't about this request
			return err
		case !slices.ContainsFunc(list, func(other approvals.Review) bool { return other.OperationID == r.OperationID }):
			list = append(list, r)
		}
	}
	named := len(list) + len(failures)
	slices.SortFunc(list, byAsking)
	if err := c.settleSeen(ctx, list, answer); err != nil {
		return err
	}
	answered := api.ReviewList{Approvals: []approvals.Review{}}
	for _, shown := range list {
		r, report, err := c.answer(ctx, b, shown, answer, c.Why)
		if len(answered.Approvals) > 0 && !rules.IsVerdict(err) {
			err = rules.KeepUncertain(err) // [C2] this isn't the command's first write
		}
		if err != nil {
			fail(shown.ID, err)
			continue
		}
		answered.Approvals = append(answered.Approvals, r)
		if !c.JSON {
			_ = display.Raw(report.String()) // the decision is saved, so continue with the other requests
		}
	}
	if err := c.print(answered, nil); err != nil || len(failures) == 0 {
		return err
	}
	class := driver.ClassOf(failures[0])
	if slices.ContainsFunc(failures, rules.IsTemporary) { // [C2] a final error would hide that a decision may count
		class = driver.ErrNotConfirmed
	}
	return driver.Errorf(class, "the answer failed for %d of %d requests; see the lines above", len(failures), named)
}

// settleSeen gives each request its value from --seen. Without that flag, it asks the person.
func (c answerFlags) settleSeen(ctx context.Context, list []approvals.Review, answer string) error {
	if len(c.Seen) == 0 {
		if slices.ContainsFunc(list, func(r approvals.Review) bool { return r.Seen != "" }) {
			return c.confirm(ctx, list, answer)
		}
		return nil
	}
	for i, r := range list {
		at := slices.IndexFunc(c.Seen, func(seen string) bool { return strings.HasPrefix(seen, r.OperationID) })
		if at >= 0 {
			list[i].Seen = c.Seen[at]
		} else if r.Seen != "" {
			return driver.Errorf(driver.ErrInvalid, "no --seen belongs to %q; nothing was answered; pass it for each request", r.ID)
		}
	}
	return nil
}

// confirm shows requests, so that the person answers what was seen.
func (c answerFlags) confirm(ctx context.Context, list []approvals.Review, answer string) error {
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
	if len(list) > 1 { // the warnings may have left the screen
		if err := display.Raw(display.DuplicatesWarning(list)); err != nil {
			return err
		}
	}
	verb, _ := wordsFor(answer)
	if len(list) == 1 {
		display.Printf("\n%s this? Type yes: ", verb)
	} else {
		display.Printf("\n%s these %d requests? Type yes: ", verb, len(list))
	}
	stop := context.AfterFunc(ctx, func() { os.Exit(exitInterrupted) }) // nothing else ends a read from a terminal
	defer stop()
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // the line can lack its end
	if !strings.EqualFold(strings.TrimSpace(line), "yes") {
		return driver.Errorf(driver.ErrInvalid, "nothing was answered; type yes, or in a script, pass --seen from pawl approvals ID --json")
	}
	return nil
}

// answer answers a request as the person saw it. It returns the request as it is then, and a report for the person.
func (a approver) answer(
	ctx context.Context, b backend, shown approvals.Review, answer, why string,
) (_ approvals.Review, report display.Table, _ error) {
	r, err := b.Answer(ctx, api.Answer{
		Seen:    cmp.Or(shown.Seen, shown.OperationID), // without Seen, the refusal says why
		Approve: new(answer == rules.EntryYes),
		Why:     why,
		From:    a.from(),
	})
	if err != nil {
		return r, nil, err
	}
	_, done := wordsFor(answer)
	if shown.YourAnswer == answer {
		done = "already " + done
	}
	const summary = "%q is %s by you. Its status is %s, with %d of %d approvals."
	report = display.Table{{fmt.Sprintf(summary, r.ID, done, r.Status, len(r.Approved), r.People)}}
	if r.After != "" && answer == rules.EntryYes && r.Status != rules.RequestWaiting {
		report = append(report, a.reportOnEarlier(ctx, b, r)...)
	}
	return r, report, nil
}

// reportOnEarlier says how a yes has left the call that a request follows.
func (a approver) reportOnEarlier(ctx context.Context, b backend, r approvals.Review) display.Table {
	earlier, err := b.Review(ctx, r.After, a.from().Caller)
	switch {
	case err != nil: // the answer counts all the same
	case api.ResolvedBy(earlier, r):
		return display.Table{{fmt.Sprintf("The earlier call %q is now recorded as failed.", earlier.ID)}}
	case earlier.Status == string(pawl.StatusNeedsReconciliation):
		return display.Table{{fmt.Sprintf("The earlier call %q stays open for an operator, and blocks nothing.", earlier.ID)}}
	}
	return nil
}

// waiting returns the requests of all pages that wait for an answer, without details. Unless the filter has an order, they
// are in the order of asking.
func (a approver) waiting(ctx context.Context, b backend, f approvals.Filter) ([]approvals.Review, error) {
	var all []approvals.Review
	f.Waiting = true
	f.Limit = 100
	for {
		page, err := b.Reviews(ctx, f, a.from().Caller)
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
		slices.SortFunc(all, byAsking)
	}
	return all, nil
}

// byAsking compares requests by when they were asked. A proxy runs approved calls in that order.
func byAsking(a, b approvals.Review) int {
	return cmp.Or(a.AskedAt.Compare(b.AskedAt), strings.Compare(a.OperationID, b.OperationID))
}
