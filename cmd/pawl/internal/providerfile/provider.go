// Package providerfile makes a handler of a provider file, so that pawl serve performs and recovers a kind of action by itself.
package providerfile

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/secret"
)

const (
	maxBody    = 8 << 20 // of a response
	maxHeaders = 64 << 10

	connectWithin = 30 * time.Second
)

// Provider calls one provider for one kind of action.
type Provider struct {
	file    config.ProviderFile
	example map[string]json.RawMessage
	client  *http.Client
	secret  func(path string) (string, error)
}

// Handlers returns a handler for each kind with a provider file, after it has checked the files and their secrets.
func Handlers(c config.Config, warn func(...string)) (handlers []pawl.Handler, err error) {
	for _, kind := range c.KindsWithProviders() {
		p, err := Load(c.Kinds[kind].ProviderFile, warn)
		if err != nil {
			return nil, err
		}
		for _, name := range sorted(p.file.SecretFiles) {
			path := p.file.SecretFiles[name]
			text, err := p.secret(path)
			if err != nil {
				return nil, driver.Errorf(driver.ErrMisconfigured, "the secret in %s, for the kind %s, can't be used: %w", path, kind, err)
			}
			warn(secret.Doubts("the secret in "+path, text)...)
		}
		handlers = append(handlers, sealed(p.handler(kind)))
	}
	return handlers, nil
}

// Load reads and checks a provider file. It reads no secret. The error is ErrMisconfigured.
func Load(path string, warn func(...string)) (*Provider, error) {
	file, err := config.LoadProvider(path, warn)
	if err != nil {
		return nil, err
	}
	file.Host = strings.TrimSuffix(file.Host, "/")
	p := &Provider{file: file, client: newClient(), secret: readSecret}
	if wrong := p.validate(); wrong != nil {
		return nil, driver.Errorf(driver.ErrMisconfigured, "%s can't be used:\n  %s", path, strings.Join(wrong, "\n  "))
	}
	return p, nil
}

// newClient returns a client that sends each request once [E1]. net/http can repeat a request on a connection that was used
// before, and in HTTP/2 on any connection.
func newClient() *http.Client {
	t := &http.Transport{
		DisableKeepAlives: true, Protocols: new(http.Protocols), Proxy: http.ProxyFromEnvironment, MaxResponseHeaderBytes: maxHeaders,
		TLSClientConfig: &tls.Config{ClientSessionCache: tls.NewLRUClientSessionCache(0)},
		// net/http goes on connecting after a request has ended.
		DialContext: (&net.Dialer{Timeout: connectWithin}).DialContext, TLSHandshakeTimeout: connectWithin,
	}
	t.Protocols.SetHTTP1(true)
	client := httpclient.With(t)
	client.CheckRedirect = httpclient.NoRedirect
	return client
}

func readSecret(path string) (string, error) {
	text, err := secret.ReadText(path)
	if err != nil {
		return "", err
	}
	token, err := secret.Token(string(text))
	if err == nil && token == "" {
		err = errors.New("the file is empty; write the secret into it")
	}
	return token, err
}

func noSecret(string) (string, error) { return "SECRET", nil }

func sealed(inner core.Handler) (h pawl.Handler) {
	core.SealInto(&h, inner)
	return h
}

func (p *Provider) handler(kind string) core.Handler {
	h := core.Handler{Kind: kind, Timings: p.file.Kind().Timings(), Check: p.check, Perform: p.perform, NoTasks: true}
	if p.hasLookup() {
		h.Find = p.find
	}
	return h
}

func (p *Provider) hasLookup() bool { return p.file.Lookup.Path != "" }

func (p *Provider) lookup() config.ProviderRequest {
	return config.ProviderRequest{Method: http.MethodGet, Endpoint: p.file.Lookup.Endpoint}
}

// check refuses details that the request or the lookup can't carry, before the grant is used.
func (p *Provider) check(c core.Call) error {
	for _, r := range []config.ProviderRequest{p.file.Request, p.lookup()} {
		if _, err := p.newFiller(c.Operation, noSecret).request(r); err != nil {
			return driver.Errorf(driver.ErrInvalid, "the details don't fit the provider file of %s: %v", c.Operation.Intent.Kind, err)
		}
	}
	return nil
}

func (p *Provider) perform(ctx context.Context, c core.Call) (rules.Outcome, error) {
	r, sent, err := p.send(ctx, p.file.Request, c.Operation)
	switch {
	case !sent:
		return rules.Outcome{Type: rules.OutcomeNotSent, Reason: err.Error()}, nil
	case err != nil:
		return rules.Outcome{}, err
	}
	record, _ := r.record(p.file.Request.RecordAt) // readCall knows whether it needs one
	if owner := p.ownerOf(record); owner != "" && owner != c.Operation.ID.String() {
		return rules.Outcome{}, unclear("the provider returned the record of another operation; check the idempotency key and record.operation_id")
	}
	return p.readCall(r)
}

func (p *Provider) find(ctx context.Context, c core.Call) (driver.Intent, rules.Outcome, error) {
	r, _, err := p.send(ctx, p.lookup(), c.Operation)
	if err != nil {
		return driver.Intent{}, rules.Outcome{}, err
	}
	return p.readLookup(r, c.Operation)
}

// send makes one request. If sent is false, no byte of it has left. The errors of net/http have the URL and parts of the
// response, so send never passes them on [S2].
func (p *Provider) send(ctx context.Context, template config.ProviderRequest, o driver.Operation) (_ response, sent bool, _ error) {
	request, err := p.newFiller(o, p.secret).request(template)
	if err != nil {
		return response{}, false, unclear("%v", err)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	r, err := p.client.Do(request.WithContext(httptrace.WithClientTrace(ctx, trace)))
	switch {
	case err == nil:
	case !connected.Load():
		return response{}, false, unclear("cannot connect to the provider: %s", whyUnconnected(err))
	case ctx.Err() != nil:
		return response{}, true, unclear("the provider didn't respond within call_timeout")
	default:
		return response{}, true, unclear("the connection ended without a valid response")
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil || len(body) > maxBody {
		body = nil // the status can be enough
	}
	return response{uint(r.StatusCode), body}, true, nil
}

func whyUnconnected(err error) string {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "its certificate has expired, is for another host, or is from an unknown authority"
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name of its host can't be resolved"
	}
	return "the connection or its TLS handshake was refused, or took too long"
}

func unclear(format string, args ...any) error { return core.Unclear(fmt.Sprintf(format, args...)) }
