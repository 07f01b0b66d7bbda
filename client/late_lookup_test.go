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

func TestLateLookupSettlesAnEscalatedOperation(t *testing.T) { // [G10]
	synctest.Test(t, func(t *testing.T) {
		ctx, quiet := t.Context(), nopLogger()
		gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), &pawl.Config{Passive: true, Logger: quiet}))
		defer gate.Close()
		var escalations atomic.Int32
		countEscalations := func(_ context.Context, e pawl.Event) {
			if e.Type == pawl.EventWaiting {
				escalations.Add(1)
			}
		}
		tokens := service.Tokens{service.HashToken(token): {Rights: service.AllRights()}}
		api := must.Value(service.New(ctx, gate, tokens.Authenticate,
			&service.Options{Logger: quiet, OnEvent: countEscalations}))
		defer api.Stop()
		direct := transport(func(r *http.Request) (*http.Response, error) { // a socket would stop the simulated clock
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

		must.Succeed(t, open(t, "http://127.0.0.1", token, options, pawl.Handle(lateFinder{})).Recover(ctx))
		for _, want := range []pawl.Status{pawl.StatusNeedsReconciliation, pawl.StatusSucceeded} {
			if op, err := gate.Status(ctx, request); op.Status != want {
				t.Errorf("the operation is %s, want %s: %v", op.Status, want, err)
			}
			time.Sleep(time.Hour)
		}
	})
}
