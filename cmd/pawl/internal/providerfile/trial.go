package providerfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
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
	title        string
	status       uint // it responds with this status, and performs nothing
	hangs        bool // it doesn't respond, and performs nothing
	drops        bool // it performs the action, and closes the connection
	lookupFails  bool
	otherDetails bool
}

func (p *Provider) situations() []situation {
	refusal := situation{title: "Refusal: the file names no status for it", status: http.StatusBadRequest}
	if named := p.file.Request.Refused; named != nil {
		refusal = situation{title: "Refusal", status: named[0]}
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
	return all
}

// Try runs the file's example through a real gate in each situation, and reports what happens. The provider is a stand-in on
// loopback that behaves as the file says. Try reads no secret, and sends nothing to the file's host.
func (p *Provider) Try(ctx context.Context) ([]Section, error) {
	report := []Section{{"The call", p.show(p.file.Request)}, {"The lookup", []string{"none"}}}
	if p.hasLookup() {
		report[1].Lines = p.show(p.lookup())
	}
	for _, s := range p.situations() {
		lines, err := (&standIn{Provider: *p, situation: s}).try(ctx)
		if report = append(report, Section{s.title, lines}); err != nil {
			return report, err
		}
	}
	return report, nil
}

// show returns the request or the lookup for the example.
func (p *Provider) show(template config.ProviderRequest) []string {
	f := p.newFiller(driver.Operation{Intent: p.exampleIntent()}, noSecret)
	f.values[operationID] = encode("OPERATION-ID")
	r, _ := f.request(template) // Load has checked it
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
	s.file.Host, s.secret = "http://"+l.Addr().String(), noSecret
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
	return append(s.lines, "status   "+outcome, fmt.Sprintf("actions  %d", s.actions)), err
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
	h.Perform = s.call
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}, sealed(h))
	if err != nil {
		return op, err
	}
	defer gate.Close()
	r := pawl.Request{Under: pawl.Key("trial"), Caller: pawl.Caller{Principal: "trial"}, Intent: rules.RawIntent{Record: s.exampleIntent()}}
	for range trialPasses {
		if op, err = gate.Execute(ctx, r); op.ID == "" { // a repeated request only reads
			return op, err
		}
		passed.Add(int64(store.Identity().Timings.For(h.Timings).ExecutionLease))
		if err := cmp.Or(core.Unseal(gate).Recover(ctx), ctx.Err()); err != nil {
			return op, err
		}
	}
	return op, nil
}
