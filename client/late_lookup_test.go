package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// A lostResponse has no lookup, so its operations escalate.
type lostResponse struct{}

func (lostResponse) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	return pawl.Outcome{}, errors.New("connection reset")
}

type lateFinder struct{ lostResponse }

func (lateFinder) Find(_ context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	time.Sleep(time.Hour)
	return c.Intent, pawl.Succeeded("cr_1"), nil
}

// A closingFinder's lookup returns its outcome only once Close has canceled it.
type closingFinder struct {
	lostResponse
	started chan struct{}
}

func (f closingFinder) Find(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	close(f.started)
	<-ctx.Done()
	return c.Intent, pawl.Succeeded("cr_1"), nil
}

// An escalation is a server on a simulated clock, with one operation that needs an operator.
type escalation struct {
	gate    *pawl.Gate
	options *client.Options // of a passive client
	request pawl.Request
}

func newEscalation(t *testing.T) escalation {
	ctx, quiet := t.Context(), nopLogger()
	gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), &pawl.Config{Passive: true, Logger: quiet}))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	var escalations atomic.Int32
	countEscalations := func(_ context.Context, e pawl.Event) {
		if e.Type == pawl.EventWaiting {
			escalations.Add(1)
		}
	}
	tokens := service.Tokens{service.HashToken(token): {Rights: service.AllRights()}}
	api := must.Value(service.New(ctx, gate, tokens.Authenticate,
		&service.Options{Logger: quiet, OnEvent: countEscalations}))
	t.Cleanup(api.Stop)
	direct := transport(func(r *http.Request) (*http.Response, error) { // a socket would stop the simulated clock
		if err := r.Context().Err(); err != nil {
			return nil, err
		}
		response := httptest.NewRecorder()
		api.ServeHTTP(response, r.Clone(r.Context()))
		return response.Result(), nil
	})
	options := &client.Options{HTTP: &http.Client{Transport: direct}, Passive: true}
	first := open(t, "http://127.0.0.1", token, options, pawl.Handle(lostResponse{}))
	request := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	_, _ = first.Execute(ctx, request)
	time.Sleep(time.Hour)
	must.Succeed(t, first.Recover(ctx))
	if escalations.Load() != 1 {
		t.Errorf("the service's OnEvent got %d escalations, want 1", escalations.Load())
	}
	return escalation{gate: gate, options: options, request: request}
}

func (e escalation) wantStatus(t *testing.T, want pawl.Status) {
	t.Helper()
	if op, err := e.gate.Status(t.Context(), e.request); op.Status != want {
		t.Errorf("the operation is %s, want %s: %v", op.Status, want, err)
	}
}

func TestLateLookupSettlesAnEscalatedOperation(t *testing.T) { // [G10]
	synctest.Test(t, func(t *testing.T) {
		e := newEscalation(t)
		must.Succeed(t, open(t, "http://127.0.0.1", token, e.options, pawl.Handle(lateFinder{})).Recover(t.Context()))
		e.wantStatus(t, pawl.StatusNeedsReconciliation)
		time.Sleep(time.Hour)
		e.wantStatus(t, pawl.StatusSucceeded)
	})
}

func TestLookupThatEndsDuringCloseIsSaved(t *testing.T) { // [G10]
	synctest.Test(t, func(t *testing.T) {
		e := newEscalation(t)
		finder := closingFinder{started: make(chan struct{})}
		worker := open(t, "http://127.0.0.1", token, &client.Options{HTTP: e.options.HTTP}, pawl.Handle(finder))
		<-finder.started
		e.wantStatus(t, pawl.StatusNeedsReconciliation)
		must.Succeed(t, worker.Close())
		e.wantStatus(t, pawl.StatusSucceeded)
	})
}
