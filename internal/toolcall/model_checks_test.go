package toolcall

import (
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/internal/rules"
)

// checkStart checks that c's tool may start in p now.
func (h *history) checkStart(p *process, c *modelCall) {
	if c.approvedAt.IsZero() || !c.startedAt.IsZero() {
		h.Errorf("T2: %d runs twice, or without approval", c.n)
	}
	if !p.active {
		h.Errorf("T6: an idle session starts %d", c.n)
	}
	for _, other := range h.actions {
		if other.executing && (other.process == p || time.Since(other.startedAt) < modelTimeout) {
			h.Errorf("T1: %d starts while %d runs", c.n, other.n)
		}
		if !h.isQueuedBehind(c, other) {
			continue
		}
		continuedWithout := func(earlier *modelCall) bool {
			return earlier.hasAcknowledged(other) && !earlier.startedAt.IsZero() && earlier.startedAt.Before(c.askedAt)
		}
		if !c.hasAcknowledged(other) && !slices.ContainsFunc(h.actions, continuedWithout) {
			h.Errorf("T5: %d starts, although %d hasn't succeeded, and the agent wasn't told", c.n, other.n)
		}
	}
}

// isQueuedBehind reports whether c has had to wait for other, and other hasn't succeeded.
func (h *history) isQueuedBehind(c, other *modelCall) bool {
	if other == c || other.approvedAt.IsZero() || other.succeeded {
		return false
	}
	end := h.endOf(other)
	if other.n < c.n {
		return end.IsZero() || end.After(c.askedAt)
	}
	return !other.startedAt.IsZero() && (end.IsZero() || end.After(c.approvedAt))
}

// endOf returns when a call ended, or zero. A tool doesn't notice if that happens while it awaits an answer.
func (h *history) endOf(c *modelCall) time.Time {
	if !c.endedAt.IsZero() || c.startedAt.IsZero() || c.executing {
		return c.endedAt
	}
	end := c.process.stoppedAt
	timeout := c.startedAt.Add(modelTimeout)
	if !h.options.ForwardCancel && (end.IsZero() || timeout.Before(end)) {
		end = timeout
	}
	if !c.canceledAt.IsZero() {
		end = c.canceledAt
	}
	return end
}

// hasAcknowledged reports whether c was repeated after a reply that described what has happened to blocker.
func (c *modelCall) hasAcknowledged(blocker *modelCall) bool {
	at, found := c.acknowledged[blocker]
	return found && !at.Before(blocker.startedAt) && (!at.Before(blocker.endedAt) || blocker.wasKilled())
}

func (c *modelCall) wasKilled() bool { return c.process != nil && c.process.lifetime.Err() != nil }

func (h *history) checkReply(c *modelCall, r reply, sentAt time.Time) {
	if r.id != c.id && !c.received {
		h.Errorf("T2, T3: %d became the request %q before the agent had its tool's response", c.n, r.id)
	}
	if r.status == "succeeded" && !c.succeeded || r.status == "failed" {
		h.Errorf("T3: %d is wrongly reported as %s", c.n, r.status)
	}
	if strings.Contains(r.text, "wasn't started") && !c.startedAt.IsZero() {
		h.Errorf("T3: %d is wrongly reported as not started", c.n)
	}
	if strings.Contains(r.text, rules.ToolQuestion) && h.options.ForwardCancel && c.process.stoppedAt.IsZero() {
		h.Errorf("T4: the question of %d timed out", c.n)
	}

	// One reply can fall between the end of one call and the start of the next.
	isNamed := func(other *modelCall) bool { return other != c && strings.Contains(r.text, other.id) }
	switch {
	case r.status != "approved" || slices.ContainsFunc(h.actions, isNamed):
		c.silentAt = time.Time{}
	case !c.silentAt.IsZero() && sentAt.After(c.silentAt):
		h.Errorf("T1: %d waits, and its replies don't say for what", c.n)
	default:
		c.silentAt = time.Now()
	}
}

// checkUnblockedCallsStarted checks that approved calls have started without a retry, unless they have a blocker.
func (h *history) checkUnblockedCallsStarted() {
	for _, c := range h.actions {
		// Pawl can't know when a killed process's tool has ended.
		blocks := func(other *modelCall) bool {
			return h.isQueuedBehind(c, other) || other.wasKilled() && !other.succeeded
		}
		if !c.approvedAt.IsZero() && c.startedAt.IsZero() && !slices.ContainsFunc(h.actions, blocks) {
			h.Errorf("T6: nothing blocks %d, but it hasn't started", c.n)
		}
	}
}

// repeatUntilStarted checks that an approved call runs if the agent keeps calling.
func (h *history) repeatUntilStarted(c *modelCall) {
	h.approveCall(c)
	for attempts := 0; c.startedAt.IsZero(); attempts++ {
		if attempts == 30 {
			h.Errorf("T5: %d doesn't start, although the agent keeps calling", c.n)
			return
		}
		h.sendCall(pick(h, h.processes...), c)
		h.advance(h.options.Wait)
	}
}
