package core

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// Status returns the operation of a request. It checks the caller, not the grant, so it also answers after
// the grant expired [S1].
func (g *Gate) Status(ctx context.Context, r Request) (driver.Operation, error) {
	op, err := g.lookAt(ctx, r, g.identity.Timings.StoreCallTimeout)
	if err == nil {
		err = rules.StatusError(op)
	}
	return op, err
}

// lookAt reads the operation of a request, and waits for the store at most as long as limit.
func (g *Gate) lookAt(ctx context.Context, r Request, limit time.Duration) (driver.Operation, error) {
	var read func(string) (driver.SignedGrant, error)
	if g.verifier != nil {
		read = g.verifier.Read // a token is only a name here
	}
	t, err := g.name(r, read)
	if err != nil {
		return driver.Operation{}, err
	}
	k, err := g.findWithin(ctx, t.ID, limit)
	if err != nil {
		return driver.Operation{}, err
	}
	if k.Operation == nil || !g.view().Visible(*k.Operation, t.Caller) {
		return driver.Operation{}, rules.NotFound()
	}
	for _, intent := range []driver.Intent{t.Intent, t.Signed.Intent} {
		if intent.Kind != "" && !rules.Compare(g.identity.Secret, *k.Operation, t.Use, intent, t.Caller).Intent {
			return driver.Operation{}, rules.WithTypes(k.Operation.Intent, intent, rules.KeyReused(t.Use))
		}
	}
	return *k.Operation, nil
}

// Get returns the operation with this ID, if it is the caller's.
func (g *Gate) Get(ctx context.Context, id driver.OperationID, c driver.Caller) (driver.Operation, error) {
	c, err := rules.NormalCaller(c)
	if err != nil {
		return driver.Operation{}, err
	}
	k, err := g.find(ctx, id)
	if err != nil {
		return driver.Operation{}, err
	}
	if k.Operation == nil || !g.view().Visible(*k.Operation, c) {
		return driver.Operation{}, rules.NotFound()
	}
	return *k.Operation, nil
}

// Wait is Status, but waits until the outcome is known or ctx ends.
func (g *Gate) Wait(ctx context.Context, r Request) (driver.Operation, error) {
	op, err := g.statusAfterOutage(ctx, r)
	if driver.ClassOf(err) != driver.ErrPending {
		return op, err
	}
	waiter := g.NewWaiter(op.ID)
	defer waiter.Close()
	for driver.ClassOf(err) == driver.ErrPending && waiter.Sleep(ctx, nil, driver.Progress{Status: op.Status}) {
		op, err = g.statusAfterOutage(ctx, r)
	}
	return op, err
}

// statusAfterOutage is Status, but waits while the store is unavailable.
func (g *Gate) statusAfterOutage(ctx context.Context, r Request) (driver.Operation, error) {
	pauses := wait.Backoff{First: firstPoll, Longest: slowestPoll}
	for {
		op, err := g.Status(ctx, r)
		if driver.ClassOf(err) != driver.ErrUnavailable || !pauses.Sleep(ctx, g.Closed()) {
			return op, err
		}
	}
}

// Observe records an outcome from anybody but the owner.
func (g *Gate) Observe(ctx context.Context, ob rules.Observation) (driver.Operation, error) {
	if err := rules.CheckID("the observation's source", ob.Source); err != nil {
		return driver.Operation{}, err
	}
	if ob.Intent.Kind == "" {
		return driver.Operation{}, driver.Errorf(driver.ErrInvalid, "the observation must have the intent as the provider has it")
	}
	if ob.Outcome.Type > rules.OutcomeFailed {
		return driver.Operation{}, driver.Errorf(driver.ErrInvalid, "an observation must be succeeded, failed, or unknown")
	}
	caller, err := ob.For.Normal()
	if err != nil {
		return driver.Operation{}, err
	}
	ob.For, ob.Outcome = caller, ob.Outcome.Bounded()
	ctx, cancel := context.WithTimeout(ctx, g.identity.Timings.StoreCallTimeout)
	defer cancel()
	return g.observe(ctx, ob)
}
