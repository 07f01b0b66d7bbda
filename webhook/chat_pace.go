package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
)

const (
	shortestGap = time.Second      // between two messages; Slack allows one a second
	steadyGap   = 30 * time.Second // between two messages after a row of them, so that a stream becomes summaries
	longestRow  = 5

	// A sender posts only within turnTime after it has confirmed its turn. It holds the turn for up to twice as long, so
	// that an idle sender rarely writes.
	turnTime = 30 * time.Second

	// longestPause is more than any pause that a sender sets. A later time means that the store's clock was set back.
	longestPause = time.Hour + 2*turnTime
)

// pace is what all senders know about one chat. The store keeps it as JSON, and all its times are on the store's clock.
type pace struct {
	Since   time.Time `json:"since"`            // when the first sender started
	Greeted bool      `json:"greeted"`          // the chat knows what was waiting then
	Holder  string    `json:"holder,omitempty"` // the sender whose turn it is
	Until   time.Time `json:"until"`            // before this, only the holder posts; without a holder, no sender does
	Busy    time.Time `json:"busy"`             // when the messages so far would have ended at the steady pace
}

// claim gives a sender the turn for at least turnTime, or reports false.
func (p *pace) claim(sender string, now time.Time) bool {
	if p.Until.Sub(now) > longestPause {
		*p = pace{Greeted: p.Greeted}
	}
	if p.Holder != sender && now.Before(p.Until) { // [Q14]
		return false
	}
	if p.Since.IsZero() {
		p.Since = now
	}
	if p.Holder != sender || p.Until.Sub(now) < turnTime {
		p.Holder = sender
		p.Until = now.Add(2 * turnTime)
	}
	return true
}

// posted ends a sender's turn after a message. No sender posts before the pause is over.
func (p *pace) posted(sender string, now time.Time, pause time.Duration) {
	p.release(sender, now)
	p.Holder = "" // if the turn has gone on to another sender, that one must pause too
	p.Busy = later(p.Busy, now).Add(steadyGap)
	p.Until = later(p.Until, now.Add(max(pause, shortestGap)))
	p.Until = later(p.Until, p.Busy.Add(-(longestRow-1)*steadyGap))
}

func (p *pace) release(sender string, now time.Time) {
	if p.Holder == sender {
		p.Holder = ""
		p.Until = now
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// pacer changes the pace of one chat.
type pacer struct {
	store    driver.Pacer
	receiver string
}

func pacerFor(store driver.Store, url string) pacer {
	secret := store.Identity().Secret
	mac := hmac.New(sha256.New, secret[:]) // the URL is a secret, and must not be in the store
	mac.Write([]byte("chat " + url))
	p := pacer{receiver: hex.EncodeToString(mac.Sum(nil)[:16])}
	var shared bool
	if p.store, shared = store.(driver.Pacer); !shared {
		p.store = &localPace{}
	}
	return p
}

// change returns the pace after decide, and decide's result.
func (p pacer) change(ctx context.Context, decide func(*pace, time.Time) bool) (pace, bool, error) {
	var next pace
	var result bool
	err := p.store.ChangePace(ctx, p.receiver, func(state string, now time.Time) string {
		next = pace{}
		_ = json.Unmarshal([]byte(state), &next) // an empty or damaged state is that of a new chat
		before := next
		result = decide(&next, now.UTC())
		if next == before {
			return state
		}
		text, _ := json.Marshal(next) // it fails only after the year 9999
		return string(text)
	})
	if err != nil { // the store can still be calling decide
		return pace{}, false, err
	}
	return next, result, nil
}

// localPace is the pace of one sender on a store that can't keep it.
type localPace struct {
	mu    sync.Mutex
	state string
}

func (l *localPace) ChangePace(_ context.Context, _ string, decide func(string, time.Time) string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = decide(l.state, time.Now())
	return nil
}
