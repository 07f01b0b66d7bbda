package mongostore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Admit implements driver.Store.
func (s *Store) Admit(ctx context.Context, n driver.NewOperation) (o driver.Operation, ok bool, err error) {
	ok, err = callOne(ctx, s, driver.ErrNotConfirmed, func(ctx context.Context) (ok bool, err error) {
		o, ok, err = s.admit(ctx, n)
		return ok, err
	})
	return o, ok, err
}

func (s *Store) admit(ctx context.Context, n driver.NewOperation) (o driver.Operation, _ bool, _ error) {
	ok, err := s.edit(ctx, n.ID, n.Terms != driver.TermsStored, func(r *row, v *view) (bool, error) {
		expiry, ok := s.terms(n, r, *v)
		if !ok || n.StoreID != v.StoreID || r.Operation != nil { // [A1, A7, A9]
			return false, nil
		}
		if end := expiry.Add(s.identity.Timings.AdmissionLeeway); n.Terms != driver.TermsNone { // [A4]
			if !v.now.Before(end) {
				return false, nil
			}
			if end.Before(v.until) && s.options.now == nil { // the shard doesn't know a test's clock
				v.until = end
			}
		}
		o = n.At(v.now, expiry)
		r.Operation, r.Epoch = &o, v.Epoch.Number
		return true, nil
	})
	if !ok {
		return driver.Operation{}, false, err
	}
	return o, true, nil
}

// terms checks all terms of the grant except its expiry, which it returns.
func (s *Store) terms(n driver.NewOperation, r *row, v view) (expiry time.Time, ok bool) {
	t, g, guarded := &s.identity.Timings, r.Grant, slices.Contains(v.Guarded, n.Intent.Kind)
	switch {
	case n.Terms == driver.TermsStored && g != nil:
		return g.ExpiresAt, g.Use == n.Use && g.Intent == n.Intent && g.For.SameIdentity(n.Caller) && // [A5]
			g.Epoch == v.Epoch.Number && // [A12]
			(!guarded || r.Request != nil && r.Request.ApprovedAt.Equal(g.IssuedAt)) // [Q5]
	case guarded: // [Q5]
		return expiry, false
	case n.Terms == driver.TermsSigned:
		lifetime := n.ExpiresAt.Sub(n.IssuedAt)
		return n.ExpiresAt, !n.Use.IsKey() &&
			!n.IssuedAt.Before(v.Epoch.Since) && // [A12]
			!n.IssuedAt.After(v.now.Add(t.IssueSkew)) && lifetime <= t.MaxGrantLifetime && // [A4]
			(!n.IssuedAt.Before(v.RaisedAt) || lifetime <= v.LifetimeBefore) // [P1]
	}
	return expiry, n.Terms == driver.TermsNone && n.Use.IsKey()
}

// Revoke implements driver.Store.
func (s *Store) Revoke(ctx context.Context, revocation driver.Revocation) (bool, error) {
	return callOne(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (bool, error) {
		return s.edit(ctx, revocation.ID, revocation.Use.Issuer != s.identity.Realm, func(r *row, v *view) (bool, error) {
			if revocation.StoreID != v.StoreID || r.Operation != nil { // [R1]
				return false, nil
			}
			r.Operation = new(revocation.At(v.now))
			return true, nil
		})
	})
}

// Issue implements driver.Store.
func (s *Store) Issue(ctx context.Context, i driver.Issuance) (k driver.Known, _ error) {
	err := s.do(ctx, func(ctx context.Context) error {
		_, err := s.edit(ctx, i.ID, true, func(r *row, v *view) (bool, error) {
			k = r.known(*v)
			if i.StoreID != v.StoreID || r.Operation != nil || r.Request != nil || slices.Contains(v.Guarded, i.Intent.Kind) {
				return false, nil
			}
			g := i.At(v.now, v.Epoch.Number)
			if old := r.Grant; old != nil {
				if old.Epoch == g.Epoch || old.Use != g.Use || !old.For.SameIdentity(g.For) || old.Intent != g.Intent {
					return false, nil
				}
				g.By = old.By
			}
			r.Grant, k.Grant = &g, &g
			return true, nil
		})
		return err
	})
	if err != nil {
		return driver.Known{}, err
	}
	return k, nil
}
