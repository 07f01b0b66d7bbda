package toolrecord

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/rules/reasons"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// This file tells the approver of a tool call about the caller's other calls [T7]. Pawl can't know which calls depend
// on each other, so it only states facts. They change while the call is pending, so they are never stored.

const (
	// maxCallsRead limits each of the three reads in readOtherCalls.
	maxCallsRead = 50

	maxCallsShown   = 3 // for each type of warning
	maxExcerptChars = 100
)

// A Reviewer is a user who reads a pending request.
type Reviewer struct {
	Store    driver.Store
	Identity *driver.Identity
	CanRead  func(driver.Known) bool
}

// Warnings returns the warnings about a pending tool call, or nil for another kind. They cover the caller's calls to
// all MCP servers, but name only those that the user can read [S1].
func (r Reviewer) Warnings(ctx context.Context, call *driver.Request) ([]string, error) {
	if !rules.IsToolKind(call.Intent.Kind) {
		return nil, nil
	}
	others, err := r.readOtherCalls(ctx, call)
	if err != nil {
		return nil, err
	}
	var warnings []string
	failures := others.failuresAt(call, time.Time{})
	for i, failure := range failures[:min(len(failures), maxCallsShown)] {
		subject := "An earlier call "
		if i == 0 {
			subject = "The agent's previous call "
		}
		warnings = append(warnings, subject+r.describeCall(failure))
	}
	if same := others.sameButForKey(call); len(same) > 0 {
		warnings = append(warnings, "This call differs only in its idempotency key from a call that "+
			r.describeCall(slices.MaxFunc(same, compareRequestTimes)))
	}
	overtaken := others.overtakenBy(call)
	for _, other := range overtaken[:min(len(overtaken), maxCallsShown)] {
		warnings = append(warnings, "This call can run before a call that "+r.describeCall(other))
	}
	if more := len(overtaken) - maxCallsShown; more > 0 {
		warnings = append(warnings, fmt.Sprintf("This call can also run before %d more.", more))
	}
	if others.incomplete {
		warnings = append(warnings, "The agent has too many requests to check them all. An older call can be open, "+
			"or can have failed.")
	}
	return warnings, nil
}

// otherCalls are a caller's tool calls, apart from the one that is displayed.
type otherCalls struct {
	open       []driver.Known // oldest request first
	succeeded  []driver.Known
	failed     []driver.Known // ended without a success, the last to end first
	incomplete bool           // an open call, or the last one that ended, may be missing
}

// readOtherCalls reads the caller's pending, approved, and newest requests. The stages are in the order in which a
// request passes through them, so that one that advances meanwhile is still found.
func (r Reviewer) readOtherCalls(ctx context.Context, call *driver.Request) (otherCalls, error) {
	const anyStage driver.Stage = 0
	found := map[driver.OperationID]driver.Known{}
	hasOlder := map[driver.Stage]bool{}
	for _, stage := range []driver.Stage{driver.StageWaiting, driver.StageApproved, anyStage} {
		filter := driver.RequestFilter{Stage: stage, Principals: []string{call.For.Principal}, Limit: maxCallsRead}
		page, err := r.Store.Requests(ctx, filter)
		if err != nil {
			return otherCalls{}, err
		}
		hasOlder[stage] = page.Next != ""
		for _, known := range page.Items {
			req := known.Request
			if req.ID != call.ID && req.For.SameIdentity(call.For) && rules.IsToolKind(req.Intent.Kind) {
				found[req.ID] = known
			}
		}
	}
	calls := r.classifyCalls(slices.SortedFunc(maps.Values(found), compareRequestTimes))
	hasEndedCall := len(found) > len(calls.open)
	calls.incomplete = hasOlder[driver.StageWaiting] || hasOlder[driver.StageApproved] ||
		hasOlder[anyStage] && !hasEndedCall
	return calls, nil
}

// classifyCalls takes a caller's calls, oldest request first.
func (r Reviewer) classifyCalls(all []driver.Known) (calls otherCalls) {
	for _, known := range all {
		switch {
		case r.isOpenCall(known):
			calls.open = append(calls.open, known)
		case rules.RequestStatus(r.Identity, known) == driver.Succeeded.String():
			calls.succeeded = append(calls.succeeded, known)
		case known.Operation != nil && rules.ReasonOf(*known.Operation).Cause == reasons.ToolWithdrawn:
			// The approver needs the failure that made Pawl withdraw it.
		default:
			calls.failed = append(calls.failed, known)
		}
	}
	slices.SortStableFunc(calls.failed, func(a, b driver.Known) int { return endOfCall(b).Compare(endOfCall(a)) })
	return calls
}

// failuresAt returns the unsuccessful calls that no success has followed. A success counts only if it was requested
// after the failure, on the server of the failure or of call. Otherwise, it can't be the correction, and may belong to
// another job. If t isn't zero, the success must also have been requested before t.
func (calls otherCalls) failuresAt(call *driver.Request, t time.Time) []driver.Known {
	server := parseCallDetails(call).Server
	return slices.DeleteFunc(slices.Clone(calls.failed), func(failure driver.Known) bool {
		servers := []string{server, parseCallDetails(failure.Request).Server}
		end := endOfCall(failure)
		return slices.ContainsFunc(calls.succeeded, func(success driver.Known) bool {
			askedAt := success.Request.AskedAt
			return !askedAt.Before(end) && (t.IsZero() || askedAt.Before(t)) &&
				slices.Contains(servers, parseCallDetails(success.Request).Server)
		})
	})
}

// keyArgument matches a tool's own idempotency key in canonical JSON, and captures what precedes its value.
var keyArgument = regexp.MustCompile(`(?i)([{,]"[\w-]*idempotency[_-]?(?:key|token)":")[^"\\]*"`)

// sameButForKey returns the calls that may have run or can still run, and differ from call only in the tool's own
// idempotency keys. If a model invents a new key for its retry, neither Pawl nor the provider sees a duplicate.
func (calls otherCalls) sameButForKey(call *driver.Request) (same []driver.Known) {
	details := call.Intent.Details
	at := keyArgument.FindStringSubmatchIndex(details)
	if at == nil {
		return nil
	}
	unresolved := slices.DeleteFunc(slices.Clone(calls.failed), func(known driver.Known) bool {
		return known.Operation == nil || known.Operation.Status.Settled()
	})
	withoutKeys := func(details string) string { return keyArgument.ReplaceAllString(details, `$1"`) }
	start, wanted := details[:at[3]], withoutKeys(details) // comparing the start spares most calls the search
	for _, other := range slices.Concat(calls.open, calls.succeeded, unresolved) {
		theirs := other.Request.Intent.Details
		if theirs != details && strings.HasPrefix(theirs, start) && withoutKeys(theirs) == wanted {
			same = append(same, other)
		}
	}
	return same
}

// overtakenBy returns the open calls that call wouldn't wait for if it were approved now.
//
// Running before a later call that is still pending is what the agent asked for, so that counts only after a failure.
// The later call can then be the correction, which the agent sent before it repeated this call.
func (calls otherCalls) overtakenBy(call *driver.Request) (overtaken []driver.Known) {
	followsFailure := len(calls.failuresAt(call, call.AskedAt)) > 0
	for _, other := range calls.open {
		isPending := rules.IsWaiting(other)
		isLater := other.Request.AskedAt.After(call.AskedAt)
		sharesQueue := parseCallDetails(other.Request).Server == parseCallDetails(call).Server
		isAwaited := sharesQueue && !isPending && (!isLater || isRunningCall(other)) // [T1]
		if !isAwaited && (followsFailure || !isLater || !isPending) {
			overtaken = append(overtaken, other)
		}
	}
	return overtaken
}

func compareRequestTimes(a, b driver.Known) int {
	return rules.NewestFirst(rules.PositionOf(b), rules.PositionOf(a))
}

func (r Reviewer) isOpenCall(known driver.Known) bool {
	status := rules.RequestStatus(r.Identity, known)
	return status == rules.RequestWaiting || status == rules.RequestApproved ||
		known.Operation != nil && known.Operation.Status.Open()
}

// isRunningCall reports whether a process is calling the tool. An operation with a reason awaits another attempt.
func isRunningCall(known driver.Known) bool {
	op := known.Operation
	return op != nil && op.Status == driver.Admitted && rules.ReasonForCaller(*op) == ""
}

// endOfCall returns when a call ended. Resolving it later doesn't change that time.
func endOfCall(known driver.Known) time.Time {
	switch op := known.Operation; {
	case op == nil || op.Status == driver.Revoked && rules.LastEntry(known.Request).Type == rules.EntryExpired:
		log := rules.LogWithExpiry(known)
		return log[len(log)-1].At
	case op.Status == driver.Revoked || op.Status == driver.Succeeded:
		return op.SettledAt
	default:
		return EndedAt(*op)
	}
}

// describeCall returns a call's state, and, if the user can read it, its ID, its arguments, and any reason.
func (r Reviewer) describeCall(known driver.Known) string {
	const layout = "2006-01-02 15:04 UTC"
	text := r.describeCallState(known)
	switch exitedAt := known.Request.ExitedAt; {
	case !r.isOpenCall(known):
		text += " (" + endOfCall(known).UTC().Format(layout) + ")"
	case !exitedAt.IsZero():
		text += " (its agent exited at " + exitedAt.UTC().Format(layout) + ")"
	}
	if !r.CanRead(known) {
		return text + ". You can't read that call."
	}
	req := known.Request
	text += fmt.Sprintf(": %s %s", req.Use.Name, excerpt(string(parseCallDetails(req).Arguments)))
	if op := known.Operation; op != nil && op.Reason != "" {
		text += fmt.Sprintf(", with the reason %q", excerpt(op.Reason))
	}
	return lookalike.Reveal(text + ".")
}

func (r Reviewer) describeCallState(known driver.Known) string {
	switch status := rules.RequestStatus(r.Identity, known); status {
	case rules.RequestWaiting:
		return "is awaiting approval"
	case rules.RequestApproved:
		return "is approved but hasn't run"
	case driver.Admitted.String(), driver.Unknown.String():
		return "hasn't finished"
	case driver.NeedsReconciliation.String():
		if reasons.Parse(known.Operation.Reason).IsToolAnswer() {
			return "returned an error, so it may have failed"
		}
		return "has an unknown outcome"
	default:
		return rules.StatusPhrase(status, false)
	}
}

// callDetails is the part of a tool call's details that the warnings use.
type callDetails struct {
	Server    string         `json:"server"`
	Arguments jsontext.Value `json:"arguments"`
}

func parseCallDetails(req *driver.Request) (details callDetails) {
	_ = json.Unmarshal([]byte(cmp.Or(req.Ordered, req.Intent.Details)), &details) // a client can send other details
	return details
}

func excerpt(text string) string {
	if start := fmt.Sprintf("%.*s", maxExcerptChars, text); start != text {
		return start + "…"
	}
	return text
}
