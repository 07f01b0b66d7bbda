package core

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// started remembers tasks as this gate has admitted them, so that a success needs no read before its write. It decides nothing: the
// store compares the row, and a task can be forgotten or replaced at any time.
type started [4096]atomic.Pointer[driver.Operation]

// largestStarted is the most bytes of text in a task that is remembered. So all of them need about 10 MB at most.
const largestStarted = 2048

func (s *started) of(id driver.OperationID) *atomic.Pointer[driver.Operation] {
	return &s[binary.BigEndian.Uint16(id[:2])%uint16(len(s))]
}

func (s *started) add(op driver.Operation) {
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
	if size <= largestStarted {
		s.of(op.ID).Store(&op)
	}
}

// take returns and forgets the task of an owner, or returns nil.
func (s *started) take(by rules.Owner) *driver.Operation {
	place := s.of(by.ID)
	op := place.Load()
	if op == nil || !by.Owns(*op) || !place.CompareAndSwap(op, nil) {
		return nil
	}
	return op
}

// reportStarted writes the success of a task that this gate has admitted, in one statement. It returns the zero operation if the
// normal way must decide. That is so for each other outcome, whose reason depends on what the row says by now [G7].
func (g *Gate) reportStarted(ctx context.Context, by rules.Owner, out rules.Outcome) (driver.Operation, error) {
	op := g.started.take(by)
	if op == nil || out.Type != rules.OutcomeSucceeded || !g.limits.Allow(op.Caller.Tenant, op.Intent.Kind, op.Use.Issuer) {
		return driver.Operation{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.writeBound())
	defer cancel()
	first := owner{gate: g, by: by, op: *op}
	return first.shortReport(ctx, out, 0)
}
