package core

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// A taskCache holds the rows that were recently inserted for tasks, so that a worker's success can be saved without
// reading the row first. It is lock-free and direct-mapped. Evicted or stale entries are harmless, because the store's
// update is conditional on the current row.
type taskCache [4096]atomic.Pointer[cachedTask]

// A cachedTask also has its age, because the conditional update doesn't return the store's time.
type cachedTask struct {
	driver.Operation
	age wait.Stopwatch
}

// maxCachedTaskBytes limits the total length of a cached task's strings, which keeps the cache within about 10 MB.
const maxCachedTaskBytes = 2048

func (s *taskCache) locateEntry(id driver.OperationID) *atomic.Pointer[cachedTask] {
	return &s[binary.BigEndian.Uint16(id[:2])%uint16(len(s))]
}

func (s *taskCache) add(op driver.Operation) {
	size := 0
	for _, text := range []string{
		op.Use.Issuer, op.Use.Namespace, op.Use.Name, op.Intent.Kind, op.Intent.Details,
		op.Caller.IdentityProvider, op.Caller.Tenant, op.Caller.Principal, op.Caller.Generation,
	} {
		size += len(text)
	}
	for _, scope := range op.Caller.Scopes {
		size += len(scope)
	}
	if size <= maxCachedTaskBytes {
		s.locateEntry(op.ID).Store(&cachedTask{Operation: op, age: wait.Start()})
	}
}

// take removes and returns the cached operation that matches ownership, or returns nil.
func (s *taskCache) take(ownership rules.Owner) *cachedTask {
	entry := s.locateEntry(ownership.ID)
	op := entry.Load()
	if op == nil || !ownership.Owns(op.Operation) || !entry.CompareAndSwap(op, nil) {
		return nil
	}
	return op
}

// reportCachedTask saves the success of a cached task with one conditional update. It returns the zero Operation and a
// nil error if the caller must use the locking path instead. That includes all other outcomes, because the reason saved
// with them depends on the current row, which may hold a provider ID [G7].
func (ts *Tasks) reportCachedTask(
	ctx context.Context, ownership rules.Owner, outcome rules.Outcome,
) (driver.Operation, error) {
	op := ts.cache.take(ownership)
	if op == nil || outcome.Type != rules.OutcomeSucceeded ||
		!ts.gate.limits.Allow(op.Caller.Tenant, op.Intent.Kind, op.Use.Issuer) {
		return driver.Operation{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, ts.gate.writeTimeout())
	defer cancel()
	first := owner{gate: ts.gate, ownership: ownership, op: op.Operation}
	saved, err := first.saveOutcomeFast(ctx, outcome, 0)
	if saved.ID == op.ID {
		ts.recordTaskCall(ctx, &op.Operation, outcome, op.OwnedSince.Add(op.age.Elapsed()))
	}
	return saved, err
}
