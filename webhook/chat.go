package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	gatherAtOnce = 50
	gatherAtMost = 1000            // of operations, and of requests, for one message
	gatherWithin = 3 * time.Second // for each of the two, so that a message is still true when it is sent

	longestChatRetry = 5 * time.Minute // a request can't wait an hour after the chat is back
)

// chat is one run of a sender for Slack or Mattermost.
type chat struct {
	*Sender
	name  string // differs in each run
	pacer pacer

	unrecorded *receipt // of the last message, until the pace has it
}

func (s *Sender) newChat() *chat {
	return &chat{Sender: s, name: rand.Text(), pacer: pacerFor(s.store, s.url)}
}

// send posts all notices that are due as one message, if it is this sender's turn. Its result is always zero, because the
// next message must wait.
func (c *chat) send(ctx context.Context) (int, error) {
	if err := c.record(ctx); err != nil {
		return 0, err
	}
	turn, cancel := context.WithTimeout(ctx, turnTime-shortestGap) // [Q14] it begins before the store confirms the turn
	defer cancel()
	p, mine, err := c.pacer.change(turn, func(p *pace, now time.Time) bool { return p.claim(c.name, now) })
	if err != nil || !mine {
		return 0, err
	}
	var earlier waiting
	if !p.Greeted {
		if earlier, err = c.countWaiting(turn); err != nil {
			return 0, err
		}
	}
	messages, gatherErr := c.gather(turn, p.Since)
	text := c.links.chatText(messages, earlier)
	if text != "" {
		return 0, errors.Join(gatherErr, c.tell(turn, text, messages))
	}
	if !p.Greeted {
		_, _, err = c.pacer.change(turn, func(p *pace, _ time.Time) bool {
			p.Greeted = true
			return true
		})
	}
	return 0, errors.Join(gatherErr, err)
}

// waiting counts all that waits for a person, even if another receiver has had its notice.
type waiting struct{ requests, operations int }

func (c *chat) countWaiting(ctx context.Context) (w waiting, err error) {
	if approver, ok := c.store.(driver.Approver); ok && c.tells(driver.EventRequestWaiting) {
		if w.requests, _, err = approver.CountWaiting(ctx); err != nil {
			return w, err
		}
	}
	if c.tells(driver.EventWaiting) {
		facts, err := c.store.Check(ctx)
		if err != nil {
			return w, err
		}
		w.operations = facts.Waiting
	}
	return w, nil
}

// gather takes the notices that are due, and drops those that are no news to a chat that began at a time.
func (c *chat) gather(ctx context.Context, since time.Time) ([]message, error) {
	operations, operationsErr := drain(func() ([]message, int, error) { return c.newsOfOperations(ctx, since) })
	audience := desk.Audience{Events: c.events, Chat: true, Since: since}
	requests, requestsErr := drain(func() ([]message, int, error) { return c.takeRequests(ctx, audience, gatherAtOnce) })
	return append(operations, requests...), errors.Join(operationsErr, requestsErr)
}

func drain(take func() (taken []message, skipped int, _ error)) (all []message, _ error) {
	for start := time.Now(); len(all) < gatherAtMost && time.Since(start) < gatherWithin; {
		taken, skipped, err := take()
		all = append(all, taken...)
		if err != nil || len(taken)+skipped == 0 {
			return all, err
		}
	}
	return all, nil
}

func (c *chat) newsOfOperations(ctx context.Context, since time.Time) (news []message, skipped int, _ error) {
	taken, err := c.takeOperations(ctx, gatherAtOnce)
	for _, m := range taken {
		outdated := m.event == driver.EventWaiting && !m.needsPerson()
		history := m.event == driver.EventSettled && m.settledAt.Before(since)
		if outdated || history {
			skipped++
			err = cmp.Or(err, m.answer(ctx, "", 0))
		} else {
			news = append(news, m)
		}
	}
	return news, skipped, err
}

// tell posts one message, and writes whether its notices were accepted.
func (c *chat) tell(ctx context.Context, text string, messages []message) error {
	body, err := json.Marshal(map[string]any{"text": text, "unfurl_links": false})
	if err != nil {
		return err
	}
	id := "summary_" + rand.Text()
	if len(messages) == 1 {
		id = messages[0].id
	}
	r := c.post(ctx, id, body)
	stopped := errors.Is(ctx.Err(), context.Canceled)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendLease)
	defer cancel()
	c.unrecorded = &r
	recordErr := c.record(ctx)
	for _, m := range messages {
		pause := wait.Backoff{First: firstRetry, Longest: longestChatRetry}.After(m.attempts)
		switch {
		case r.gone:
			pause = untilRetried
		case r.retryAfter > 0 || stopped:
			pause = r.retryAfter
		}
		if err := m.answer(ctx, r.problem, pause); err != nil { // the others return after their lease
			return errors.Join(recordErr, err)
		}
	}
	if r.problem != "" {
		return errors.Join(recordErr, fmt.Errorf("a chat message with %s: %s", counted(len(messages), "notice", "notices"), r.problem))
	}
	return recordErr
}

// record writes the last message into the pace. Until that has worked, this sender posts no other.
func (c *chat) record(ctx context.Context) error {
	r := c.unrecorded
	if r == nil {
		return nil
	}
	_, _, err := c.pacer.change(ctx, func(p *pace, now time.Time) bool {
		p.posted(c.name, now, r.retryAfter) // [Q14]
		p.Greeted = p.Greeted || r.problem == ""
		return true
	})
	if err == nil {
		c.unrecorded = nil
	}
	return err
}

// leave ends this sender's turn, so that another one needn't wait for it.
func (c *chat) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	if c.record(ctx) != nil {
		return // the turn ends by itself
	}
	_, _, _ = c.pacer.change(ctx, func(p *pace, now time.Time) bool {
		p.release(c.name, now)
		return true
	})
}
