package main

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// Trade is the intent of an order at an exchange, which rejects an order that arrives after its deadline.
type Trade struct {
	Symbol string `json:"symbol"`
}

func (Trade) Kind() string { return "trade.create" }

// Trades is the handler from docs/guides/write-a-handler.md that uses the provider's deadline.
type Trades struct {
	exchange  *exchange
	deadlines *deadlines
}

func (h Trades) Perform(ctx context.Context, c pawl.Call[Trade]) (pawl.Outcome, error) {
	deadline, err := h.deadlines.SetOnce(ctx, c.OperationID, time.Now().Add(30*time.Second))
	if err != nil {
		return pawl.NotSent("couldn't save the deadline"), nil
	}
	id, err := h.exchange.Place(ctx, c.OperationID, c.Intent, deadline)
	if err != nil {
		return pawl.Outcome{}, err
	}
	return pawl.Succeeded(id), nil
}

func (h Trades) Find(ctx context.Context, c pawl.Call[Trade]) (Trade, pawl.Outcome, error) {
	// If Perform is suspended before it has saved a deadline, it now gets one that has passed.
	deadline, err := h.deadlines.SetOnce(ctx, c.OperationID, time.Now())
	if err != nil {
		return Trade{}, pawl.Outcome{}, err
	}
	const margin = time.Minute              // the difference between the clocks, plus the lag of the provider's search
	isOver := time.Since(deadline) > margin // decide this before the search
	trade, id, err := h.exchange.Search(ctx, c.OperationID)
	switch {
	case errors.Is(err, errNoOrder) && isOver:
		return c.Intent, pawl.Failed("expired"), nil
	case errors.Is(err, errNoOrder):
		return Trade{}, pawl.Absent(), nil
	case err != nil:
		return Trade{}, pawl.Outcome{}, err
	}
	return trade, pawl.Succeeded(id), nil
}

// deadlines stands for a table with the operation ID as its primary key.
type deadlines struct {
	saved   sync.Map
	suspend chan time.Duration // before the next write
}

// SetOnce saves a deadline unless the operation has one, and returns the one that it then has.
func (d *deadlines) SetOnce(_ context.Context, operationID string, deadline time.Time) (time.Time, error) {
	<-time.After(<-d.suspend)
	saved, _ := d.saved.LoadOrStore(operationID, deadline)
	return saved.(time.Time), nil
}

var errNoOrder = errors.New("no order has this key")

type exchange struct {
	filled  sync.Map
	suspend chan time.Duration // before the next order
}

func (e *exchange) Place(_ context.Context, key string, trade Trade, deadline time.Time) (string, error) {
	<-time.After(<-e.suspend)
	if time.Now().After(deadline) {
		return "", errors.New("the deadline has passed")
	}
	e.filled.Store(key, trade)
	return "order-" + key, nil
}

func (e *exchange) Search(_ context.Context, key string) (Trade, string, error) {
	trade, ok := e.filled.Load(key)
	if !ok {
		return Trade{}, "", errNoOrder
	}
	return trade.(Trade), "order-" + key, nil
}

// suspendOnce returns a channel that yields delay, and then zero.
func suspendOnce(delay time.Duration) chan time.Duration {
	suspend := make(chan time.Duration, 1)
	suspend <- delay
	close(suspend)
	return suspend
}

func TestEnforcedDeadlineEndsALostCallWithoutAnOperator(t *testing.T) {
	for name, c := range map[string]struct{ beforeSaving, beforeCalling time.Duration }{
		"suspended before it saves the deadline": {beforeSaving: time.Hour},
		"suspended before it calls":              {beforeCalling: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := Trades{
				exchange:  &exchange{suspend: suspendOnce(c.beforeCalling)},
				deadlines: &deadlines{suspend: suspendOnce(c.beforeSaving)},
			}
			store, config := must.Value(memstore.New(nil)), &pawl.Config{Logger: slog.New(slog.DiscardHandler)}
			suspended := must.Value(pawl.New(t.Context(), store, config, pawl.Handle(h)))
			defer suspended.Close()
			other := must.Value(pawl.New(t.Context(), store, config, pawl.Handle(h)))
			defer other.Close()
			request := pawl.Request{
				Under: pawl.Key("trade-1"), Revision: 1, Caller: pawl.Caller{Principal: "desk"}, Intent: Trade{"ACME"},
			}
			var first sync.WaitGroup
			first.Go(func() { _, _ = suspended.Execute(t.Context(), request) })

			<-time.After(5 * time.Minute) // on the simulated clock
			lost, _ := other.Status(t.Context(), request)
			next := request
			next.Revision = 2
			_, err := other.Execute(t.Context(), next)
			first.Wait()
			orders := 0
			for range h.exchange.filled.Range {
				orders++
			}
			if lost.NextStep != pawl.StepCorrect || err != nil || orders != 1 {
				t.Errorf("%s: %d orders were filled after %+v, and then %v", name, orders, lost, err)
			}
		})
	}
}
