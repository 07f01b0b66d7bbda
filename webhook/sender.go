package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/spelling"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	sendAtOnce  = 16               // requests at the same time
	sendTimeout = 10 * time.Second // of one request
	sendLease   = time.Minute      // after this, another sender tries again

	// untilRetried keeps a notice in the list until an operator retries it. Stores have no other state for that.
	untilRetried = 100 * 365 * 24 * time.Hour
)

// SenderOptions are the options of a sender. Nil is the default.
type SenderOptions struct {
	// Events are those that the receiver gets: the constants of package driver, such as driver.EventWaiting and
	// driver.EventRequestWaiting. The default is all, and with Chat, all except driver.EventSettled.
	Events []string
	// AllowAddresses are private addresses that the receiver may have. Without them, it must have a public address, and its
	// URL must begin with https.
	AllowAddresses []netip.Prefix
	Logger         *slog.Logger // the default is slog.Default

	// Chat sends a sentence for people, as the incoming webhooks of Slack and Mattermost expect it. Secrets are then optional. The
	// sentence has a request's ID, the person's name, and the person's reason, which can't mention people or make links.
	Chat bool
	// Link is the URL at which people read a request for approval, with {id} in place of its operation's ID. It is optional.
	Link string
}

// Sender tells one receiver what happened to the operations and the requests for approval of a store.
//
// A request has the headers of Standard Webhooks. Its body names the operation, without details, result, and principal:
//
//	{"type": "operation.waiting", "timestamp": "2026-12-17T11:38:25Z",
//	 "data": {"id": "6ecc88c3-9a6a-4b60-a454-9dfc3abead4d", "kind": "refund.create", "tenant": "acme", "status": "needs_reconciliation"}}
//
// For a request for approval, the type is request.waiting, request.answered, or request.expired, and the status is the request's.
// The notices of one request arrive in order.
//
// The receiver accepts a webhook with any status from 200 to 299. Otherwise, the sender tries again, at first after some seconds,
// and later each hour, until the store deletes the operation. Retry-After extends a pause, up to an hour. After the
// status 410, the sender tries this webhook again only if an operator retries it.
//
// A request can arrive twice, with the same webhook-id. The status is the one at the time of the request.
type Sender struct {
	store    driver.Notifier
	requests desk.Notices
	url      string
	chat     bool
	link     string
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
	s := &Sender{url: receiver, events: o.Events, log: o.Logger, chat: o.Chat, link: o.Link}
	all := []string{driver.EventWaiting, driver.EventDuplicateSuspected, driver.EventSettled, driver.EventRequestWaiting, driver.EventRequestAnswered, driver.EventRequestExpired}
	if s.events == nil {
		s.events = slices.DeleteFunc(slices.Clone(all), func(event string) bool { return o.Chat && event == driver.EventSettled })
	}
	if s.log == nil {
		s.log = slog.Default()
	}
	var ok bool
	if s.store, ok = store.(driver.Notifier); !ok {
		return nil, driver.Errorf(driver.ErrMisconfigured, "a %T can't keep which webhooks must be sent; use another store", store)
	}
	s.requests = desk.NoticesOf(store)
	if u, err := url.Parse(o.Link); o.Link != "" && (err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" || strings.ContainsAny(o.Link, " <>")) {
		return nil, driver.Errorf(driver.ErrMisconfigured, "the link %q must be a URL such as https://pawl.example.com/console/requests/{id}", o.Link)
	}
	for _, event := range s.events {
		if !slices.Contains(all, event) {
			return nil, driver.Errorf(driver.ErrMisconfigured, "the event %q is unknown; use some of %s", event, strings.Join(all, ", "))
		}
	}
	// The URL can have a secret, so no error shows it.
	if u, err := url.Parse(receiver); err != nil || u.Host == "" || u.Scheme != "https" && (u.Scheme != "http" || o.AllowAddresses == nil) {
		return nil, driver.Errorf(driver.ErrMisconfigured, "the URL of a webhook's receiver must begin with https://, or with http:// if allow_addresses or AllowAddresses has its private address%s", spelling.Hint(receiver))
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
	dialer := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error { return checkAddress(address, o.AllowAddresses) }}
	s.client = httpclient.With(&http.Transport{ // without a proxy
		DialContext: dialer.DialContext, ForceAttemptHTTP2: true, MaxIdleConnsPerHost: sendAtOnce, IdleConnTimeout: time.Minute,
	})
	s.client.Timeout, s.client.CheckRedirect = sendTimeout, httpclient.NoRedirect
	return s, nil
}

func errNoSecret() error {
	return driver.Errorf(driver.ErrMisconfigured, "a webhook needs a secret to sign it: text in base64, such as from openssl rand -base64 32")
}

// checkAddress refuses an address that only this network can reach, unless it is allowed. It sees the address after the
// name was resolved, so no change of the name can evade it.
func checkAddress(address string, allowed []netip.Prefix) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := to.Addr().Unmap().WithZone("")
	contains := func(p netip.Prefix) bool { return p.Contains(ip) }
	if slices.ContainsFunc(allowed, contains) {
		return nil
	}
	// Of IPv6, only 2000::/3 is public. Parts of it lead to addresses of IPv4, which can be private.
	special := []string{
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24", "192.168.0.0/16",
		"198.18.0.0/15", "224.0.0.0/3", "::/3", "2001::/23", "2002::/16", "4000::/2", "8000::/1",
	}
	if slices.ContainsFunc(special, func(p string) bool { return contains(netip.MustParsePrefix(p)) }) {
		return fmt.Errorf("%s isn't a public address; if it is the right one, allow it", ip)
	}
	return nil
}

// Run sends webhooks until ctx ends. It then cancels those that are being sent, and another sender sends them again.
func (s *Sender) Run(ctx context.Context) {
	defer s.client.CloseIdleConnections()
	for ctx.Err() == nil {
		done, err := s.send(ctx)
		if err != nil && ctx.Err() == nil {
			s.log.LogAttrs(ctx, slog.LevelWarn, "pawl: webhooks not sent, or not accepted", slog.String("error", err.Error()))
		}
		if done == 0 {
			wait.Sleep(ctx, time.Second)
		}
	}
}

// send sends some of the webhooks that are due. It returns how many were accepted or skipped, and one of the errors.
func (s *Sender) send(ctx context.Context) (done int, err error) {
	notices, done, err := s.take(ctx)
	errs := make(chan error, len(notices))
	for _, n := range notices {
		go func() { errs <- s.deliver(ctx, n) }()
	}
	for range notices {
		if e := <-errs; e != nil {
			err = e
		} else {
			done++
		}
	}
	return done, err
}

// deliver sends one webhook, and writes whether it was accepted.
func (s *Sender) deliver(ctx context.Context, n message) error {
	problem, retryAfter := s.post(ctx, n)
	pause := wait.Backoff{First: 5 * time.Second, Longest: time.Hour}.After(n.attempts)
	pause = pause/2 + rand.N(pause/2)
	if ctx.Err() != nil {
		pause = 0
	}
	err := n.answer(context.WithoutCancel(ctx), problem, max(pause, retryAfter))
	if err == nil && problem != "" {
		err = fmt.Errorf("%s of operation %s, attempt %d: %s", n.event, n.data.ID, n.attempts, problem)
	}
	return err
}

// post sends one webhook. It returns why the receiver didn't accept it, or "", and how long the receiver wants no retry.
func (s *Sender) post(ctx context.Context, n message) (problem string, retryAfter time.Duration) {
	now := time.Now()
	body, err := n.body(s.chat, now)
	if err != nil {
		return err.Error(), 0
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(body))
	if err != nil {
		return "the URL can't be used", 0
	}
	var signatures []string
	for _, secret := range s.secrets {
		signature, _ := secret.Sign(n.id, now, body) // it never fails
		signatures = append(signatures, signature)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(standard.HeaderWebhookID, n.id)
	r.Header.Set(standard.HeaderWebhookTimestamp, fmt.Sprint(now.Unix()))
	r.Header.Set(standard.HeaderWebhookSignature, strings.Join(signatures, " "))
	response, err := s.client.Do(r)
	if err != nil {
		return problemOf(err), 0
	}
	_, _ = io.CopyN(io.Discard, response.Body, 1<<10) // only the status counts, but a short body keeps the connection usable
	_ = response.Body.Close()
	if response.StatusCode == http.StatusGone {
		return "the response has the status 410; to send it again, run pawl notices --retry", untilRetried
	}
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Sprintf("the response has the status %d", response.StatusCode), httpclient.RetryAfter(response.Header)
	}
	return "", 0
}

// problemOf returns why there is no response, without the URL and without text of the receiver.
func problemOf(err error) string {
	var wrong *url.Error
	if errors.As(err, &wrong) && wrong.Timeout() {
		return fmt.Sprintf("no response within %v", sendTimeout)
	}
	var network *net.OpError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.Is(err, context.Canceled):
		return "the sender stopped"
	case errors.As(err, &network):
		return network.Error()
	case errors.As(err, &certificate):
		return certificate.Error() + secret.AuthorityHint(err)
	}
	return "the connection ended without a valid response"
}
