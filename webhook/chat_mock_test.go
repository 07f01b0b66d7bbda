package webhook

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"
)

// channel is the incoming webhook of one channel. It is a transport, so that tests can run it on a fake clock.
//
// As Slack, it follows these pages:
//
//	https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks
//	https://docs.slack.dev/changelog/2016-05-17-changes-to-errors-for-incoming-webhooks
//	https://api.slack.com/docs/rate-limits
//
// Slack tolerates short bursts, and doesn't say how short, so the mock tolerates none. As Mattermost, it follows
// https://developers.mattermost.com/integrate/webhooks/incoming/, which names no limit of the rate. As Microsoft Teams,
// it follows the pages at readCard.
type channel struct {
	mattermost, teams bool
	hangs             atomic.Bool

	mu        sync.Mutex
	posts     []string
	requests  []time.Time
	notBefore time.Time
	limited   int // requests that came too early
	failure   *failure
}

// failure is the response to each request while a channel doesn't work.
type failure struct {
	status int
	body   string
}

func (c *channel) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.hangs.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w.Result(), nil
}

func (c *channel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.requests = append(c.requests, now)
	w.Header().Set("Content-Type", "text/plain")
	respond := func(status int, slack, mattermost string) {
		w.WriteHeader(status)
		if c.mattermost {
			io.WriteString(w, mattermost)
		} else {
			io.WriteString(w, slack)
		}
	}
	if c.teams {
		c.serveTeams(w, r)
		return
	}
	var message struct{ Text string }
	switch err := json.NewDecoder(r.Body).Decode(&message); {
	case now.Before(c.notBefore):
		c.limited++
		w.Header().Set("Retry-After", strconv.Itoa(int((c.notBefore.Sub(now)+time.Second-1)/time.Second)))
		respond(http.StatusTooManyRequests, `{"retry_after":1,"ok":false,"error":"rate_limited"}`, "")
	case c.failure != nil:
		respond(c.failure.status, c.failure.body, c.failure.body)
	case err != nil || r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/json":
		respond(http.StatusBadRequest, "invalid_payload", "Unable to parse incoming data")
	case message.Text == "":
		respond(http.StatusBadRequest, "no_text", "")
	default:
		c.post(message.Text, now)
		respond(http.StatusOK, "ok", "ok")
	}
}

func (c *channel) post(text string, now time.Time) {
	if !c.mattermost {
		c.notBefore = now.Add(time.Second)
	}
	const longestPost = 16383 // Mattermost splits a longer one
	for c.mattermost && utf8.RuneCountInString(text) > longestPost {
		characters := []rune(text)
		c.posts = append(c.posts, string(characters[:longestPost]))
		text = string(characters[longestPost:])
	}
	c.posts = append(c.posts, text)
}

// limit makes the channel respond with 429 and Retry-After for a time.
func (c *channel) limit(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notBefore = time.Now().Add(d)
}

func (c *channel) fail(f *failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = f
}

// read returns the posts since the last call.
func (c *channel) read() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	posts := c.posts
	c.posts = nil
	return posts
}

// rateLimitedCount returns how many requests got 429.
func (c *channel) rateLimitedCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limited
}

func (c *channel) wantOnePerSecond(t *testing.T) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 1; i < len(c.requests); i++ {
		if gap := c.requests[i].Sub(c.requests[i-1]); gap < time.Second {
			t.Errorf("request %d came %v after the one before", i+1, gap)
		}
	}
}
