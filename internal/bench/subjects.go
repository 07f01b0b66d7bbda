package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
)

// Credit is the sample action that every measured operation performs.
type Credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

// Kind implements pawl.Intent.
func (Credit) Kind() string { return "credit.create" }

// NewCredit returns the same credit each time. Only the keys and grants of the operations differ.
func NewCredit() Credit { return Credit{Account: "A-1187", Amount: "250.00"} }

// Alice returns the caller of the measured operations.
func Alice() pawl.Caller { return pawl.Caller{Principal: "alice"} }

// Pawl is a pawl.Gate with a fake provider that succeeds immediately, so that only Pawl and the store are measured.
type Pawl struct {
	*pawl.Gate
	provider *countingProvider
}

type countingProvider struct{ calls atomic.Int64 }

// Perform implements pawl.Performer.
func (p *countingProvider) Perform(context.Context, pawl.Call[Credit]) (pawl.Outcome, error) {
	p.calls.Add(1)
	return pawl.Succeeded("cr_1"), nil
}

// New returns a gate on s with the default settings, which include background recovery and purging.
func New(ctx context.Context, s driver.Store) (*Pawl, error) {
	return NewWith(ctx, s, &pawl.Config{Logger: WarningLogger()})
}

// NewWith is like New, but uses the configuration c.
func NewWith(ctx context.Context, s driver.Store, c *pawl.Config) (*Pawl, error) {
	p := &countingProvider{}
	g, err := pawl.New(ctx, s, c, pawl.Handle(p))
	return &Pawl{g, p}, err
}

// WarningLogger returns a logger that prints only warnings and errors.
func WarningLogger() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// Calls returns the number of provider calls so far.
func (p *Pawl) Calls() int { return int(p.provider.calls.Load()) }

// KeyWorkload returns a workload that runs each operation with an idempotency key.
func (p *Pawl) KeyWorkload() *Workload {
	return &Workload{Name: "Pawl, with a key", Do: func(ctx context.Context, n int) error {
		return p.Complete(ctx, pawl.Key(fmt.Sprint("order-", n)))
	}}
}

// Complete runs one operation to completion. It retries an unconfirmed request, and waits for the outcome if a
// concurrent request or recovery is performing the action.
func (p *Pawl) Complete(ctx context.Context, under pawl.SingleUse) error {
	r := pawl.Request{Under: under, Caller: Alice(), Intent: NewCredit()}
	_, err := p.Execute(ctx, r)
	for errors.Is(err, pawl.ErrNotConfirmed) && ctx.Err() == nil {
		_, err = p.Execute(ctx, r)
	}
	if errors.Is(err, pawl.ErrPending) {
		_, err = p.Wait(ctx, r)
	}
	return err
}
