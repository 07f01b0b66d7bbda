// Package providerfile makes a handler of a provider file, so that pawl serve performs and recovers a kind of action by itself.
package providerfile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/place"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/secret"
)

// Provider calls one provider for one kind of action.
type Provider struct {
	file    config.ProviderFile
	example map[string]json.RawMessage
	details shape
	client  *http.Client
	tokens  *tokenCache
	secret  func(path string) (string, error)
}

// Handlers returns a handler for each kind with a provider file, after it has checked the files and their secrets.
func Handlers(c config.Config, warn func(...string)) (handlers []pawl.Handler, err error) {
	for _, kind := range c.KindsWithProviders() {
		p, err := Load(c.Kinds[kind].ProviderFile, warn)
		if err != nil {
			return nil, err
		}
		if err := p.checkLimits(c, kind); err != nil {
			return nil, err
		}
		warn(p.uselessLimits(c, kind)...)
		for _, path := range p.secretPaths() {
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

// checkLimits refuses a file that lets an action lack the amount or the currency that a rule for approvals reads.
func (p *Provider) checkLimits(c config.Config, kind string) error {
	for _, rule := range c.Approvals {
		for _, name := range []string{rule.Amount, rule.Currency} {
			if rule.Kind == kind && p.mayLack(name) {
				const text = "a rule for the kind %s reads %s, which its provider file makes optional; delete it from optional"
				return driver.Errorf(driver.ErrMisconfigured, text, kind, name)
			}
		}
	}
	return nil
}

// uselessLimits warns of each limit with decimals whose amount is a JSON number in the file's example. Such a limit covers
// only strings, because a number doesn't say whether it counts cents.
func (p *Provider) uselessLimits(c config.Config, kind string) (warnings []string) {
	for _, rule := range c.Approvals {
		limit, unit, _ := strings.Cut(rule.UpTo, " ")
		whole, decimals, hasDecimals := strings.Cut(limit, ".")
		if rule.Kind != kind || !hasDecimals {
			continue
		}
		name := cmp.Or(rule.Amount, "amount")
		amount := place.Find(encode(p.example), name)
		if amount == nil || typeOf(amount) != "a number" {
			continue
		}
		inCents := cmp.Or(strings.TrimLeft(whole+decimals, "0"), "0")
		const text = "the limit %q of the kind %s never applies, because %s is a JSON number in the provider file's example; " +
			"write a whole number, such as up_to: %s if the field counts cents"
		warnings = append(warnings, fmt.Sprintf(text, rule.UpTo, kind, name, strings.TrimSpace(inCents+" "+unit)))
	}
	return warnings
}

func (p *Provider) secretPaths() (paths []string) {
	for _, name := range sorted(p.file.SecretFiles) {
		paths = append(paths, p.file.SecretFiles[name])
	}
	if p.hasOAuth() {
		paths = append(paths, p.file.OAuth.ClientSecretFile)
	}
	return paths
}

// Load reads and checks a provider file. It reads no secret. The error is ErrMisconfigured.
func Load(path string, warn func(...string)) (*Provider, error) {
	file, err := config.LoadProvider(path, warn)
	if err != nil {
		return nil, err
	}
	file.Host = strings.TrimSuffix(file.Host, "/")
	p := &Provider{file: file, client: newClient(), tokens: newTokenCache(), secret: readSecret}
	if wrong := p.validate(); wrong != nil {
		return nil, driver.Errorf(driver.ErrMisconfigured, "%s can't be used:\n  %s", path, strings.Join(wrong, "\n  "))
	}
	for _, text := range p.risks() {
		warn(path + ": " + text)
	}
	return p, nil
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
	h := core.Handler{
		Kind:    kind,
		Timings: p.file.Kind().Timings(),
		CallFor: p.file.TryLater.For,
		Check:   p.check,
		Perform: p.perform,
		NoTasks: true,
	}
	if p.hasLookup() || p.hasLookupByID() {
		h.Find = p.find
		h.FindNeedsID = !p.hasLookup()
	}
	return h
}

func (p *Provider) promises() bool      { return p.file.Kind().Timings().Provider.Complete() }
func (p *Provider) hasOAuth() bool      { return p.file.OAuth.TokenURL != "" }
func (p *Provider) hasCheck() bool      { return p.file.Check.Path != "" }
func (p *Provider) hasLookup() bool     { return p.file.Lookup.Path != "" }
func (p *Provider) hasLookupByID() bool { return p.file.LookupByID.Path != "" }

// get returns the request of a check or a lookup.
func get(e config.Endpoint) config.ProviderRequest {
	return config.ProviderRequest{Method: http.MethodGet, Endpoint: e}
}

// template is one of the file's requests, and the key that it has there.
type template struct {
	key string
	config.ProviderRequest
}

const keyOfLookupByID = "lookup_by_id"

// templates returns the requests that the file has. The first one is the call.
func (p *Provider) templates() []template {
	all := []template{{"request", p.file.Request}}
	if p.hasCheck() {
		all = append(all, template{"check", get(p.file.Check.Endpoint)})
	}
	if p.hasLookup() {
		all = append(all, template{"lookup", get(p.file.Lookup.Endpoint)})
	}
	if p.hasLookupByID() {
		all = append(all, template{keyOfLookupByID, get(p.file.LookupByID)})
	}
	return all
}

// check refuses details that one of the requests can't carry, before the grant is used.
func (p *Provider) check(c core.Call) error {
	for _, t := range p.templates() {
		if _, err := p.dryFiller(c.Operation, t).request(t.ProviderRequest); err != nil {
			const text = "the details don't fit the provider file of %s: %v"
			return driver.Errorf(driver.ErrInvalid, text, c.Operation.Intent.Kind, err)
		}
	}
	return nil
}

// perform makes one call. The error is only for an outcome that is unknown because of a problem.
func (p *Provider) perform(ctx context.Context, c core.Call) (rules.Outcome, error) {
	out := p.call(ctx, c.Operation)
	if out.Type == rules.OutcomeNotSent && c.Operation.Standing > 1 {
		out.Reason += "; an earlier call may have arrived"
	}
	if out.Type == rules.OutcomeUnknown {
		return out, out.Problem
	}
	return out, nil
}

func (p *Provider) call(ctx context.Context, o driver.Operation) rules.Outcome {
	before, cancel := firstHalf(ctx)
	defer cancel()
	if p.hasCheck() {
		if out, passed := p.compare(before, o); !passed {
			return out
		}
	}
	token, err := p.accessToken(before)
	if err != nil {
		return outcomeAfter(rules.OutcomeNotSent, err)
	}
	r, sent, err := p.send(ctx, p.newFiller(o, p.secret), p.file.Request, token)
	switch {
	case !sent:
		return outcomeAfter(rules.OutcomeNotSent, err)
	case err != nil:
		return outcomeAfter(rules.OutcomeUnknown, err)
	}
	record, _ := r.record(p.file.Request.RecordAt) // readCall knows whether it needs one
	if p.isOfAnother(record, o) {
		const text = "the provider returned the record of another operation; check the idempotency key and record.operation_id"
		return outcomeAfter(rules.OutcomeUnknown, unclear(text))
	}
	return p.readCall(r)
}

// firstHalf limits what comes before a call. A call that starts with no time left would leave its outcome unknown.
func firstHalf(ctx context.Context) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/2)
}

// find asks the provider for the outcome of an earlier call: by the provider's ID if it can.
func (p *Provider) find(ctx context.Context, c core.Call) (driver.Intent, rules.Outcome, error) {
	look := p.findByOperation
	if p.hasLookupByID() && rules.ProviderID(c.Operation.Reason) != "" {
		look = p.findByID
	}
	theirs, out, err := look(ctx, c.Operation)
	if err != nil {
		out = outcomeAfter(rules.OutcomeUnknown, err)
		return driver.Intent{}, out, out.Problem
	}
	return theirs, out, nil
}
