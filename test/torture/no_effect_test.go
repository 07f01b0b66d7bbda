//go:build linux

package torture

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// confirmIfLost plays an operator who asks the bank about an escalated order. The bank confirms that it has lost the
// call, and the record shows that the calling process has reported.
func (r *run) confirmIfLost(o *order, last Answer) {
	o.mu.Lock()
	isLost := o.bank == losesCall && o.records.calls == 1
	o.mu.Unlock()
	if !isLost || last.Record == nil || last.Record.Row.Status != driver.NeedsReconciliation ||
		last.Record.Row.Permitted != 0 {
		return
	}
	if r.callThrottled(o, confirm, oldestAge).State == failed {
		r.count("confirmations of no effect", 1)
	}
	r.callThrottled(o, readStore, oldestAge)
}

// wasConfirmed reports whether an operator has tried to record that the order's call had no effect.
func (o *order) wasConfirmed() bool {
	return slices.ContainsFunc(o.history, func(e event) bool { return e.verb == confirm })
}

// confirmNoEffect records the bank's confirmation. It can be retried.
func (d InstanceRPC) confirmNoEffect(ctx context.Context, t orderSpec) (Answer, error) {
	id := t.operationID(d.store.Identity())
	var isConfirmed bool
	// A run doesn't last for the ten minutes that must follow the last attempt.
	err := d.store.Change(ctx, id, func(op driver.Operation, _ time.Time) (driver.Change, error) {
		isConfirmed = rules.HasConfirmedNoEffect(op)
		op.LeaseUntil = op.CreatedAt.Add(-10 * time.Minute)
		return driver.Change{Write: true, Next: op}, nil
	})
	if err != nil || isConfirmed {
		return Answer{State: failed}, err
	}
	confirmation := admin.Resolution{NoEffect: true, By: "olga", Reason: "the bank has lost the call"}
	_, err = admin.Resolve(ctx, d.store, id.String(), confirmation)
	if driver.ClassOf(err) == driver.ErrRefused { // An earlier attempt can have committed since.
		return Answer{State: unanswered, Text: err.Error()}, nil
	}
	return Answer{State: failed}, err
}
