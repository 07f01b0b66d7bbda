package rules

import (
	"cmp"
	"slices"
)

// Limits restricts the tenants, kinds, and issuers that a gate can see. A nil list allows all values, and an empty list
// allows none.
type Limits struct{ Tenants, Kinds, Issuers []string }

// Allow reports whether the tenant, kind, and issuer are all allowed. An idempotency key has no issuer, so a list of
// issuers excludes keys unless it contains "".
func (l Limits) Allow(tenant, kind, issuer string) bool {
	return Includes(l.Tenants, tenant) && Includes(l.Kinds, kind) && Includes(l.Issuers, issuer)
}

// AllowsEverything reports whether there is no limit.
func (l Limits) AllowsEverything() bool {
	return l.Tenants == nil && l.Kinds == nil && l.Issuers == nil
}

// AllowsNothing reports whether one of the lists is empty without being nil.
func (l Limits) AllowsNothing() bool {
	return slices.ContainsFunc([][]string{l.Tenants, l.Kinds, l.Issuers},
		func(list []string) bool { return list != nil && len(list) == 0 })
}

// Intersect returns the intersection of l and m.
func (l Limits) Intersect(m Limits) Limits {
	intersect := func(a, b []string) []string {
		if a == nil {
			return slices.Clone(b)
		}
		if b == nil {
			return a
		}
		return slices.DeleteFunc(append([]string{}, a...), func(s string) bool { return !slices.Contains(b, s) })
	}
	return Limits{intersect(l.Tenants, m.Tenants), intersect(l.Kinds, m.Kinds), intersect(l.Issuers, m.Issuers)}
}

// Validate returns ErrInvalid if a value can't be used in a store's query. For example, PostgreSQL rejects text that
// contains NUL or invalid UTF-8.
func (l Limits) Validate() error {
	var err error
	for _, kind := range l.Kinds {
		err = cmp.Or(err, CheckKind(kind))
	}
	for _, name := range slices.Concat(l.Tenants, l.Issuers) {
		err = cmp.Or(err, CheckText("a tenant or issuer", name))
	}
	return err
}
