package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/service"
)

// failsPrecheck is a handler whose Precheck returns err.
type failsPrecheck struct {
	*fixture
	err error
}

func (h failsPrecheck) Precheck(context.Context, pawl.Call[credit]) error { return h.err }

// olderCredit lacks a field of credit.
type olderCredit struct {
	Amount string `json:"amount"`
}

func (olderCredit) Kind() string { return "credit.create" }

type succeeds[I pawl.Intent] struct{}

func (succeeds[I]) Perform(context.Context, pawl.Call[I]) (pawl.Outcome, error) {
	return pawl.Succeeded(nil), nil
}

// An approvalServer serves a gate on which credits above 20 need an approver.
type approvalServer struct {
	gate   *pawl.Gate
	desk   *approvals.Desk
	server *httptest.Server
	writes atomic.Int32 // requests to execute an action
	log    bytes.Buffer

	isDown       atomic.Bool // each connection is dropped
	failsReviews atomic.Bool // reads of approval requests get 503
}

func (w *fixture) serveApprovals(t *testing.T, handler pawl.Handler) *approvalServer {
	t.Helper()
	s := &approvalServer{}
	logger := slog.New(slog.NewTextHandler(&s.log, nil))
	var err error
	s.gate, err = pawl.New(t.Context(), w.store, &pawl.Config{Passive: true, Logger: logger}, handler)
	noError(t, err)
	t.Cleanup(func() { noError(t, s.gate.Close()) })
	s.desk, err = approvals.New(t.Context(), s.gate,
		approvals.Rule{Kind: "credit.create", UpTo: "20.00", Free: true, StartWithin: time.Minute},
		approvals.Rule{Kind: "credit.create", Role: "lead"})
	noError(t, err)
	tokens := service.Tokens{service.HashToken(token): {Rights: service.AllRights()}}
	api, err := service.New(t.Context(), s.gate, tokens.Authenticate,
		&service.Options{Approvals: s.desk, Logger: logger})
	noError(t, err)
	s.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/operations" {
			s.writes.Add(1)
		}
		if s.isDown.Load() {
			panic(http.ErrAbortHandler)
		}
		if s.failsReviews.Load() && strings.HasPrefix(r.URL.Path, "/v1/approvals") {
			http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
			return
		}
		api.ServeHTTP(w, r)
	}))
	t.Cleanup(s.server.Close)
	t.Cleanup(api.Stop)
	return s
}

// ask submits a credit for approval, and returns the request that executes it.
func (s *approvalServer) ask(t *testing.T, amount string) pawl.Request {
	t.Helper()
	intent := credit{"A", amount}
	_, err := s.desk.Ask(t.Context(), approvals.Request{ID: amount, For: alice, Intent: intent})
	if !errors.Is(err, pawl.ErrPending) {
		noError(t, err)
	}
	return pawl.Request{Under: pawl.Grant{ID: amount}, Caller: alice, Intent: intent}
}

func TestRejectionIsFinalOnlyIfNothingCanStart(t *testing.T) { // [A16, S1]
	for reason, handler := range map[string]pawl.Handler{
		"precheck":     pawl.Handle(failsPrecheck{err: errors.New("the budget is empty")}),
		"unknown_kind": pawl.Handle(succeeds[otherKind]{}),
		"invalid":      pawl.Handle(succeeds[olderCredit]{}),
	} {
		for _, via := range []string{"gate", "server", "client"} {
			if via == "client" && reason == "precheck" { // Open rejects such a handler
				continue
			}
			t.Run(reason+" in the "+via, func(t *testing.T) {
				w := newFixture(t)
				s := w.serveApprovals(t, handler)
				var g gate = s.gate
				switch via {
				case "server":
					g = open(t, s.server.URL, token, nil)
				case "client":
					g = open(t, s.server.URL, token, &client.Options{Passive: true}, handler)
				}
				testProvisionalRejections(t, w, s, g, reason)
			})
		}
	}
}

func testProvisionalRejections(t *testing.T, w *fixture, s *approvalServer, g gate, reason string) {
	wantFinal := func(what string, r pawl.Request) {
		t.Helper()
		if _, err := g.Execute(t.Context(), r); !errors.Is(err, pawl.ErrRefused) && !errors.Is(err, pawl.ErrInvalid) {
			t.Errorf("%s: got %v, want a final rejection", what, err)
		}
	}
	for state, amount := range map[string]string{"approved": "5.00", "waiting": "250.00"} {
		r := s.ask(t, amount)
		s.writes.Store(0)
		_, err := g.Execute(t.Context(), r)
		if !errors.Is(err, pawl.ErrNotConfirmed) || errors.Is(err, pawl.ErrRefused) ||
			errors.Is(err, pawl.ErrInvalid) || driver.ReasonOf(err) != reason ||
			!strings.Contains(err.Error(), "withdraw") || s.writes.Load() > 1 {
			t.Errorf("%s: got %v (%s) after %d requests", state, err, driver.ReasonOf(err), s.writes.Load())
		}
		wantFinal("another caller", pawl.Request{Under: r.Under, Caller: bob, Intent: r.Intent})
		wantFinal("another intent", pawl.Request{Under: r.Under, Caller: alice, Intent: credit{"B", amount}})
		key := pawl.Request{Under: pawl.Key(amount), Caller: alice, Intent: r.Intent}
		if state == "waiting" {
			wantFinal("a key", key)
		} else if _, err := g.Execute(t.Context(), key); driver.ClassOf(err) != driver.ErrNotConfirmed { // [Q20]
			t.Errorf("the key of an approved request: got %v, want ErrNotConfirmed", err)
		}
		_, err = s.desk.Withdraw(t.Context(), alice, amount, "")
		noError(t, err)
		wantFinal("withdrawn", r)
	}
	r := s.ask(t, "6.00")
	w.advance(time.Hour)
	wantFinal("expired", r)
}

func TestRetryableRejectionKeepsItsCauseOutOfTheLog(t *testing.T) { // [S2]
	cause := errors.New("secret text of the provider")
	for _, precheckErr := range []error{cause, fmt.Errorf("%w: %w", cause, context.DeadlineExceeded)} {
		s := newFixture(t).serveApprovals(t, pawl.Handle(failsPrecheck{err: precheckErr}))
		r := s.ask(t, "5.00")
		if _, err := s.gate.Execute(t.Context(), r); !errors.Is(err, cause) {
			t.Errorf("the gate's error %v lacks its cause", err)
		}
		c := open(t, s.server.URL, token, nil)
		noError(t, c.Close()) // a closed client doesn't retry
		_, err := c.Execute(t.Context(), r)
		s.server.Close()
		if !errors.Is(err, pawl.ErrNotConfirmed) || strings.Contains(err.Error()+s.log.String(), "secret") {
			t.Errorf("got %v, and the log:\n%s", err, &s.log)
		}
	}
}

func TestMissingHandlerIsNotFinalDuringAnOutage(t *testing.T) { // [A16]
	w := newFixture(t)
	s := w.serveApprovals(t, pawl.Handle(w))
	r := s.ask(t, "5.00")
	s.isDown.Store(true)
	c := open(t, s.server.URL, token, &client.Options{Passive: true}, pawl.Handle(succeeds[otherKind]{}))
	noError(t, c.Close()) // a closed client doesn't retry
	if _, err := c.Execute(t.Context(), r); !errors.Is(err, pawl.ErrNotConfirmed) {
		t.Errorf("got %v, want ErrNotConfirmed", err)
	}
}

func TestRejectionIsNotFinalIfTheRequestCannotBeRead(t *testing.T) { // [A16, C1]
	w := newFixture(t)
	s := w.serveApprovals(t, pawl.Handle(w))
	r := s.ask(t, "5.00")
	s.failsReviews.Store(true)
	c := open(t, s.server.URL, token, &client.Options{Passive: true}, pawl.Handle(succeeds[olderCredit]{}))
	noError(t, c.Close()) // a closed client doesn't retry
	_, err := c.Execute(t.Context(), r)
	if !errors.Is(err, pawl.ErrNotConfirmed) || errors.Is(err, pawl.ErrInvalid) || rules.IsProvisional(err) {
		t.Errorf("got %v, want ErrNotConfirmed because of the failed read", err)
	}
}

func TestRejectionOfAGrantWithoutARequestIsFinal(t *testing.T) { // [A16]
	w := newFixture(t)
	s := w.serveApprovals(t, pawl.Handle(w))
	grant, err := s.gate.Issue(t.Context(), pawl.Approval{ID: "direct", By: "bob", For: alice, Intent: otherKind{}})
	noError(t, err)
	c := open(t, s.server.URL, token, &client.Options{Passive: true}, pawl.Handle(w))
	_, err = c.Execute(t.Context(), pawl.Request{Under: grant, Caller: alice, Intent: otherKind{}})
	if !errors.Is(err, pawl.ErrRefused) || driver.ReasonOf(err) != rules.ReasonKind {
		t.Errorf("got %v, want a final rejection of the kind", err)
	}
}
