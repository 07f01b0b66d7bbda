package providerfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/memstore"
)

const (
	trialKind   = "example"
	trialPasses = 8 // of recovery; more than any situation needs
)

// Section is one part of the report of a trial.
type Section struct {
	Title string   `json:"title"`
	Lines []string `json:"lines"`
}

// situation says how the stand-in treats the first call and the first lookup. After these, it works normally.
type situation struct {
	title string

	status   uint   // it responds with this status, and performs nothing
	code     string // of that response
	note     string // about that response
	persists bool   // it responds so to each call

	hangs        bool // it doesn't respond, and performs nothing
	drops        bool // it performs the action, and closes the connection
	pends        bool // it finishes the action later
	failsCheck   bool
	lookupFails  bool
	otherDetails bool
}

// anyCode is the code of a response that only its status decides.
const anyCode = "CODE"

func (p *Provider) situations() []situation {
	refusal := situation{
		title:  "Refusal: the file names no status for it",
		status: http.StatusBadRequest,
		code:   anyCode,
		note:   "refused, but request.refused doesn't list this status, so Pawl goes on",
	}
	if named := p.file.Request.Refused; named != nil {
		refusal = situation{title: "Refusal", status: named[0], code: anyCode, note: "refused"}
	}
	all := []situation{
		{title: "Success"},
		refusal,
		{title: "Timeout: the provider did nothing", hangs: true},
		{title: "Lost response: the provider performed the action", drops: true},
	}
	if p.hasLookup() {
		all = append(all, situation{title: "Lookup: the provider is unavailable at first", drops: true, lookupFails: true})
		if len(p.file.Record.Details) > 0 {
			all = append(all, situation{title: "Lookup: the provider has other details", drops: true, otherDetails: true})
		}
	}
	if codes := p.file.Request.RefusedCodes; codes != nil {
		all = append(all, situation{title: "Refusal by its code", status: p.acceptingStatus(), code: codes[0], note: "refused"})
	}
	if p.file.TryLater.For != 0 {
		once := p.turnedAway()
		always := once
		always.title, always.persists = "Try later: the provider turns each call away", true
		all = append(all, once, always)
	}
	if p.file.Record.ID != "" {
		all = append(all, situation{title: "Pending: the provider finishes the action later", pends: true})
	}
	if p.hasCheck() {
		all = append(all, situation{title: "Check: the provider has other details", failsCheck: true})
	}
	return all
}

// turnedAway returns the situation in which the provider asks Pawl to try later.
func (p *Provider) turnedAway() situation {
	s := situation{title: "Try later: the provider turns the first call away", code: anyCode, note: "try later"}
	if later := p.file.TryLater; later.Statuses != nil {
		s.status = slices.Max(later.Statuses) // usually 429
	} else {
		s.status, s.code = p.acceptingStatus(), later.Codes[0]
	}
	return s
}

// Try runs the file's example through a real gate in each situation, and reports what happens. The provider is a stand-in on
// loopback that behaves as the file says. Try reads no secret, and sends nothing to the file's host.
func (p *Provider) Try(ctx context.Context) ([]Section, error) {
	report := p.requests()
	for _, s := range p.situations() {
		lines, err := (&standIn{Provider: *p, situation: s}).try(ctx)
		report = append(report, Section{Title: s.title, Lines: lines})
		if err != nil {
			return report, err
		}
	}
	return report, nil
}

// requests shows what Pawl sends for the example. The call and the lookup are always the first two sections.
func (p *Provider) requests() []Section {
	shown := map[string][]string{"lookup": {"none"}}
	for _, t := range p.templates() {
		shown[t.key] = p.show(t)
	}
	if p.hasOAuth() {
		shown["oauth"] = []string{"POST " + p.tokenURL()}
	}
	all := []Section{
		{Title: "The call", Lines: shown["request"]},
		{Title: "The lookup", Lines: shown["lookup"]},
		{Title: "The lookup by ID", Lines: shown[keyOfLookupByID]},
		{Title: "The check before each call", Lines: shown["check"]},
		{Title: "The request for an access token", Lines: shown["oauth"]},
	}
	return slices.DeleteFunc(all, func(s Section) bool { return s.Lines == nil })
}

// shownID stands for the operation's ID in a request that isn't sent.
const shownID = "OPERATION-ID"

// show returns one request for the example.
func (p *Provider) show(t template) []string {
	f := p.dryFiller(driver.Operation{Intent: p.exampleIntent()}, t)
	f.values[operationID] = encode(shownID)
	r, _ := f.request(t.ProviderRequest) // Load has checked it
	if p.hasOAuth() {
		r.Header.Set("Authorization", "Bearer TOKEN")
	}
	lines := []string{r.Method + " " + r.URL.String()}
	for _, name := range sorted(r.Header) {
		lines = append(lines, name+": "+r.Header.Get(name))
	}
	if body, _ := io.ReadAll(r.Body); len(body) > 0 {
		lines = append(lines, string(body))
	}
	return lines
}

func (p *Provider) exampleIntent() driver.Intent {
	intent, _ := rules.NewIntent(trialKind, encode(p.example)) // Load has checked it
	return intent
}

// try serves one situation.
func (s *standIn) try(ctx context.Context) ([]string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, driver.Errorf(driver.ErrUnavailable, "cannot start the stand-in: %w", err)
	}
	s.moveTo("http://" + l.Addr().String())
	server, ended := &http.Server{Handler: s}, make(chan error)
	go func() { ended <- server.Serve(l) }()
	defer func() { _ = server.Close(); <-ended }()

	op, err := s.execute(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	outcome := string(op.Status)
	if op.Status == pawl.StatusNeedsReconciliation || op.Status == pawl.StatusConflict {
		outcome += ", so a person must decide"
	} else if op.Status != pawl.StatusSucceeded && op.Status != pawl.StatusFailed {
		err = driver.Errorf(driver.ErrMisconfigured, "the outcome stays unknown; check that the places under record don't overlap")
	}
	if op.Reason != "" {
		outcome += ": " + op.Reason
	}
	if s.needsWebhook() && s.actions > 0 {
		s.lines = append(s.lines, "webhook  none in this test; the file has no lookup, so only a webhook can tell the outcome")
	}
	return append(s.lines, "status   "+outcome, fmt.Sprintf("actions  %d", s.actions)), err
}

// needsWebhook reports whether an action would be pending, and no lookup could tell its outcome.
func (s *standIn) needsWebhook() bool {
	return (s.pends || s.file.Request.Succeeded == nil) && !s.hasLookup() && !s.hasLookupByID()
}

// execute performs the example, and moves the store's clock from one pass of recovery to the next.
func (s *standIn) execute(ctx context.Context) (op pawl.Operation, err error) {
	var passed atomic.Int64
	store, err := memstore.New(&memstore.Options{Now: func() time.Time { return time.Unix(1<<30, passed.Load()) }})
	if err != nil {
		return op, err
	}
	defer store.Close()
	h := s.handler(trialKind)
	h.Perform = s.performOnce
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}, sealed(h))
	if err != nil {
		return op, err
	}
	defer gate.Close()
	r := pawl.Request{Under: pawl.Key("trial"), Caller: pawl.Caller{Principal: "trial"}, Intent: rules.RawIntent{Record: s.exampleIntent()}}
	t := h.TimingsOn(store.Identity().Timings)
	for pass := range trialPasses {
		if op, err = gate.Execute(ctx, r); op.ID == "" { // a repeated request only reads
			return op, err
		}
		passed.Add(int64(t.ExecutionLease))
		if pass == 1 && (s.persists || s.needsWebhook()) { // the rest of the call window would show nothing new
			passed.Add(int64(t.CallWindow))
		}
		if err := cmp.Or(core.Unseal(gate).Recover(ctx), ctx.Err()); err != nil {
			return op, err
		}
	}
	return op, nil
}
