package outage_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// A slowHandler ignores its contexts. Its call fails, and its lookups find a success.
type slowHandler struct {
	callTakes   time.Duration
	lookupTakes time.Duration // the default is a minute
	hangUntil   time.Time     // lookups that start earlier never return
	testEnded   <-chan struct{}
}

func (h slowHandler) Perform(context.Context, pawl.Call[refund]) (pawl.Outcome, error) {
	time.Sleep(h.callTakes)
	return pawl.Outcome{}, errors.New("status 500")
}

func (h slowHandler) Find(_ context.Context, c pawl.Call[refund]) (refund, pawl.Outcome, error) {
	var finished <-chan time.Time
	if time.Now().After(h.hangUntil) {
		finished = time.After(cmp.Or(h.lookupTakes, time.Minute))
	}
	select {
	case <-finished:
	case <-h.testEnded:
	}
	return c.Intent, pawl.Succeeded("re_1"), nil
}

// An executor is a gate or a client.
type executor interface {
	Execute(context.Context, pawl.Request) (pawl.Operation, error)
	Status(context.Context, pawl.Request) (pawl.Operation, error)
	Recover(context.Context) error
}

func newExecutor(t *testing.T, viaServer bool, h slowHandler, log *slog.Logger) executor {
	config := &pawl.Config{Passive: true, Logger: log}
	gate := must.Value(pawl.New(t.Context(), must.Value(memstore.New(nil)), config, pawl.Handle(h)))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	if !viaServer {
		return gate
	}
	tokens := service.Tokens{service.HashToken("token"): {Rights: service.AllRights()}}
	api := must.Value(service.New(t.Context(), gate, tokens.Authenticate, &service.Options{Logger: log}))
	t.Cleanup(api.Stop)
	transport := &roundRobin{servers: []http.Handler{api}}
	options := &client.Options{HTTP: &http.Client{Transport: transport}, Passive: true, Logger: log}
	c := must.Value(client.Open("http://127.0.0.1", "token", options, pawl.Handle(h)))
	t.Cleanup(func() { must.Succeed(t, c.Close()) })
	return c
}

func TestFunctionsThatIgnoreTheirTimeouts(t *testing.T) { // [G10]
	request := pawl.Request{Under: pawl.Key("17"), Caller: pawl.Caller{Principal: "ana"}, Intent: refund{}}
	for name, c := range map[string]struct {
		callTakes, hangsFor time.Duration
		passes              int // of recovery, five minutes apart
		want                pawl.Status
	}{
		"a slow action":                     {callTakes: 20 * time.Second, want: pawl.StatusUnknown},
		"a slow lookup":                     {passes: 1, want: pawl.StatusSucceeded},
		"hung lookups":                      {hangsFor: time.Hour, passes: 4, want: pawl.StatusNeedsReconciliation},
		"a slow lookup after an escalation": {hangsFor: 20 * time.Minute, passes: 5, want: pawl.StatusSucceeded},
	} {
		for runner, viaServer := range map[string]bool{"gate": false, "client": true} {
			t.Run(name+"/"+runner, func(t *testing.T) {
				var log strings.Builder
				synctest.Test(t, func(t *testing.T) {
					ctx := t.Context()
					h := slowHandler{
						callTakes: c.callTakes, hangUntil: time.Now().Add(c.hangsFor), testEnded: ctx.Done(),
					}
					app := newExecutor(t, viaServer, h, slog.New(slog.NewTextHandler(&log, nil)))
					op, err := app.Execute(ctx, request)
					for range c.passes {
						time.Sleep(time.Minute)
						must.Succeed(t, app.Recover(ctx))
						time.Sleep(4 * time.Minute)
						op, err = app.Status(ctx, request)
					}
					if op.Status != c.want {
						t.Errorf("the operation is %s, want %s: %v", op.Status, c.want, err)
					}
				})
				if strings.Contains(log.String(), "still running after its timeout") != (c.callTakes > 0) ||
					strings.Contains(log.String(), "didn't return in time") != (c.passes > 0) {
					t.Errorf("the log is:\n%s", &log)
				}
			})
		}
	}
}

// Close cancels a background round in the same way.
func TestCanceledRoundSavesTheLookupInProgress(t *testing.T) { // [G10]
	request := pawl.Request{Under: pawl.Key("17"), Caller: pawl.Caller{Principal: "ana"}, Intent: refund{}}
	for _, viaServer := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			round, cancel := context.WithCancel(t.Context())
			defer cancel()
			h := slowHandler{hangUntil: time.Now().Add(2 * time.Hour), testEnded: t.Context().Done()}
			h.lookupTakes = 2 * time.Second
			app := newExecutor(t, viaServer, h, slog.New(slog.DiscardHandler))
			_, _ = app.Execute(t.Context(), request)
			time.Sleep(time.Hour)
			must.Succeed(t, app.Recover(t.Context())) // it escalates the operation
			time.Sleep(2 * time.Hour)
			time.AfterFunc(time.Second, cancel)
			_ = app.Recover(round)
			if op, err := app.Status(t.Context(), request); err != nil {
				t.Errorf("through a server: %v; the operation is %s", viaServer, op.Status)
			}
		})
	}
}
