package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/canonical"
)

// This file compares the caller for whom a provider ran a call with the operation's.

// ObservedCaller has the parts of a caller that an observation names. A part that is nil isn't named. An empty part says
// that the caller had none.
type ObservedCaller struct {
	Principal        *string   `json:"principal,omitempty"`
	Tenant           *string   `json:"tenant,omitempty"`
	IdentityProvider *string   `json:"identity_provider,omitempty"`
	Scopes           *[]string `json:"scopes,omitempty"`
	Generation       *string   `json:"generation,omitempty"`
}

// CallerParts returns the names of the parts in JSON.
func CallerParts() []string {
	return []string{"principal", "tenant", "identity_provider", "scopes", "generation"}
}

// ReadObservedCaller reads the JSON object of an observed caller. It refuses null for a part, which could mean "none" as well
// as "unknown".
func ReadObservedCaller(raw []byte) (ObservedCaller, error) {
	var withoutNull struct {
		Principal        string   `json:"principal"`
		Tenant           string   `json:"tenant"`
		IdentityProvider string   `json:"identity_provider"`
		Scopes           []string `json:"scopes"`
		Generation       string   `json:"generation"`
	}
	var c ObservedCaller
	err := canonical.Decode(raw, len(raw), &withoutNull)
	if err == nil {
		err = canonical.Decode(raw, len(raw), &c)
	}
	if wrong, ok := errors.AsType[*canonical.Error](err); ok {
		return c, driver.Errorf(driver.ErrInvalid, `the observation's "for" can't be used: %s, in %s; `+
			`leave out a part that you don't know, and send "" or [] for one that the caller didn't have`,
			wrong.Explain(raw), cmp.Or(wrong.Pointer, "the object"))
	}
	return c, err
}

// Normal checks the named parts as those of any caller, and returns them in memory of their own.
func (c ObservedCaller) Normal() (ObservedCaller, error) {
	whole, err := NormalCaller(c.over(driver.Caller{Principal: "not named"}))
	if err != nil {
		return ObservedCaller{}, driver.Errorf(driver.ErrInvalid, "the observation names an invalid caller: %w", err)
	}
	return ObservedCaller{
		Principal:        ifNamed(c.Principal, whole.Principal),
		Tenant:           ifNamed(c.Tenant, whole.Tenant),
		IdentityProvider: ifNamed(c.IdentityProvider, whole.IdentityProvider),
		Scopes:           ifNamed(c.Scopes, append([]string{}, whole.Scopes...)), // nil would be null in JSON
		Generation:       ifNamed(c.Generation, whole.Generation),
	}, nil
}

func ifNamed[T any](part *T, value T) *T {
	if part == nil {
		return nil
	}
	return &value
}

// over returns a caller whose parts are the named ones, and otherwise those of base.
func (c ObservedCaller) over(base driver.Caller) driver.Caller {
	return driver.Caller{
		Principal:        *cmp.Or(c.Principal, &base.Principal),
		Tenant:           *cmp.Or(c.Tenant, &base.Tenant),
		IdentityProvider: *cmp.Or(c.IdentityProvider, &base.IdentityProvider),
		Scopes:           slices.Compact(slices.Sorted(slices.Values(*cmp.Or(c.Scopes, &base.Scopes)))),
		Generation:       *cmp.Or(c.Generation, &base.Generation),
	}
}

// fitsErased reports whether the hashes of an erased operation prove that each named part is the operation's. One hash has
// the identity, and one has scopes and generation. So a part that isn't named must be empty if another part of its hash is named.
func (c ObservedCaller) fitsErased(secret [32]byte, o driver.Operation) bool {
	same := Compare(secret, o, o.Use, o.Intent, c.over(driver.Caller{}))
	namesIdentity := c.Principal != nil || c.Tenant != nil || c.IdentityProvider != nil
	namesSession := c.Scopes != nil || c.Generation != nil
	return (same.Identity || !namesIdentity) && (same.Session || !namesSession)
}

// otherCaller says how an observed caller differs from the operation's. It is zero if they don't differ.
type otherCaller struct {
	parts  string // their names, which the operation's caller may read [S1]
	values string // only for the log, which auditors read
}

// against compares each named part with the operation's, byte by byte [M10]. The order of scopes doesn't matter.
func (c ObservedCaller) against(o driver.Operation) otherCaller {
	if c == (ObservedCaller{}) {
		return otherCaller{}
	}
	if o.Erased != nil { // what was erased doesn't return with a late report
		const unproven = "the operation is erased, and its hashes don't confirm the caller"
		return otherCaller{parts: unproven, values: unproven}
	}
	var parts, values []string
	ours, theirs := o.Caller, c.over(o.Caller)
	compare := func(part, reported, recorded string) {
		if reported != recorded {
			parts = append(parts, part)
			values = append(values, fmt.Sprintf("the %s is %s, not %s", part, Quoted(reported), Quoted(recorded)))
		}
	}
	compare("principal", theirs.Principal, ours.Principal)
	compare("tenant", theirs.Tenant, ours.Tenant)
	compare("identity provider", theirs.IdentityProvider, ours.IdentityProvider)
	compare("generation", theirs.Generation, ours.Generation)
	var scopes []string
	if added := scopesBeyond(theirs, ours); added != "" {
		scopes = append(scopes, "add "+added)
	}
	if lacking := scopesBeyond(ours, theirs); lacking != "" {
		scopes = append(scopes, "lack "+lacking)
	}
	if scopes != nil {
		parts = append(parts, "scopes")
		values = append(values, "the scopes "+strings.Join(scopes, " and "))
	}
	return otherCaller{parts: strings.Join(parts, ", "), values: strings.Join(values, "; ")}
}

// scopesBeyond names the first few scopes that a has and b lacks.
func scopesBeyond(a, b driver.Caller) string {
	const shown = 3
	var beyond []string
	for _, scope := range a.Scopes {
		if !slices.Contains(b.Scopes, scope) {
			beyond = append(beyond, Quoted(scope))
		}
	}
	if len(beyond) > shown {
		beyond = append(beyond[:shown], fmt.Sprintf("%d more", len(beyond)-shown))
	}
	return strings.Join(beyond, ", ")
}
