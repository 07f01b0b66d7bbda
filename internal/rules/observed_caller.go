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

// This file checks the caller in an observation, such as a provider's webhook, against the operation's caller. Without
// the check, an action that the provider ran for one user could settle another user's operation.

// An ObservedCaller is the caller that an observation reports. A nil field wasn't reported, and isn't compared. An
// empty field asserts that the caller had no such value.
type ObservedCaller struct {
	Principal        *string   `json:"principal,omitempty"`
	Tenant           *string   `json:"tenant,omitempty"`
	IdentityProvider *string   `json:"identity_provider,omitempty"`
	Scopes           *[]string `json:"scopes,omitempty"`
	Generation       *string   `json:"generation,omitempty"`
}

// CallerFieldNames returns the JSON field names of an ObservedCaller.
func CallerFieldNames() []string {
	return []string{"principal", "tenant", "identity_provider", "scopes", "generation"}
}

// ReadObservedCaller parses an observed caller from a JSON object. It rejects a null field with ErrInvalid, because
// null could mean either "none" or "unknown".
func ReadObservedCaller(raw []byte) (ObservedCaller, error) {
	var withoutNull struct {
		Principal        string   `json:"principal"`
		Tenant           string   `json:"tenant"`
		IdentityProvider string   `json:"identity_provider"`
		Scopes           []string `json:"scopes"`
		Generation       string   `json:"generation"`
	}
	var c ObservedCaller
	// The first pass only rejects nulls, which the pointer fields of c would accept.
	err := canonical.Decode(raw, len(raw), &withoutNull)
	if err == nil {
		err = canonical.Decode(raw, len(raw), &c)
	}
	if jsonErr, ok := errors.AsType[*canonical.Error](err); ok {
		return c, driver.Errorf(driver.ErrInvalid, `the observation's "for" can't be used: %s; `+
			`leave out a part that you don't know, and send "" or [] for one that the caller didn't have`,
			jsonErr.ExplainField(raw))
	}
	return c, err
}

// Normalize validates and normalizes the reported fields as [NormalizeCaller] does, and returns a deep copy.
func (c ObservedCaller) Normalize() (ObservedCaller, error) {
	whole, err := NormalizeCaller(c.withDefaults(driver.Caller{Principal: "not named"}))
	if err != nil {
		return ObservedCaller{}, driver.Errorf(driver.ErrInvalid, "the observation names an invalid caller: %w", err)
	}
	return ObservedCaller{
		Principal:        replaceIfSet(c.Principal, whole.Principal),
		Tenant:           replaceIfSet(c.Tenant, whole.Tenant),
		IdentityProvider: replaceIfSet(c.IdentityProvider, whole.IdentityProvider),
		Scopes:           replaceIfSet(c.Scopes, append([]string{}, whole.Scopes...)), // nil would be null in JSON
		Generation:       replaceIfSet(c.Generation, whole.Generation),
	}, nil
}

func replaceIfSet[T any](field *T, value T) *T {
	if field == nil {
		return nil
	}
	return &value
}

// withDefaults converts c to a driver.Caller with sorted scopes. It takes the fields that weren't reported from base.
func (c ObservedCaller) withDefaults(base driver.Caller) driver.Caller {
	return driver.Caller{
		Principal:        *cmp.Or(c.Principal, &base.Principal),
		Tenant:           *cmp.Or(c.Tenant, &base.Tenant),
		IdentityProvider: *cmp.Or(c.IdentityProvider, &base.IdentityProvider),
		Scopes:           slices.Compact(slices.Sorted(slices.Values(*cmp.Or(c.Scopes, &base.Scopes)))),
		Generation:       *cmp.Or(c.Generation, &base.Generation),
	}
}

// matchesErased reports whether the hashes of an erased operation confirm every reported field. One hash covers
// principal, tenant, and identity provider, and another covers scopes and generation. If only some fields of a hash are
// reported, it therefore matches only if the operation's other fields in that hash were empty.
func (c ObservedCaller) matchesErased(secret [32]byte, op driver.Operation) bool {
	same := Compare(secret, op, op.Use, op.Intent, c.withDefaults(driver.Caller{}))
	namesIdentity := c.Principal != nil || c.Tenant != nil || c.IdentityProvider != nil
	namesSession := c.Scopes != nil || c.Generation != nil
	return (same.Identity || !namesIdentity) && (same.Session || !namesSession)
}

// A callerDiff describes how an observed caller differs from the operation's. The zero value means that they match.
type callerDiff struct {
	fields string // names of the differing fields, which the operation's caller may read [S1]
	values string // their values; only for the operation's log, which auditors read
}

// diffFrom compares each reported field with op's caller, byte by byte [M10]. The order of scopes doesn't matter. An
// erased operation differs from any reported caller, so check matchesErased first.
func (c ObservedCaller) diffFrom(op driver.Operation) callerDiff {
	if c == (ObservedCaller{}) {
		return callerDiff{}
	}
	if op.Erased != nil { // omit the values, so that a late report can't restore erased data
		const unproven = "the operation is erased, and its hashes don't confirm the caller"
		return callerDiff{fields: unproven, values: unproven}
	}
	var fields, values []string
	ours, theirs := op.Caller, c.withDefaults(op.Caller)
	compare := func(field, reported, recorded string) {
		if reported != recorded {
			fields = append(fields, field)
			values = append(values, fmt.Sprintf("the %s is %s, not %s", field, Quoted(reported), Quoted(recorded)))
		}
	}
	compare("principal", theirs.Principal, ours.Principal)
	compare("tenant", theirs.Tenant, ours.Tenant)
	compare("identity provider", theirs.IdentityProvider, ours.IdentityProvider)
	compare("generation", theirs.Generation, ours.Generation)
	var scopes []string
	if added := formatExtraScopes(theirs, ours); added != "" {
		scopes = append(scopes, "add "+added)
	}
	if lacking := formatExtraScopes(ours, theirs); lacking != "" {
		scopes = append(scopes, "lack "+lacking)
	}
	if scopes != nil {
		fields = append(fields, "scopes")
		values = append(values, "the scopes "+strings.Join(scopes, " and "))
	}
	return callerDiff{fields: strings.Join(fields, ", "), values: strings.Join(values, "; ")}
}

// formatExtraScopes lists the first few scopes that a has and b lacks, and counts the rest.
func formatExtraScopes(a, b driver.Caller) string {
	const maxShown = 3
	var extra []string
	for _, scope := range a.Scopes {
		if !slices.Contains(b.Scopes, scope) {
			extra = append(extra, Quoted(scope))
		}
	}
	if len(extra) > maxShown {
		extra = append(extra[:maxShown], fmt.Sprintf("%d more", len(extra)-maxShown))
	}
	return strings.Join(extra, ", ")
}
