package outage_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// Payments is the runbook's handler, which reads before it calls.
type Payments struct {
	client       *http.Client
	url          string
	createRefund func(context.Context, pawl.Call[Refund]) (pawl.Outcome, error)
}

type Refund = refund

func (p Payments) Perform(ctx context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	if !p.isUp(ctx) {
		return pawl.NotSent("the read before the call failed"), nil
	}
	return p.createRefund(ctx, c) // ctx has only the rest of the timeout
}

func (p Payments) isUp(ctx context.Context) bool {
	deadline, _ := ctx.Deadline() // Pawl always sets one
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	read, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+"/refunds?limit=1", nil)
	if err != nil {
		return false
	}
	response, err := p.client.Do(read) // with the same credentials as the call
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body) // so that the connection can be reused
	return err == nil && response.StatusCode < 500
}

// A responder is a transport that returns only a status.
type responder func(context.Context) (status int, _ error)

func (respond responder) RoundTrip(r *http.Request) (*http.Response, error) {
	status, err := respond(r.Context())
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

func TestWhichReadsStopTheCall(t *testing.T) {
	const timeout = 10 * time.Second // the default
	for name, c := range map[string]struct {
		status      int
		err         error
		takes       time.Duration
		wantTimeout time.Duration // of the call; zero if there must be none
	}{
		"a success":     {status: 200, takes: 4 * time.Second, wantTimeout: 6 * time.Second},
		"a revoked key": {status: 401, wantTimeout: timeout},
		"an error":      {status: 500},
		"no response":   {err: io.EOF},
		"a slow read":   {status: 200, takes: 6 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			read := responder(func(ctx context.Context) (int, error) {
				time.Sleep(c.takes)
				return c.status, errors.Join(c.err, ctx.Err())
			})
			var left time.Duration
			call := func(ctx context.Context, _ pawl.Call[Refund]) (pawl.Outcome, error) {
				deadline, _ := ctx.Deadline()
				left = time.Until(deadline)
				return pawl.Succeeded("re_1"), nil
			}
			handler := pawl.Handle(Payments{client: &http.Client{Transport: read}, createRefund: call})
			config := &pawl.Config{Passive: true}
			gate := must.Value(pawl.New(t.Context(), must.Value(memstore.New(nil)), config, handler))
			request := pawl.Request{Under: pawl.Key("17"), Caller: pawl.Caller{Principal: "ana"}, Intent: Refund{}}
			op, err := gate.Execute(t.Context(), request)
			if left != c.wantTimeout || (op.Status == pawl.StatusAdmitted) != (left == 0) {
				t.Errorf("%s: the call got %v, and the operation is %s: %v", name, left, op.Status, err)
			}
			must.Succeed(t, gate.Close())
		})
	}
}
