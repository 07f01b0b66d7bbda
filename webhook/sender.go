package webhook

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	sendAtOnce  = 16               // requests at the same time
	sendTimeout = 10 * time.Second // of one request
	sendLease   = time.Minute      // after this, another sender tries again
	firstRetry  = 5 * time.Second
	planEvery   = 15 * time.Second // at most so often, a sender looks for reminders that another one has passed over

	// untilRetried keeps a notice in the list until an operator retries it. Stores have no other state for that.
	untilRetried = 100 * 365 * 24 * time.Hour
)

// SenderOptions are the options of a sender. Nil is the default.
type SenderOptions struct {
	// Events are those that the receiver gets: the constants of package driver, such as driver.EventWaiting and
	// driver.EventRequestWaiting. The default is all except driver.EventRequestExpiring. With Chat, it is all except
	// driver.EventSettled.
	Events []string
	// AllowAddresses are private addresses that the receiver may have. Without them, it must have a public address, and its
	// URL must begin with https.
	AllowAddresses []netip.Prefix
	Logger         *slog.Logger // the default is slog.Default

	// Chat sends sentences for people, as the incoming webhooks of Slack and Mattermost expect them. Secrets are then optional.
	// A sentence has a request's ID, the person's name, and the person's reason, which can't mention people or make links.
	//
	// All senders of a store together post at most one message a second, and after five in a row, one each 30 seconds. They
	// post none during Retry-After. Notices that are due together become one message, which says what is true at that time. A
	// chat gets nothing that ended before its first sender started. If the store isn't a driver.Pacer, each sender keeps its
	// own pace, and each start counts as the first.
	Chat bool
	// Link is the URL at which people read a request for approval, with {id} in place of its operation's ID. The default is
	// the request's page at Console.
	Link string
	// Console is the URL of the console, such as https://pawl.example.com/console. It is optional. Notices link to its pages.
	Console string
	// Approvals is the store's desk. It is optional. With it, notices count approvals by the present rules, and have the
	// display names from the list of people. Without it, they count by the rule that each request has recorded last.
	Approvals *approvals.Desk
	// Proxy is the URL of a proxy for all requests of the sender, such as http://proxy.internal:3128. It can have a user and a
	// password. By default, the sender uses no proxy, even if HTTPS_PROXY is set.
	//
	// The proxy can have any address. It resolves the receiver's name, so only the proxy can refuse a private address behind
	// that name.
	Proxy string
}

// Sender tells one receiver what happened to the operations and the requests for approval of a store.
//
// A request has the headers of Standard Webhooks. Its body names the operation, without details, result, and principal:
//
//	{"type": "operation.waiting", "timestamp": "2026-12-17T11:38:25Z",
//	 "data": {"id": "6ecc88c3-9a6a-4b60-a454-9dfc3abead4d", "kind": "refund.create", "tenant": "acme", "status": "needs_reconciliation"}}
//
// For a request for approval, the type is request.waiting, request.answered, request.expiring, or request.expired. The status is
// the request's, and the data also have "approvals": {"given": 1, "needed": 2}. The notices of one request arrive in order.
//
// The receiver accepts a webhook with any status from 200 to 299. Otherwise, the sender tries again, at first after some seconds,
// and later each hour, until the store deletes the operation. Retry-After extends a pause, up to an hour. After the
// status 410, the sender tries this webhook again only if an operator retries it.
//
// A request can arrive twice, with the same webhook-id. The status is the one at the time of the request.
type Sender struct {
	store    driver.Store
	notifier driver.Notifier
	requests desk.Notices
	url      string
	chat     bool
	links    links
	secrets  []*standard.Webhook
	events   []string
	client   *http.Client
	log      *slog.Logger
}

// NewSender returns a sender for the receiver with this URL. The secrets are those of Standard Webhooks: text in base64,
// usually after whsec_. While you replace a secret, pass both.
//
// Each instance can run a sender: they share the work. All must have the same receiver. The error is ErrMisconfigured.
func NewSender(store driver.Store, receiver string, secrets []string, o *SenderOptions) (*Sender, error) {
	if o == nil {
		o = &SenderOptions{}
	}
	notifier, ok := store.(driver.Notifier)
	if !ok {
		return nil, misconfigured("a %T can't keep which webhooks must be sent; use another store", store)
	}
	s := &Sender{store: store, notifier: notifier, requests: desk.NoticesOf(store), url: receiver, chat: o.Chat, log: o.Logger}
	if s.log == nil {
		s.log = slog.Default()
	}
	if o.Approvals != nil {
		d := core.Unseal(o.Approvals)
		if d == nil || d.Notices().StoreID() != store.Identity().StoreID {
			return nil, misconfigured("Approvals must be a value that approvals.New has created on the sender's store")
		}
		s.requests = d.Notices()
	}
	var err error
	if s.links, err = linksOf(o); err != nil {
		return nil, err
	}
	if s.events, err = eventsOf(o); err != nil {
		return nil, err
	}
	if s.client, err = clientFor(receiver, o); err != nil {
		return nil, err
	}
	for _, secret := range secrets {
		w, err := standardSecret(secret)
		if err != nil { // its text can quote the secret
			return nil, errNoSecret()
		}
		s.secrets = append(s.secrets, w)
	}
	if len(s.secrets) == 0 && !o.Chat {
		return nil, errNoSecret()
	}
	return s, nil
}

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}

func errNoSecret() error {
	return misconfigured("a webhook needs a secret to sign it: text in base64, such as from openssl rand -base64 32")
}

func eventsOf(o *SenderOptions) ([]string, error) {
	all := []string{
		driver.EventWaiting, driver.EventDuplicateSuspected, driver.EventSettled,
		driver.EventRequestWaiting, driver.EventRequestAnswered, driver.EventRequestExpiring, driver.EventRequestExpired,
	}
	for _, event := range o.Events {
		if !slices.Contains(all, event) {
			return nil, misconfigured("the event %q is unknown; use some of %s", event, strings.Join(all, ", "))
		}
	}
	if o.Events != nil {
		return slices.Clone(o.Events), nil
	}
	unwanted := driver.EventRequestExpiring // a program that was written for a release can refuse an unknown type
	if o.Chat {
		unwanted = driver.EventSettled
	}
	return slices.DeleteFunc(all, func(event string) bool { return event == unwanted }), nil
}

// links are the addresses of the pages for people. Each is empty if there is no such page.
type links struct {
	request, operation             string // with {id}
	inbox, operations, needsPerson string
}

func linksOf(o *SenderOptions) (l links, _ error) {
	if o.Link != "" && !isPage(o.Link) {
		return l, misconfigured("the link %q must be a URL such as https://pawl.example.com/console/requests/{id}", o.Link)
	}
	if o.Console != "" {
		if !isPage(o.Console) {
			return l, misconfigured("the console's URL %q must be one such as https://pawl.example.com/console", o.Console)
		}
		console := strings.TrimSuffix(o.Console, "/")
		l = links{
			request:     console + "/requests/{id}",
			operation:   console + "/operations/{id}",
			inbox:       console + "/",
			operations:  console + "/operations",
			needsPerson: console + "/operations?view=person",
		}
	}
	if o.Link != "" {
		l.request = o.Link
	}
	return l, nil
}

func isPage(link string) bool {
	u, err := url.Parse(link)
	return err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http") && !strings.ContainsAny(link, " <>")
}

// Run sends webhooks until ctx ends. It then cancels those that are being sent, and another sender sends them again.
func (s *Sender) Run(ctx context.Context) {
	defer s.client.CloseIdleConnections()
	send := s.send
	if s.chat {
		c := s.newChat()
		defer c.leave(ctx)
		send = c.send
	}
	var planAt time.Time
	for ctx.Err() == nil {
		if start := time.Now(); s.tells(driver.EventRequestExpiring) && !start.Before(planAt) {
			s.warn(ctx, s.requests.PlanReminders(ctx))
			pause := max(planEvery, 100*time.Since(start)) // very many requests must not keep the store busy
			planAt = start.Add(min(pause, 10*time.Minute))
		}
		done, err := send(ctx)
		s.warn(ctx, err)
		if done == 0 {
			wait.Sleep(ctx, time.Second)
		}
	}
}

func (s *Sender) tells(event string) bool { return slices.Contains(s.events, event) }

func (s *Sender) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.log.LogAttrs(ctx, slog.LevelWarn, "pawl: webhooks not sent, or not accepted", slog.String("error", err.Error()))
	}
}

// send sends some of the webhooks that are due. It returns how many were accepted or skipped, and one of the errors.
func (s *Sender) send(ctx context.Context) (done int, err error) {
	messages, done, err := s.take(ctx)
	errs := make(chan error, len(messages))
	for _, m := range messages {
		go func() { errs <- s.deliver(ctx, m) }()
	}
	for range messages {
		if e := <-errs; e != nil {
			err = e
		} else {
			done++
		}
	}
	return done, err
}

// deliver sends one webhook, and writes whether it was accepted.
func (s *Sender) deliver(ctx context.Context, m message) error {
	body, err := m.body(time.Now())
	if err != nil {
		return err
	}
	r := s.post(ctx, m.id, body)
	pause := wait.Backoff{First: firstRetry, Longest: time.Hour}.After(m.attempts)
	pause = pause/2 + rand.N(pause/2)
	switch {
	case r.gone:
		pause = untilRetried
	case ctx.Err() != nil:
		pause = 0
	}
	err = m.answer(context.WithoutCancel(ctx), r.problem, max(pause, r.retryAfter))
	if err == nil && r.problem != "" {
		err = fmt.Errorf("%s of operation %s, attempt %d: %s", m.event, m.data.ID, m.attempts, r.problem)
	}
	return err
}
