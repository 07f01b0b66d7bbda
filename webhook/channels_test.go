package webhook

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// request submits a request whose ID starts with its kind.
func (m *chatFixture) request(kind string, n int) approvals.Request {
	r := approvals.Request{
		ID:     fmt.Sprint(kind, "-", n),
		For:    pawl.Caller{Principal: "alice"},
		Intent: must.Value(pawl.NewIntent(kind, fmt.Appendf(nil, `{"n":%d}`, n))),
	}
	if _, err := m.desk.Ask(m.Context(), r); !errors.Is(err, pawl.ErrPending) {
		m.Fatal(err)
	}
	return r
}

var summaryCount = regexp.MustCompile(`^Since the last message: (\d+) requests are`)

// countRequests returns how many requests the new posts of a channel announce, and checks that all have this kind.
func (m *chatFixture) countRequests(c *channel, kind string) (n int) {
	m.Helper()
	for _, post := range c.read() {
		shown := strings.Count(post, "asks for approval of")
		if own := strings.Count(post, "(`"+kind+"`)"); own != shown || strings.Contains(post, "In total") {
			m.Errorf("the channel of %s got: %s", kind, post)
		}
		if match := summaryCount.FindStringSubmatch(post); match != nil {
			must.Value(fmt.Sscan(match[1], &shown))
		}
		n += shown
	}
	return n
}

func TestChannels_BrokenOnesDoNotAffectTheOthers(t *testing.T) { // [Q14]
	for name, breakChannel := range map[string]func(c *channel, broken bool){
		"500": func(c *channel, broken bool) {
			c.fail(map[bool]*failure{true: {status: http.StatusInternalServerError}}[broken])
		},
		"no response": func(c *channel, broken bool) { c.hangs.Store(broken) },
	} {
		t.Run(name, func(t *testing.T) {
			withChatFixture(t, func(m *chatFixture) {
				failing, limited, healthy := m.channel, &channel{}, &channel{}
				m.others = map[string]*channel{"refund": limited, "payout": healthy}
				breakChannel(failing, true)
				limited.limit(6 * time.Minute)
				stopFirst := m.start(m.store, driver.EventRequestWaiting)
				m.start(m.store, driver.EventRequestWaiting)
				const rounds = 8
				for n := range rounds {
					for _, kind := range []string{"deploy", "refund", "payout"} {
						m.request(kind, n)
					}
					m.advanceClock(2 * time.Second)
					if got := m.countRequests(healthy, "payout"); got != 1 {
						m.Errorf("round %d: the working channel got %d requests", n, got)
					}
					if n == rounds/2 {
						stopFirst()
					}
					m.advanceClock(sustainedInterval)
				}

				breakChannel(failing, false)
				m.advanceClock(10 * time.Minute)
				got := [3]int{
					m.countRequests(failing, "deploy"), m.countRequests(limited, "refund"),
					m.countRequests(healthy, "payout"),
				}
				if got != [3]int{rounds, rounds, 0} || limited.rateLimitedCount() != 1 {
					m.Errorf("afterward, the channels got %v requests, and %d posts got 429",
						got, limited.rateLimitedCount())
				}
			})
		})
	}
}

// A notification that waits for its channel's usual rate limit isn't an undelivered one.
func TestChannels_EachHasItsOwnRateLimitAndSummaries(t *testing.T) { // [Q14]
	withChatFixture(t, func(m *chatFixture) {
		busy := &channel{}
		m.others = map[string]*channel{"refund": busy}
		m.start(m.store, driver.EventRequestWaiting)
		m.start(m.store, driver.EventRequestWaiting)
		const requests = 90
		for n := range requests {
			m.request("refund", n)
			m.advanceClock(time.Second)
			if failed := must.Value(m.store.RequestNotices(m.Context(), true, 1)); len(failed) > 0 {
				m.Fatalf("a notification counts as undelivered: %s", failed[0].Request.Problem)
			}
		}
		m.request("payout", 1)
		m.wantPosts(2*time.Second, "payout-1")
		m.advanceClock(time.Minute)
		if got := m.countRequests(busy, "refund"); got != requests || len(busy.requests) > 10 {
			m.Errorf("%d posts announced %d of %d requests", len(busy.requests), got, requests)
		}
		busy.wantOnePerSecond(m.T)
	})
}

func TestChannels_BusyOneDoesNotAnnounceADecidedRequest(t *testing.T) {
	withChatFixture(t, func(m *chatFixture) {
		busy := &channel{}
		m.others = map[string]*channel{"refund": busy}
		m.start(m.store)
		for n := range maxBurst + 1 {
			m.request("refund", n)
			m.advanceClock(2 * time.Second)
		}
		busy.read()
		m.deny(fmt.Sprint("refund-", maxBurst))
		m.advanceClock(2 * time.Minute)
		if posts := busy.read(); len(posts) != 1 || !strings.Contains(posts[0], "denied the request") {
			m.Errorf("the channel got %q", posts)
		}
	})
}

func TestChannels_NewOneGetsOnlyItsOwnBacklog(t *testing.T) {
	withChatFixture(t, func(m *chatFixture) {
		m.request("refund", 1)
		m.request("payout", 1)
		stop := m.start(m.store)
		m.wantPosts(time.Minute, "refund-1")
		stop()
		refunds := &channel{}
		m.others = map[string]*channel{"refund": refunds}
		m.start(m.store)
		m.wantPosts(time.Minute)
		if posts := refunds.read(); len(posts) != 1 || !strings.HasPrefix(posts[0], "In total, 1 request ") {
			m.Errorf("the new channel got %q", posts)
		}
	})
}

// The first sender has only the default channel.
func TestChannels_SenderWithoutThemLosesNothing(t *testing.T) {
	withChatFixture(t, func(m *chatFixture) {
		stopOld := m.start(m.store)
		refunds := &channel{}
		m.others = map[string]*channel{"refund": refunds}
		m.start(m.store)
		for n := range 10 {
			m.request("refund", n)
			m.advanceClock(time.Minute)
		}
		stopOld()
		posts := strings.Join(append(m.channel.read(), refunds.read()...), "\n")
		if got := strings.Count(posts, "asks for approval of"); got != 10 {
			m.Errorf("the channels got %d of 10 requests", got)
		}
	})
}

// numberedRefund has the details that chatFixture.request gives a refund.
type numberedRefund struct {
	N int `json:"n"`
}

func (numberedRefund) Kind() string { return "refund" }

func TestChat_ReportsFailuresByDefault(t *testing.T) {
	if events := must.Value(selectEvents(&SenderOptions{Chat: true})); !slices.Contains(events, driver.EventFailed) {
		t.Errorf("the default events are %q", events)
	}
}

func TestChat_FailedReportsOnlyApprovedActionsThatFailed(t *testing.T) {
	withChatFixture(t, func(m *chatFixture) {
		m.start(m.store, driver.EventFailed)
		run := func(n int, outcome pawl.Outcome) string {
			r := m.request("refund", n)
			m.approve("bob", r.ID)
			op, _ := pawl.ExecuteFunc(m.Context(), m.gate, pawl.Request{Under: pawl.Grant{ID: r.ID}, Caller: r.For},
				func(context.Context, pawl.Call[numberedRefund]) (pawl.Outcome, error) { return outcome, nil })
			return op.ID
		}
		run(1, pawl.Succeeded("re_1"))
		m.deny(m.request("refund", 2).ID)
		createOperation(m.T, m.store, driver.Failed, 0) // under a key
		id := run(3, pawl.Failed("the card is closed"))
		m.wantPosts(time.Minute, exactly("The action of the request `refund-3` (`refund`) of `alice` has failed. "+
			"Its status is `failed`.\n`pawl approvals "+id+"` "+consoleURL+"/operations/"+id))

		for n := range 4 {
			run(10+n, pawl.Failed("the card is closed"))
		}
		m.wantPosts(time.Minute, "4 operations have failed.\n`pawl approvals --status failed` .*requests.view=failed")
		if left := must.Value(m.store.Notices(m.Context(), 10)); len(left) > 0 {
			m.Errorf("%d notifications stay in the queue", len(left))
		}
	})
}

func TestChannels_SignedWebhooksCannotHaveThem(t *testing.T) {
	secrets := []string{"whsec_" + base64.StdEncoding.EncodeToString(make([]byte, 32))}
	options := &SenderOptions{Channels: map[string]string{"refund": "https://example.com/refunds"}}
	_, err := NewSender(must.Value(memstore.New(nil)), "https://example.com", secrets, options)
	if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), "only a chat") {
		t.Errorf("got %v, want an error that rejects the channels", err)
	}
}

// Separate channels for one URL would each post their own summary and greeting.
func TestChannels_KindsWithOneURLShareAChannel(t *testing.T) {
	const general, money = "https://chat.example/general", "https://chat.example/money"
	urls := map[string]string{"refund": money, "payout": money, "deploy": general}
	options := &SenderOptions{Chat: true, Channels: urls}
	c := must.Value(NewSender(must.Value(memstore.New(nil)), general, nil, options)).newChatSender()
	if len(c.all) != 2 || c.byKind["refund"] != c.byKind["payout"] || c.byKind["deploy"] != c.all[0] {
		t.Errorf("two URLs have %d channels: %v", len(c.all), c.byKind)
	}
}
