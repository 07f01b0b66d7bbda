package rules

import (
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// This file decides who owns an operation, and who may call the provider.

// TakeOver decides that recovery becomes the owner of an operation that is due [O2].
func TakeOver(o driver.Operation, lease time.Duration, by string, now time.Time) (driver.Change, error) {
	if !o.Status.Open() || now.Before(o.LeaseUntil) || now.Before(o.RecoverAt) {
		return driver.Change{}, nil
	}
	c := change{next: o, now: now, write: true}
	c.next.Fence++
	c.next.Takeovers++
	c.next.OwnedSince, c.next.LeaseUntil = now, now.Add(lease)
	c.next.RecoverAt = c.next.LeaseUntil
	c.log(driver.Entry{Type: "takeover", Fence: c.next.Fence, Source: by}, Outcome{}, logged)
	return c.done(), nil
}

// Permit decides whether an owner may send one provider call now, and records the permission [O5].
func Permit(o driver.Operation, by Owner, promise timings.Provider, now time.Time) (driver.Change, error) {
	refuse := func(reason, text string) (driver.Change, error) {
		return driver.Change{}, &driver.Error{Class: driver.ErrNotOwner, Reason: reason, Text: fmt.Sprintf("operation %s: %s; don't call the provider", o.ID, text)}
	}
	switch {
	case !by.Owns(o) || !o.Status.Open():
		return driver.Change{}, NotOwner(o)
	case !now.Before(o.LeaseUntil):
		return refuse(ReasonNotOwner, "the lease has expired")
	case !now.Before(o.CallBy):
		return refuse(ReasonCallWindow, "the time for provider calls is over")
	case o.Standing > 0 && !promise.Complete():
		return refuse(ReasonNoPromise, "an earlier call may have arrived, and the provider doesn't promise to recognize its key")
	}
	c := change{next: o, now: now, write: true}
	c.next.Standing++
	c.next.Permitted = 0
	if o.Status == driver.Admitted {
		c.next.Reason = "" // it says why an earlier call wasn't sent
	}
	if c.next.Standing == 1 {
		c.next.Permitted = by.Fence
	} else {
		c.log(driver.Entry{Type: "another call", Fence: by.Fence, Source: "owner"}, Outcome{}, logged)
	}
	return c.done(), nil
}

// NeverCalled reports whether no call can have left for an operation that isn't finished.
func NeverCalled(o driver.Operation) bool { return o.Standing == 0 && o.Status.Open() }

// WriteBound returns how long one write of an owner can take on a store that keeps its declared bounds: the wait for its
// turn, the statement, and the wait for a standby.
func WriteBound(t *timings.Timings) time.Duration {
	return t.StoreCallTimeout + t.AdmissionBound + t.ReplicationWaitBound
}
