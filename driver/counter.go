package driver

import (
	"context"
	"time"
)

// Counter is an [Approver] that can count free approvals, and can lock out the versions of Pawl that don't count them.
//
// If the store lacks the tables for counts, both calls return ErrMisconfigured.
type Counter interface {
	// RequireCounting permanently locks out the instances that know neither a count per day nor a rule for only the asker,
	// even while they run. Like Guard, it waits for their admissions that are under way.
	// Call it after Guard. If they are locked out already, it writes nothing and doesn't wait.
	RequireCounting(ctx context.Context) error

	// TakePlace takes one place of a count, and reports whether there was one. That is one atomic, durable write, on the
	// store's clock. Nothing gives a place back: it is free again after Place.Period.
	//
	// If the same ID has a place that it took less than a minute ago, TakePlace reports true, and that place's period starts
	// again. Later, the ID needs another place, because it can name another action once its operation is purged.
	//
	// Errors:
	//   - ErrInvalid: Most or Period is out of range.
	//   - ErrMisconfigured: RequireCounting was never called on the store, or StoreID isn't the store's. No place was taken.
	//   - ErrUnavailable: the store didn't confirm. The place can be taken all the same.
	TakePlace(ctx context.Context, p Place) (bool, error)
}

// Place asks for one place of a count.
type Place struct {
	StoreID [16]byte
	Count   [32]byte      // names the count; different counts share nothing
	ID      OperationID   // of the request
	Most    int           // the count is full if as many places were taken within the period; 1 to 10,000
	Period  time.Duration // positive, and the same in each call for one count
}
