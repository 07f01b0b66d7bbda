package rules

import (
	"cmp"
	"slices"
)

// Limits are the tenants, kinds, and issuers that a gate can see. A nil list is all, and an empty one is
// none.
type Limits struct{ Tenants, Kinds, Issuers []string }

// Allow reports whether something is within the limits. A key has no issuer, so a limit on issuers excludes it,
// unless the list contains "".
func (l Limits) Allow(tenant, kind, issuer string) bool {
	return Includes(l.Tenants, tenant) && Includes(l.Kinds, kind) && Includes(l.Issuers, issuer)
}

// AllowsNothing reports whether one of the lists is empty without being nil.
func (l Limits) AllowsNothing() bool {
	return slices.ContainsFunc([][]string{l.Tenants, l.Kinds, l.Issuers}, func(list []string) bool { return list != nil && len(list) == 0 })
}

// Within returns the limits that both allow.
func (l Limits) Within(m Limits) Limits {
	both := func(a, b []string) []string {
		if a == nil {
			return slices.Clone(b)
		}
		if b == nil {
			return a
		}
		return slices.DeleteFunc(append([]string{}, a...), func(s string) bool { return !slices.Contains(b, s) })
	}
	return Limits{both(l.Tenants, m.Tenants), both(l.Kinds, m.Kinds), both(l.Issuers, m.Issuers)}
}

// Validate returns an error unless a store can select by these limits. PostgreSQL can't read every text.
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
