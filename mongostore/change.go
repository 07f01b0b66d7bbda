package mongostore

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/wait"
)

// Change implements [driver.Store]. It reads an operation, calls decide, and saves the change atomically. If
// another write changes the operation first, it calls decide again.
func (s *Store) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	_, err := callSingleWrite(wait.WithPriority(ctx), s, driver.ErrUnavailable, func(ctx context.Context) (any, error) {
		return nil, s.change(ctx, id, s.lockRow, decide)
	})
	return err
}

// change implements Change. It reads the row with get, and retries until its compare-and-swap succeeds.
func (s *Store) change(
	ctx context.Context, id driver.OperationID,
	get func(context.Context, driver.OperationID) (*row, error), decide driver.Decision,
) error {
	for {
		r, err := get(ctx, id)
		if err != nil {
			return err
		}
		if r.Operation == nil {
			return notFound(id)
		}
		var decideErr error
		_, wrote, err := s.tryEdit(ctx, r, func(r *row, v *view) (bool, error) { // [M1, O4]
			var c driver.Change
			c, decideErr = decide(v.markIfPaused(*r.Operation), v.now)
			r.apply(c)
			// Write even if nothing changed, to release the advisory lock and to confirm the read [A13].
			return true, nil
		})
		if err != nil {
			return err
		}
		if wrote {
			return callerError{decideErr}
		}
	}
}

// lockRow reads an operation's row and sets its advisory lock, which makes other calls of Change wait until the
// row's next write. The lock only avoids wasted attempts, because the row's version is what serializes changes.
// So if the holder is slow or has crashed, lockRow stops waiting and proceeds.
func (s *Store) lockRow(ctx context.Context, id driver.OperationID) (*row, error) {
	waited, backoff := wait.Start(), newConflictBackoff()
	for {
		var response struct{ Value *row }
		err := runCommand(ctx, s.db, doc("findAndModify", s.options.Collection, "hint", idIndex,
			"query", doc("_id", id, "phase", doc("$gte", phaseOpen)),
			"update", doc("$set", doc("held", true)), "writeConcern", doc("w", 1, "j", false)), &response)
		switch r := response.Value; {
		case err != nil:
			return nil, err
		case r == nil:
			return s.readRow(ctx, id) // confirm, because a former primary may lack the operation
		case !r.Held || waited.Elapsed() > s.identity.Timings.StoreCallTimeout/4:
			return r, nil
		}
		if !backoff.Sleep(ctx, nil) {
			return nil, ctx.Err()
		}
	}
}

// newConflictBackoff returns the backoff for a call that conflicts with another call.
func newConflictBackoff() wait.Backoff {
	return wait.Backoff{First: time.Millisecond, Longest: 50 * time.Millisecond, Jitter: true}
}

func notFound(id driver.OperationID) error {
	return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
}

// TakeOver implements [driver.Store]. It calls decide for operations that are due for recovery, and returns those
// that it changed. It skips an operation that another process changes first.
func (s *Store) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	return callWithView(wait.WithPriority(ctx), s, func(
		ctx context.Context, v view,
	) (changed []driver.Operation, decideErr error) {
		due := append(doc("phase", phaseOpen, "since", doc("$lte", v.now)),
			operationFilter(q.Kinds, q.Tenants, q.Issuers)...)
		rows, err := s.search(ctx, due, doc("since", 1), q.Limit)
		if err != nil {
			return nil, err
		}
		rows, err = s.swapRows(ctx, rows, func(r *row, v view) bool { // [O2]
			var c driver.Change
			if decideErr == nil && !v.now.Before(r.Since) { // check again: this view may be from a slower clock
				c, decideErr = decide(v.markIfPaused(*r.Operation), v.now)
			}
			return r.apply(c)
		})
		for _, r := range rows {
			changed = append(changed, *r.Operation)
		}
		return changed, cmp.Or[error](err, callerError{decideErr})
	})
}

// Erase implements [driver.Store]. It removes the details, caller, result, and reasons of a settled operation,
// and deletes its grant and approval request. The operation's ID remains used.
func (s *Store) Erase(ctx context.Context, id driver.OperationID, hashes []byte) error {
	return s.do(ctx, func(ctx context.Context) error {
		for {
			if done, err := s.tryErase(ctx, id, hashes); done || err != nil {
				return err
			}
		}
	})
}

// tryErase makes one attempt. It returns false if the row has changed since it was read.
func (s *Store) tryErase(ctx context.Context, id driver.OperationID, hashes []byte) (done bool, _ error) {
	r, err := s.readRow(ctx, id)
	if err != nil {
		return false, err
	}
	v, err := s.viewFor(ctx, r)
	o := r.Operation
	switch {
	case err != nil:
		return false, err
	case o == nil:
		return false, notFound(id)
	case !o.Status.Settled():
		return false, driver.Errorf(driver.ErrRefused,
			"operation %s is %s; erase it when it has a final outcome", id, o.Status)
	case o.Erased != nil:
		return true, nil
	}
	entry := auditlog.ErasureEntry(ctx, s.identity, *o)
	o.Use, o.Intent.Details, o.Caller, o.Result, o.Reason, o.Erased = driver.Use{}, "", driver.Caller{},
		o.Result[:0], "", hashes
	r.Grant, r.Request = nil, nil
	for i := range r.Entries {
		r.Entries[i].Reason = ""
	}
	return s.writeAudited(ctx, v, entry, func(ctx context.Context) (bool, error) { return s.swapRow(ctx, r, v) })
}
