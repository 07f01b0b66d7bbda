package toolcall

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file pauses a call whose blockers haven't succeeded, and explains that to the agent and the user [T5].
//
// The agent acknowledges the blockers by repeating the paused call after a reply has named them. A reply to any other
// call doesn't count: a host sends all calls of one turn before the model reads their replies.

// acknowledgmentOf returns a token that identifies the blockers and their current states. The process that sends it to
// the agent remembers it. To any other process, the agent presents it in the pawl_again argument.
func acknowledgmentOf(blockers ...approvals.Review) string {
	var parts []string
	for _, r := range blockers {
		sum := sha256.Sum256([]byte(r.OperationID + r.Status + r.Reason))
		parts = append(parts, fmt.Sprintf("skip-%x", sum[:4]))
	}
	return strings.Join(parts, ",")
}

// unacknowledged returns the blockers that keep the job from starting.
func (s jobStatus) unacknowledged() []approvals.Review {
	return slices.DeleteFunc(slices.Clone(s.blockers), func(r approvals.Review) bool {
		return strings.Contains(s.acknowledged, acknowledgmentOf(r))
	})
}

func (s jobStatus) isPaused() bool { return isDue(s.request) && len(s.unacknowledged()) > 0 }

// staysPaused reports whether j is paused and its first blocker is unchanged. A job can be paused until its grant
// expires, and this keeps it from reading its whole queue at each poll.
func (h *Holder) staysPaused(j *job) bool {
	s := j.status()
	if !s.isPaused() || j.hasWaiters() { // a reply needs the current state of all blockers
		return false
	}
	blocker := s.unacknowledged()[0]
	current, err := h.backend.Review(h.lifetime, blocker.OperationID, j.from.Caller)
	return err == nil && acknowledgmentOf(current) == acknowledgmentOf(blocker)
}

// cancellationGrace is how long a host can take to cancel all calls of one turn.
const cancellationGrace = 2 * time.Second

// awaitCancellation delays the reply to a call that is paused behind a canceled one. The host is probably about to
// cancel this call too, and would discard a reply that then counted as read.
func awaitCancellation(ctx context.Context, j *job) {
	wasCanceled := func(r approvals.Review) bool { return r.Reason == canceledReason }
	if s := j.status(); s.isPaused() && slices.ContainsFunc(s.blockers, wasCanceled) {
		wait.Sleep(ctx, cancellationGrace)
	}
}

// describePaused returns the agent's note for a paused call.
func describePaused(s jobStatus) string {
	return fmt.Sprintf("the request %s is approved, but wasn't started, because it is queued behind %s. "+
		"Repeating this call starts it without that work. If it depends on that work, stop and tell the user. "+
		"Only if it is safe to run now, call again with the same arguments and the additional argument %q: %q.",
		s.request.ID, describeBlockers(s.blockers...), againArgument, acknowledgmentOf(s.blockers...))
}

// ExplainDelay returns a note that tells the user why an approved tool call hasn't started, and what to do. It returns
// "" for any other request. list must be able to read the requester's other calls on behalf of reader.
func ExplainDelay(ctx context.Context, list Lister, reader *api.Caller, call approvals.Review) string {
	if !rules.IsToolKind(call.Kind) || !isDue(call) {
		return ""
	}
	q, err := readQueue(ctx, list, reader, call, nil)
	if err != nil {
		text, _ := explainError(err)
		return fmt.Sprintf("The calls that this one may be queued behind can't be read: %s.", text)
	}
	const toStop = "To keep it from running, use pawl revoke."
	blockers := q.blockersOf(call)
	if len(blockers) == 0 {
		return "No recent call that you can read blocks this one. " +
			"If its agent has exited, start the agent, and have it repeat the call. " + toStop
	}
	return fmt.Sprintf("This call is queued behind %s. "+
		"Unless all calls ahead of it succeed, it starts only if the agent repeats the call "+
		"after Pawl has told it what happened. %s "+
		"To record an unknown outcome, or to stop a tool that has exceeded its timeout, use pawl resolve.",
		describeBlockers(blockers...), toStop)
}

// describeBlockers lists requests with their states. It quotes no reason, which could contain a tool's text.
func describeBlockers(blockers ...approvals.Review) string {
	const maxNamed = 10
	var parts []string
	for _, r := range blockers[:min(maxNamed, len(blockers))] {
		parts = append(parts, fmt.Sprintf("the request %s, which %s", r.ID, describeState(r)))
	}
	if len(blockers) > maxNamed {
		parts = append(parts, fmt.Sprintf("%d more that haven't succeeded", len(blockers)-maxNamed))
	}
	return strings.Join(parts, ", and ")
}

func describeState(r approvals.Review) string {
	switch {
	case isDue(r):
		return "is approved but hasn't run"
	case isRunning(r):
		return "has started, and may still be running or waiting for the user's answer"
	case isOverdue(r):
		return "has exceeded its timeout, and may still be running or waiting for the user's answer"
	case statusOf(r) == 0 || statusOf(r) == driver.Failed:
		return rules.StatusPhrase(r.Status, false)
	case r.Reason == canceledReason:
		return "was canceled while it ran"
	case rules.IsToolAnswer(r.Reason):
		return "didn't report success"
	}
	return "has an unknown outcome"
}
