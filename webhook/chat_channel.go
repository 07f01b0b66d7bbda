package webhook

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/internal/wait"
)

const (
	maxChatBackoff = 5 * time.Minute // an approval request can't wait an hour after the chat recovers

	// maxHoldTime is how long a claimed notification can wait for its channel's turn. It exceeds sustainedInterval, and
	// leaves time to post the notification within its lease.
	maxHoldTime = sendLease - 2*sendTimeout

	channelRateLimited = "its channel is rate limited"
)

// A chatChannel is one sender's state for one incoming webhook.
type chatChannel struct {
	endpoint
	sender  *chatSender
	limiter rateLimiter

	// Only the sender's loop uses these fields.
	held       []message // claimed notifications that wait for this channel's turn, oldest claim first
	nextTurnAt time.Time // on the local clock

	// While isPosting is set, nothing changes state, and only the post's goroutine uses unrecorded.
	isPosting  atomic.Bool
	state      rateState       // as of the last claimTurn
	unrecorded *deliveryResult // result of the last post, until it is saved in the rateState
}

// claimTurn reports whether this sender may post to the channel now.
func (ch *chatChannel) claimTurn(ctx context.Context) (claimed bool, _ error) {
	if err := ch.recordLastPost(ctx); err != nil {
		return false, err
	}
	var delay atomic.Int64 // the store can still run the function after a timeout
	state, claimed, err := ch.limiter.updateState(ctx, func(state *rateState, now time.Time) bool {
		delay.Store(int64(state.Until.Sub(now)))
		return state.claimTurn(ch.sender.name, now)
	})
	if err != nil {
		return false, err
	}
	ch.state = state
	ch.nextTurnAt = time.Now()
	if !claimed {
		ch.nextTurnAt = ch.nextTurnAt.Add(time.Duration(delay.Load()))
	}
	return claimed, nil
}

// takeHeld removes the held notifications, and returns those whose lease still covers a post. After an outage of the
// store, the others are due again.
func (ch *chatChannel) takeHeld() []message {
	messages := ch.held
	ch.held = nil
	return slices.DeleteFunc(messages, func(m message) bool { return time.Since(m.claimedAt) > sendLease-sendTimeout })
}

// releaseLateMessages returns the held notifications to the queue if the channel's next turn is too late for them.
func (ch *chatChannel) releaseLateMessages(ctx context.Context) error {
	nextTurnAt := maxTime(ch.nextTurnAt, time.Now())
	if len(ch.held) == 0 || nextTurnAt.Sub(ch.held[0].claimedAt) <= maxHoldTime {
		return nil
	}
	return postponeAll(ctx, ch.takeHeld(), channelRateLimited, time.Until(nextTurnAt))
}

func postponeAll(ctx context.Context, messages []message, problem string, delay time.Duration) error {
	for _, m := range messages {
		if err := m.saveResult(ctx, problem, max(0, delay)); err != nil { // the rest are due when their leases expire
			return err
		}
	}
	return nil
}

// postMessages posts notifications as one message, during this sender's turn. The first post to a channel also reports
// its backlog.
func (ch *chatChannel) postMessages(ctx context.Context, messages []message) error {
	var pending backlog
	var countErr error
	if !ch.state.Greeted {
		pending, countErr = ch.sender.countBacklog(ctx, ch)
	}
	if paragraphs := ch.sender.links.chatParagraphs(messages, pending); len(paragraphs) > 0 {
		return errors.Join(countErr, ch.post(ctx, paragraphs, messages))
	}
	if ch.state.Greeted || countErr != nil {
		return countErr
	}
	_, _, err := ch.limiter.updateState(ctx, func(state *rateState, _ time.Time) bool {
		state.Greeted = true
		return true
	})
	return err
}

// post sends one message, and saves the result for each of the notifications that it covers.
func (ch *chatChannel) post(ctx context.Context, paragraphs []paragraph, messages []message) error {
	encode := encodeSlackMessage
	if ch.sender.teams {
		encode = encodeTeamsMessage
	}
	body, err := encode(paragraphs)
	if err != nil {
		return err
	}
	id := "summary_" + rand.Text()
	if len(messages) == 1 {
		id = messages[0].id
	}
	result := ch.sender.post(ctx, ch.endpoint, id, body)
	stopped := errors.Is(ctx.Err(), context.Canceled)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendLease)
	defer cancel()
	ch.unrecorded = &result
	recordErr := ch.recordLastPost(ctx)
	for _, m := range messages {
		delay := wait.Backoff{First: initialBackoff, Longest: maxChatBackoff}.After(m.attempts)
		switch {
		case result.gone:
			delay = untilManualRetry
		case result.retryAfter > 0 || stopped:
			delay = result.retryAfter
		}
		if err := m.saveResult(ctx, result.problem, delay); err != nil { // the rest are due when their leases expire
			return errors.Join(recordErr, err)
		}
	}
	if result.problem != "" {
		return errors.Join(recordErr, fmt.Errorf("a chat message with %s%s: %s",
			pluralize(len(messages), "notification", "notifications"), ch.label, result.problem))
	}
	return recordErr
}

// recordLastPost counts the last post toward the shared rate limit, if that hasn't happened yet. This sender posts
// nothing else until it succeeds.
func (ch *chatChannel) recordLastPost(ctx context.Context) error {
	r := ch.unrecorded
	if r == nil {
		return nil
	}
	_, _, err := ch.limiter.updateState(ctx, func(state *rateState, now time.Time) bool {
		state.recordPost(ch.sender.name, now, r.retryAfter) // [Q14]
		state.Greeted = state.Greeted || r.problem == ""
		return true
	})
	if err == nil {
		ch.unrecorded = nil
	}
	return err
}
