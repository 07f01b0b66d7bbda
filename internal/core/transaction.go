package core

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// errNotAdmitted rolls back a transaction whose operation was not admitted.
var errNotAdmitted = errors.New("not admitted")

// Write is an action that is a write to the store's own database. Unless it returns an error, its outcome is a success.
type Write[T any] func(ctx context.Context, tx T, c Call) (rules.Outcome, error)

// TxStoreOf returns a store with transactions of the type T, if it has them.
func TxStoreOf[T any](s driver.Store) (driver.TxStore[T], bool) {
	if store, ok := s.(driver.TxStore[T]); ok {
		return store, true
	}
	if multi, ok := s.(driver.MultiTxStore); ok {
		for _, other := range multi.TxStores() {
			if store, ok := other.(driver.TxStore[T]); ok {
				return store, true
			}
		}
	}
	return nil, false
}

// ExecuteTx performs an operation that is a write to the store's own database: one commit, or nothing. An
// error of check refuses the request before that, and an error of write rolls back everything.
func ExecuteTx[T any](ctx context.Context, g *Gate, r Request, check func(Call) error, write Write[T]) (driver.Operation, error) {
	store, ok := TxStoreOf[T](g.store)
	if !ok {
		return driver.Operation{}, driver.Errorf(driver.ErrInvalid, "the store %T has no transactions of the type %v; use the type that its package documents", g.store, reflect.TypeFor[T]())
	}
	x := &execution{g: g}
	start := wait.Start()
	op, err := x.prepare(ctx, r, func(t rules.Target) (*handler, error) {
		h := *g.taskHandler(t.Intent.Kind)
		h.Check = check
		return &h, nil
	})
	if err == nil && x.handler != nil {
		op, err = executeTx(ctx, x, store, write)
	}
	err = x.tell(ctx, start, &op, err)
	return op, err
}

func executeTx[T any](ctx context.Context, x *execution, store driver.TxStore[T], write Write[T]) (op driver.Operation, err error) {
	g, t := x.g, x.target
	if !g.enter() {
		return op, closedError(driver.ErrNotConfirmed)
	}
	defer g.work.Done()
	if short, ok := store.(driver.TxPerformer[T]); ok && short.Itself(store) {
		op, err = performTx(ctx, x, short, write)
	} else {
		op, err = inTx(ctx, x, store, write)
	}
	if errors.Is(err, errNotAdmitted) {
		op, err = g.refusal(ctx, t)
		if err == nil {
			err = rules.StatusError(op)
		}
		return op, err
	}
	if err != nil {
		return driver.Operation{}, err
	}
	return op, nil
}

// inTx admits, writes, and reports with a call of the store for each.
func inTx[T any](ctx context.Context, x *execution, store driver.TxStore[T], write Write[T]) (op driver.Operation, err error) {
	err = store.InTx(ctx, func(ctx context.Context, tx T, in driver.Writer) error {
		admitted, fresh, err := x.insert(ctx, in, true) // with a permission, in case that write commits by itself
		if err != nil {
			return err
		}
		if !fresh {
			return errNotAdmitted
		}
		out, err := write(ctx, tx, Call{Operation: admitted, Attempt: 1, Kept: &x.kept})
		if err != nil {
			return err
		}
		op, _, err = Apply(ctx, in, x.g.identity.Timings.StoreCallTimeout, admitted.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
			return rules.Report(o, rules.OwnerOf(admitted), out.Bounded(), 0, now)
		})
		return err
	})
	return op, err
}

// performTx is inTx with one call of the store.
func performTx[T any](ctx context.Context, x *execution, store driver.TxPerformer[T], write Write[T]) (driver.Operation, error) {
	var out rules.Outcome
	start := wait.Start()
	settled, ok, err := store.PerformTx(ctx, x.g.newOperation(x.target, x.handler, true), func(ctx context.Context, tx T, o driver.Operation) (_ []byte, err error) {
		x.admitted = o
		x.tellAdmission(ctx, start, &o, true, nil)
		out, err = write(ctx, tx, Call{Operation: o, Attempt: 1, Kept: &x.kept})
		out = out.Bounded()
		return out.Result, err
	})
	if !x.first.Load() {
		x.tellAdmission(ctx, start, &driver.Operation{}, false, err)
	}
	if err != nil || !ok {
		return driver.Operation{}, cmp.Or(err, errNotAdmitted)
	}
	written, err := rules.Report(x.admitted, rules.OwnerOf(x.admitted), out, 0, settled)
	return written.Next, err
}
