package pgstore

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// Admit implements driver.Store.
func (s *Store) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	return s.admit(n, func(r *request) error { return s.writes.send(ctx, r) })
}

// admit returns the admitted operation, or false if nothing was written. It is one statement [A2].
func (s *Store) admit(n driver.NewOperation, send func(*request) error) (none driver.Operation, _ bool, _ error) {
	a := s.admission(n)
	if a == nil {
		return none, false, nil
	}
	if err := send(&a.request); err != nil || !a.found {
		return none, false, err
	}
	return a.operation(), true, nil
}

// admission is the request that admits an operation, and its answer.
type admission struct {
	request
	n               driver.NewOperation
	created, expiry time.Time
}

func (a *admission) operation() driver.Operation { return a.n.At(a.created, a.expiry) }

// admission returns nil if no statement can admit the operation.
func (s *Store) admission(operation driver.NewOperation) *admission {
	a := &admission{n: operation}
	n := &a.n
	name := ""
	switch {
	case n.StoreID != s.identity.StoreID: // [A1] the statement compares the store's ID with this one
	case n.Use.IsKey() && n.Terms == driver.TermsNone:
		name = "admit_key"
	case !n.Use.IsKey() && n.Terms == driver.TermsStored:
		name = "admit_stored"
	case !n.Use.IsKey() && n.Terms == driver.TermsSigned:
		name = "admit_signed"
	}
	if name == "" {
		return nil
	}
	n.Lease, n.CallWindow = n.Lease.Truncate(time.Microsecond), n.CallWindow.Truncate(time.Microsecond) // as the server keeps them
	args := append(requestArgs(&n.ID, &n.Use, &n.Intent, &n.Caller),
		&n.Lease, &n.CallWindow, n.Permission, (*moment)(&n.IssuedAt), (*moment)(&n.ExpiresAt), int64(max(1, n.Fence)))
	a.request = request{
		name: name, lost: driver.ErrNotConfirmed, id: n.ID, args: args,
		read: func(c columns) { a.created, a.expiry = c.time(), c.time() },
	}
	return a
}

// requestArgs returns pointers, because each value would need an allocation.
func requestArgs(id *driver.OperationID, u *driver.Use, i *driver.Intent, c *driver.Caller) []any {
	return append(make([]any, 0, 17), (*[16]byte)(id), &u.Issuer, &u.Namespace, &u.Name, &i.Kind, &i.Details,
		&c.IdentityProvider, &c.Tenant, &c.Principal, strings.Join(c.Scopes, "\n"), &c.Generation)
}

func revocationArgs(r *driver.Revocation) []any {
	return append(requestArgs(&r.ID, &r.Use, &r.Intent, &r.For), (*moment)(&r.ExpiresAt), r.By, r.Reason)
}

// Revoke implements driver.Store.
func (s *Store) Revoke(ctx context.Context, r driver.Revocation) (inserted bool, err error) {
	if r.StoreID != s.identity.StoreID {
		return false, nil
	}
	insert := step{sql: s.sql["revoke"], args: revocationArgs(&r), row: func(pgx.Rows) error { return nil }}
	err = s.writes.changeInTurn(ctx, r.ID, insert, func() []step {
		inserted = true
		return []step{{sql: s.sql["revoked_now"], args: []any{[16]byte(r.ID)}}}
	})
	return inserted && err == nil, err
}

// Issue implements driver.Store.
func (s *Store) Issue(ctx context.Context, i driver.Issuance) (k driver.Known, err error) {
	if i.StoreID != s.identity.StoreID {
		return k, nil
	}
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (driver.Known, error) {
		find, k := s.find(&i.ID)
		issue := s.frequent("issue", nil,
			(*[16]byte)(&i.ID), i.Use.Issuer, i.Use.Namespace, i.Use.Name, i.By, i.For.IdentityProvider, i.For.Tenant, i.For.Principal,
			i.Intent.Kind, i.Intent.Details, &i.Lifetime)
		err := s.runFrequent(ctx, on, issue, s.frequent(find.name, find.take, find.args...))
		if err == nil && !find.found {
			err = s.fault(ctx, on)
		}
		return *k, err
	})
}

// Find implements driver.Store.
func (s *Store) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	find, k := s.find(&id)
	if wait.HasPriority(ctx) {
		find.rank = owner
	}
	err := s.reads.send(ctx, find)
	if err == nil && !find.found { // the table meta is empty
		err = s.single(ctx, ordinary, find)
	}
	if err != nil {
		return driver.Known{}, err // the request may still be answered
	}
	return *k, nil
}

// find returns the request that reads what is known under an ID, and where that appears.
func (s *Store) find(id *driver.OperationID) (*request, *driver.Known) {
	k := &driver.Known{}
	return &request{
		name: "find", lost: driver.ErrUnavailable, id: *id, args: []any{(*[16]byte)(id)},
		read: func(c columns) {
			*k = c.knownRequest()
			k.Limits = s.limits
		},
	}, k
}
