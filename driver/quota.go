package driver

import (
	"context"
	"time"
)

// Counter is an [Approver] that enforces auto-approval quotas (approvals.Rule.PerDay).
//
// If the store lacks the quota tables, both methods return ErrMisconfigured.
type Counter interface {
	// RequireCounting permanently locks out Pawl versions that support neither daily quotas nor requester-only
	// confirmation, even while they are running. Like Guard, it waits for their in-flight admissions. Call it after
	// Guard. If they are already locked out, it writes nothing and doesn't wait.
	RequireCounting(ctx context.Context) error

	// TakePlace claims one quota slot, and reports whether a slot was available. It is one atomic, durable write, on
	// the store's clock. A slot can't be released: it becomes available again after p.Period.
	//
	// If the same ID claimed a slot less than a minute ago, TakePlace returns true and restarts that slot's period.
	// After that, the ID needs another slot, because it can identify a different action once its operation is purged.
	//
	// Errors:
	//   - ErrInvalid: Most or Period is out of range.
	//   - ErrMisconfigured: RequireCounting was never called, or StoreID isn't the store's. No slot was claimed.
	//   - ErrUnavailable: the store didn't confirm the write. The slot may still have been claimed.
	TakePlace(ctx context.Context, p Place) (bool, error)
}

// Place is a claim for one slot of a sliding-window quota. See [Counter.TakePlace].
type Place struct {
	StoreID [16]byte
	Count   [32]byte      // identifies the quota; different quotas are independent
	ID      OperationID   // the approval request's ID
	Most    int           // the maximum number of slots within Period; 1 to 10,000
	Period  time.Duration // the window's length; positive, and the same in every call for one quota
}
