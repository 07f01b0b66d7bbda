package mongostore

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// Change implements driver.Store.
func (s *Store) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	_, err := callOne(wait.WithPriority(ctx), s, driver.ErrUnavailable, func(ctx context.Context) (any, error) {
		return nil, s.change(ctx, id, s.hold, decide)
	})
	return err
}

func (s *Store) change(ctx context.Context, id driver.OperationID, get func(context.Context, driver.OperationID) (*row, error), decide driver.Decision) error {
	for {
		r, err := get(ctx, id)
		if err != nil {
			return err
		}
		if r.Operation == nil {
			return notFound(id)
		}
		var decided error
		_, wrote, err := s.try(ctx, r, func(r *row, v *view) (bool, error) { // [M1, O4]
			var c driver.Change
			c, decided = decide(*r.Operation, v.now)
			r.apply(c)
			return true, nil // without a change too, to free the row and to confirm what was read [A13]
		})
		if err != nil {
			return err
		}
		if wrote {
			return theirs{decided}
		}
	}
}

// hold reads an operation, and makes other calls of Change wait for the row's next write. That only saves them attempts in
// vain; the row's version keeps changes apart. So if a holder takes long, perhaps because it died, hold stops waiting.
func (s *Store) hold(ctx context.Context, id driver.OperationID) (*row, error) {
	waited, pauses := wait.Start(), backOff()
	for {
		var response struct{ Value *row }
		err := run(ctx, s.db, doc("findAndModify", s.options.Collection, "hint", idIndex, "query", doc("_id", id, "phase", doc("$gte", phaseOpen)),
			"update", doc("$set", doc("held", true)), "writeConcern", doc("w", 1, "j", false)), &response)
		switch r := response.Value; {
		case err != nil:
			return nil, err
		case r == nil:
			return s.read(ctx, id) // a former primary can lack the operation
		case !r.Held || waited.Elapsed() > s.identity.Timings.StoreCallTimeout/4:
			return r, nil
		}
		if !pauses.Sleep(ctx, nil) {
			return nil, ctx.Err()
		}
	}
}

// backOff returns the pauses of a call that waits for another one.
func backOff() wait.Backoff {
	return wait.Backoff{First: time.Millisecond, Longest: 50 * time.Millisecond, Jitter: true}
}

func notFound(id driver.OperationID) error {
	return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
}

// TakeOver implements driver.Store.
func (s *Store) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	return viewed(wait.WithPriority(ctx), s, func(ctx context.Context, v view) (changed []driver.Operation, decided error) {
		due := append(doc("phase", phaseOpen, "since", doc("$lte", v.now)), operationsOf(q.Kinds, q.Tenants, q.Issuers)...)
		rows, err := s.search(ctx, due, doc("since", 1), q.Limit)
		if err != nil {
			return nil, err
		}
		rows, err = s.swapAll(ctx, rows, func(r *row, v view) bool { // [O2]
			var c driver.Change
			if decided == nil && !v.now.Before(r.Since) { // a newer view can be from a slower clock
				c, decided = decide(*r.Operation, v.now)
			}
			return r.apply(c)
		})
		for _, r := range rows {
			changed = append(changed, *r.Operation)
		}
		return changed, cmp.Or[error](err, theirs{decided})
	})
}
