package storekit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file collects the results of the scans that read every key, except the middleware's. They also work before the
// migration to 1.13, and only their context limits their time.

// A KeyScan receives the results of a store's Inspect; see [Mode]. A nil field skips that scan.
type KeyScan struct {
	Callers *KeyCallers
	Shared  *SharedKeys
}

// maxNamedCallers limits the callers in a message about one kind.
const maxNamedCallers = 10

// KeyCallers has the callers of each kind's keys. The zero value is empty.
type KeyCallers struct{ kinds map[string]*kindCallers }

type kindCallers struct {
	last       driver.Caller
	hasSeveral bool // in one tenant
	named      []string
	hasMore    bool
}

// Add records a caller of a kind's keys. Pass each combination once, ordered by kind and then by tenant.
func (k *KeyCallers) Add(kind string, caller driver.Caller) {
	if k.kinds == nil {
		k.kinds = map[string]*kindCallers{}
	}
	c := k.kinds[kind]
	switch {
	case c == nil:
		c = &kindCallers{}
		k.kinds[kind] = c
	case !c.hasSeveral && c.last.Tenant == caller.Tenant: // start the list with the callers that can collide
		*c = kindCallers{hasSeveral: true, named: []string{describeCaller(c.last)}}
	}
	c.last = caller
	switch name := describeCaller(caller); {
	case slices.Contains(c.named, name):
	case len(c.named) < maxNamedCallers:
		c.named = append(c.named, name)
	default:
		c.hasMore = true
	}
}

func describeCaller(c driver.Caller) string {
	if c.IdentityProvider == "" {
		return fmt.Sprintf("%q", c.Principal)
	}
	return fmt.Sprintf("%q of %q", c.Principal, c.IdentityProvider)
}

// Describe lists the first callers of a kind, or returns "" if the kind has no keys.
func (k *KeyCallers) Describe(kind string) string {
	c := k.kinds[kind]
	switch {
	case c == nil:
		return ""
	case c.hasMore:
		return strings.Join(c.named, ", ") + ", and others"
	}
	return strings.Join(c.named, ", ")
}

// Unlisted returns the kinds whose keys have several callers in one tenant, and that aren't in listed, sorted.
func (k *KeyCallers) Unlisted(listed []string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(k.kinds)), func(kind string) bool {
		return !k.kinds[kind].hasSeveral || slices.Contains(listed, kind)
	})
}

// CheckAnswered returns ErrMisconfigured unless a store's option KeysPerCaller answers for each kind whose keys have
// several callers [A20]. It calls scan only if the result can depend on it.
func CheckAnswered(option []string, scan func(*KeyCallers) error) error {
	if slices.Contains(option, driver.NoOtherKinds) {
		return nil
	}
	var callers KeyCallers
	if err := scan(&callers); err != nil {
		return err
	}
	var kinds []string
	for _, kind := range callers.Unlisted(option) {
		kinds = append(kinds, kind+" ("+callers.Describe(kind)+")")
	}
	if kinds == nil {
		return nil
	}
	return misconfigured("nothing was migrated, because a key now runs once for all callers, "+
		"and these kinds have keys of several callers: %s; "+
		"pawl check lists the keys that they share, which may have been paid twice; "+
		"then run pawl migrate --keys-per-caller none, or in Go, set the store's option KeysPerCaller; "+
		"only if each caller must run a kind's action separately, as consumer groups do, "+
		"list that kind first, as in --keys-per-caller KIND,none; a renamed caller of a listed kind pays again",
		strings.Join(kinds, "; "))
}

// A SharedKey is the operation of a key that another caller has also used, for the same kind and tenant.
type SharedKey struct {
	Kind      string `json:"kind"`
	Tenant    string `json:"tenant,omitempty"`
	Key       string `json:"key"`
	Principal string `json:"principal"`
	ID        string `json:"id"`
	Status    string `json:"status"`
}

// maxSharedKeys limits the operations that [SharedKeys] lists for one kind.
const maxSharedKeys = 200

// SharedKeys has the operations of the shared keys, except for kinds with keys per caller. The zero value is empty.
type SharedKeys struct {
	Operations []SharedKey    `json:"operations"` // the first ones of each kind
	Counts     map[string]int `json:"counts"`     // all of them, by kind
}

// Add records an operation, of which it needs the ID, the key, the kind, the caller, and the status. Pass the
// operations of one key consecutively.
func (s *SharedKeys) Add(op driver.Operation) {
	if s.Counts == nil {
		s.Counts = map[string]int{}
	}
	s.Counts[op.Intent.Kind]++
	if s.Counts[op.Intent.Kind] > maxSharedKeys {
		return
	}
	s.Operations = append(s.Operations, SharedKey{
		Kind:      op.Intent.Kind,
		Tenant:    op.Caller.Tenant,
		Key:       op.Use.Name,
		Principal: op.Caller.Principal,
		ID:        op.ID.String(),
		Status:    rules.StatusName(op),
	})
}

// Omitted returns how many of a kind's operations aren't in Operations.
func (s *SharedKeys) Omitted(kind string) int { return max(0, s.Counts[kind]-maxSharedKeys) }
