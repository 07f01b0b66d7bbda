package core

import (
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Limits of a breaker.
const (
	firstProbeInterval = 10 * time.Second
	maxProbeDoublings  = 6
	maxSuspects        = 1000 // bounds the memory, and so PauseAfter
)

// A breaker is one process's circuit breaker for a kind with PauseAfter [G9]. After threshold different actions in a
// row have failed, the kind is paused: its untried actions must wait, except for an occasional probe. An answer from
// the provider ends the pause.
//
// A breaker only decides who waits, and has no part in call permits, so an error here can't run an action twice.
// hold.go applies its decisions. All times are on the store's clock.
type breaker struct {
	threshold int

	mu        sync.Mutex
	suspects  []driver.OperationID // the latest actions that have failed or probed since the last answer
	tenants   []string             // those of the failed actions; at most threshold
	probes    int                  // during this pause
	lastProbe time.Time            // or the start of the pause
}

// isPaused reports whether any action might have to wait. It is false for a nil breaker.
func (b *breaker) isPaused() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isPausedLocked()
}

func (b *breaker) isPausedLocked() bool { return len(b.suspects) >= b.threshold }

// recordFailure records that a call of op has ended as unknown or not sent, and reports whether that starts a pause.
func (b *breaker) recordFailure(op *driver.Operation, now time.Time) (paused bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasPaused := b.isPausedLocked()
	b.addSuspect(op.ID)
	if b.sparesTenant(op.Caller.Tenant) {
		b.tenants = append(b.tenants, op.Caller.Tenant)
	}
	if wasPaused || !b.isPausedLocked() {
		return false
	}
	b.probes = 0
	b.lastProbe = now
	return true
}

// recordAnswer records a success, a decline, or a pending result, and reports whether that ends a pause. If it comes
// from a lookup or a webhook, it counts only for a suspect: an older action's record says nothing about today's calls.
func (b *breaker) recordAnswer(id driver.OperationID, fromCall bool) (resumed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !fromCall && !slices.Contains(b.suspects, id) {
		return false
	}
	resumed = b.isPausedLocked()
	b.suspects = nil
	b.tenants = nil
	return resumed
}

// mustWait reports whether an untried action must wait. If a probe is due, op becomes that probe. The result then stays
// false for op, because a store can repeat a decision.
func (b *breaker) mustWait(op *driver.Operation, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.isPausedLocked() || b.sparesTenant(op.Caller.Tenant) || slices.Contains(b.suspects, op.ID) {
		return false
	}
	interval := firstProbeInterval << min(b.probes, maxProbeDoublings)
	if !op.CreatedAt.After(b.lastProbe) { // prefer a new action, because the older ones can be a bad batch
		interval += min(interval, maxRecoveryDelay)
	}
	if now.Sub(b.lastProbe) < interval {
		return true
	}
	// Back off now, because the probe's report can go to another server, or never arrive.
	b.addSuspect(op.ID)
	b.probes++
	b.lastProbe = now
	return false
}

// sparesTenant reports whether a tenant has no failure, and too few others have one to blame the whole kind.
func (b *breaker) sparesTenant(tenant string) bool {
	return len(b.tenants) < b.threshold && !slices.Contains(b.tenants, tenant)
}

func (b *breaker) addSuspect(id driver.OperationID) {
	if slices.Contains(b.suspects, id) {
		return
	}
	if len(b.suspects) == maxSuspects {
		b.suspects = slices.Delete(b.suspects, 0, 1)
	}
	b.suspects = append(b.suspects, id)
}
