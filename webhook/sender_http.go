package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// newHTTPClient validates the receiver's URL, and returns a client for it. To prevent server-side request forgery, the
// client follows no redirects, and checks each address that it dials unless it uses a proxy. The receiver's and the
// proxy's URLs can contain secrets, so errors never include them.
func newHTTPClient(receiver string, o *SenderOptions) (*http.Client, error) {
	target, err := url.Parse(receiver)
	if err != nil || target.Host == "" ||
		target.Scheme != "https" && (target.Scheme != "http" || !mayBeListed(target.Hostname(), o.AllowAddresses)) {
		hint := lookalike.Hint(receiver)
		if err == nil && target.Scheme == "http" {
			hint += loopbackHint(target.Hostname())
		}
		return nil, misconfigured("the URL of a webhook's receiver must begin with https://, "+
			"or with http:// if the list of allowed addresses has its private address%s", hint)
	}
	allowed := slices.Clone(o.AllowAddresses)
	dialer := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		return checkDial(target.Scheme, address, allowed)
	}}
	transport := &http.Transport{
		DialContext:         dialer.DialContext,
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: sendBatchSize,
		IdleConnTimeout:     time.Minute,
	}
	if o.Proxy != "" {
		proxy, err := parseProxy(target, o)
		if err != nil {
			return nil, err
		}
		dialer.Control = nil // every connection goes to the proxy, which the operator configured
		transport.Proxy = func(r *http.Request) (*url.URL, error) {
			if target.Scheme == "https" {
				return proxy, nil
			}
			return proxy, checkNameIsListed(r.Context(), target.Hostname(), allowed)
		}
	}
	client := httpclient.NewWithTransport(transport)
	client.Timeout = sendTimeout
	client.CheckRedirect = httpclient.NoRedirect
	return client, nil
}

// mayBeListed reports whether a host can turn out to be in allowed. A name is checked only when it is resolved.
func mayBeListed(host string, allowed []netip.Prefix) bool {
	ip, err := netip.ParseAddr(host)
	return len(allowed) > 0 && (err != nil || !isPublic(ip) || isListed(ip, allowed))
}

// checkDial returns an error unless the sender may connect to an address for a URL with this scheme.
func checkDial(scheme, address string, allowed []netip.Prefix) error {
	if err := checkAddress(address, allowed); err != nil || scheme == "https" {
		return err
	}
	return checkListed(netip.MustParseAddrPort(address).Addr(), allowed) // checkAddress has parsed it
}

// checkListed returns an error unless plain HTTP to ip is allowed. Anyone on the route can read such a request, whose
// URL is often a secret.
func checkListed(ip netip.Addr, allowed []netip.Prefix) error {
	if !isListed(ip, allowed) {
		return fmt.Errorf("%s isn't among the allowed addresses, so the receiver's URL must begin with https://", ip)
	}
	return nil
}

// checkNameIsListed is checkListed for each address of a receiver behind a proxy, which the dialer never sees.
func checkNameIsListed(ctx context.Context, host string, allowed []netip.Prefix) error {
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return fmt.Errorf("plain HTTP needs an allowed address, and the receiver's is unknown: %w", err)
	}
	for _, ip := range addresses {
		if err := checkListed(ip, allowed); err != nil {
			return err
		}
	}
	return nil
}

// parseProxy validates the proxy's URL. If the receiver's host is an IP address, it checks that address too, because
// the dialer never sees it.
func parseProxy(receiver *url.URL, o *SenderOptions) (*url.URL, error) {
	proxy, err := url.Parse(o.Proxy)
	if err != nil || proxy.Hostname() == "" ||
		!slices.Contains([]string{"http", "https", "socks5", "socks5h"}, proxy.Scheme) {
		return nil, misconfigured("the notification proxy must be a URL that begins with "+
			"http://, https://, or socks5://, such as http://proxy.internal:3128%s", lookalike.Hint(o.Proxy))
	}
	if ip, err := netip.ParseAddr(receiver.Hostname()); err == nil {
		if err := checkAddress(netip.AddrPortFrom(ip, 0).String(), o.AllowAddresses); err != nil {
			return nil, misconfigured("the notification receiver: %w", err)
		}
	}
	return proxy, nil
}

// checkAddress rejects a non-public address unless it is in allowed. The dialer calls it after name resolution, so DNS
// rebinding can't bypass it.
func checkAddress(address string, allowed []netip.Prefix) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := to.Addr().Unmap().WithZone("")
	if !isListed(ip, allowed) && !isPublic(ip) {
		return fmt.Errorf("%s isn't a public address; if it is the right one, allow it%s",
			ip, loopbackHint(ip.String()))
	}
	return nil
}

func isListed(ip netip.Addr, list []netip.Prefix) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(ip.Unmap().WithZone("")) })
}

func isPublic(ip netip.Addr) bool {
	// In IPv6, only 2000::/3 is public. Parts of it tunnel to IPv4 addresses, which can be private.
	var nonPublic []netip.Prefix
	for _, text := range []string{
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
		"192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3",
		"::/3", "2001::/23", "2002::/16", "4000::/2", "8000::/1",
	} {
		nonPublic = append(nonPublic, netip.MustParsePrefix(text))
	}
	return !isListed(ip, nonPublic)
}

// loopbackHint returns an error suffix that shows how to allow a loopback receiver, or "" for any other host.
func loopbackHint(host string) string {
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || !ip.IsLoopback() {
		return ""
	}
	return fmt.Sprintf(", as in allow_addresses: [%s]", netip.PrefixFrom(ip, ip.BitLen()))
}

// A deliveryResult is the result of one HTTP request to the receiver. The zero value means that it was accepted.
type deliveryResult struct {
	problem    string        // why the delivery failed; stored and logged
	retryAfter time.Duration // from the Retry-After header
	gone       bool          // status 410: don't retry automatically
}

// post signs body with each secret, and makes one attempt to send it.
func (s *Sender) post(ctx context.Context, to endpoint, id string, body []byte) deliveryResult {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url, bytes.NewReader(body))
	if err != nil {
		return deliveryResult{problem: "the URL can't be used"}
	}
	now := time.Now()
	var signatures []string
	for _, secret := range s.secrets {
		signature, _ := secret.Sign(id, now, body) // it never fails
		signatures = append(signatures, signature)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set(standard.HeaderWebhookID, id)
	request.Header.Set(standard.HeaderWebhookTimestamp, fmt.Sprint(now.Unix()))
	request.Header.Set(standard.HeaderWebhookSignature, strings.Join(signatures, " "))
	response, err := to.client.Do(request)
	if err != nil {
		return deliveryResult{problem: describeTransportError(err)}
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 8<<10)) // the status is enough if the body is truncated
	if response.StatusCode >= 200 && response.StatusCode <= 299 {
		return deliveryResult{}
	}
	result := deliveryResult{
		problem:    fmt.Sprintf("the response has the status %d", response.StatusCode),
		retryAfter: httpclient.RetryAfter(response.Header),
		gone:       response.StatusCode == http.StatusGone,
	}
	if code := chatErrorCode(text); s.chat && code != "" {
		result.problem += " (" + code + ")"
	}
	if result.gone {
		result.problem += "; to send it again, run pawl notices --retry"
	}
	return result
}

// chatErrorCode returns the known error code in a chat's response body, or "". Any other text could quote the message
// or the URL, so it must not reach the log [S2]. Slack's codes are from these pages:
//
//	https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks#handling_errors
//	https://docs.slack.dev/changelog/2016-05-17-changes-to-errors-for-incoming-webhooks
//
// The exception is rate_limited, a chat.postMessage error that a webhook's 429 response carries in a JSON object.
func chatErrorCode(body []byte) string {
	documented := []string{
		"action_prohibited", "channel_is_archived", "channel_not_found", "invalid_payload", "invalid_token",
		"no_active_hooks", "no_service", "no_service_id", "no_team", "no_text", "posting_to_general_channel_denied",
		"rate_limited", "rollup_error", "team_disabled", "too_many_attachments", "user_not_found",
		"DirectApiAuthorizationRequired", "WorkflowNotFound", "WorkflowTriggerIsNotEnabled", // Microsoft Teams
	}
	code := string(bytes.TrimSpace(body))
	var slack struct{ Error string }
	var teams struct{ Error struct{ Code string } }
	if json.Unmarshal(body, &slack) == nil {
		code = slack.Error
	} else if json.Unmarshal(body, &teams) == nil {
		code = teams.Error.Code
	}
	if !slices.Contains(documented, code) {
		return ""
	}
	return code
}

const senderStopped = "the sender stopped"

// describeTransportError explains why there was no response. It omits the URL and the receiver's response text.
func describeTransportError(err error) string {
	var urlErr *url.Error
	if errors.As(err, &urlErr) && urlErr.Timeout() {
		return fmt.Sprintf("no response within %v", sendTimeout)
	}
	var tunnel httpclient.TunnelError
	var network *net.OpError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.Is(err, context.Canceled):
		return senderStopped
	case errors.As(err, &tunnel):
		return tunnel.Error()
	case errors.As(err, &network):
		return network.Error()
	case errors.As(err, &certificate):
		return certificate.Error() + secret.AuthorityHint(err)
	}
	return "the connection ended without a valid response"
}
