//go:build linux

package torture

import (
	"cmp"
	"context"
	"encoding/json"
	"net/rpc"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/timings"
)

// credit is the intent of each order.
type credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount,omitempty"`
	kind    string `json:"-"`
}

func (c credit) Kind() string { return c.kind }

func (t orderSpec) intent() pawl.Intent {
	c := credit{Account: t.Name, kind: t.Kind}
	if t.Kind == quotaKind {
		c.Amount = autoAmount
	}
	return c
}

// lossyPauseAfter is high, because the verdict doesn't expect a circuit breaker to hold an order.
const lossyPauseAfter = 1000

// bankHandler is the handler of one kind.
type bankHandler struct {
	kind string
	bank *rpc.Client
}

func (h bankHandler) Kind() string { return h.kind }

func (h bankHandler) Timings() timings.Kind {
	k := timings.Kind{CallTimeout: time.Second}
	if h.kind == dedupKind || h.kind == falseDedupBug {
		k.Provider = timings.Provider{
			AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Second,
		}
	}
	if h.kind == lossyKind {
		k.BestEffort, k.PauseAfter = true, lossyPauseAfter
	}
	return k
}

func (h bankHandler) Perform(ctx context.Context, c pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	out, err := h.call(ctx, "Bank.Create", c)
	switch {
	case err != nil && h.kind == errorIsFailure:
		return pawl.Failed("no response"), nil
	case err != nil && h.kind == errorIsSuccess:
		return pawl.Succeeded("no response"), nil
	}
	return out, err
}

// finder is a bankHandler that can ask the bank for a call.
type finder struct{ bankHandler }

func (h finder) Find(ctx context.Context, c pawl.Call[pawl.Intent]) (pawl.Intent, pawl.Outcome, error) {
	out, err := h.call(ctx, "Bank.Find", c)
	return c.Intent, out, err
}

func (h bankHandler) call(ctx context.Context, method string, c pawl.Call[pawl.Intent]) (none pawl.Outcome, _ error) {
	slip, receipt := BankRequest{Key: c.OperationID}, Receipt{}
	details, err := json.Marshal(c.Intent)
	if err := cmp.Or(err, json.Unmarshal(details, &slip)); err != nil {
		return none, err
	}
	switch err := callRPC(ctx, h.bank, method, slip, &receipt); {
	case err != nil:
		return none, err
	case receipt.Limited:
		return pawl.TryLater("rate limit", 100*time.Millisecond), nil
	case receipt.Declined:
		return pawl.Failed("declined"), nil
	case receipt.Credit != "":
		return pawl.Succeeded(receipt.Credit), nil
	}
	return pawl.Absent(), nil
}

// callRPC makes a call. After an error, don't read response.
func callRPC(ctx context.Context, c *rpc.Client, method string, request, response any) error {
	select {
	case call := <-c.Go(method, request, response, make(chan *rpc.Call, 1)).Done:
		return call.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}
