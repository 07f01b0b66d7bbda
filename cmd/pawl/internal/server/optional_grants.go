package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/service"
)

// This file warns about a configuration that separates approving actions from running them, but lets the runner skip
// the approval: the execute permission also allows idempotency keys, which need no grant.

// A tokenHolder is a credential, or the tokens of an identity provider that have one scope.
type tokenHolder struct {
	name   string // where the configuration has its limits
	rights []service.Right
	limits config.Limits
}

func (h tokenHolder) can(permission service.Right) bool { return slices.Contains(h.rights, permission) }

func tokenHoldersOf(c config.Config) (holders []tokenHolder) {
	for _, name := range slices.Sorted(maps.Keys(c.Credentials)) {
		credential := c.Credentials[name]
		holders = append(holders, tokenHolder{
			name: fmt.Sprintf("the credential %q", name), rights: credential.Rights, limits: credential.Limits,
		})
	}
	for _, issuer := range slices.Sorted(maps.Keys(c.IdentityProviders)) {
		provider := c.IdentityProviders[issuer]
		byScope := provider.Rights
		if byScope == nil { // each permission has a scope, but nothing shows that any token can issue grants
			byScope = map[string][]service.Right{"": {service.Execute}}
		}
		for _, rights := range byScope {
			holders = append(holders, tokenHolder{
				name: fmt.Sprintf("the identity provider %q", issuer), rights: rights, limits: provider.Limits,
			})
		}
	}
	return holders
}

// diagnoseOptionalGrants returns a warning for each holder of tokens that can run actions without a grant, although
// someone else issues grants. It also warns about issuers in a holder's limits that can't have any grant.
func diagnoseOptionalGrants(c config.Config, realm string) (warnings []string) {
	holders := tokenHoldersOf(c)
	storeIssues := slices.ContainsFunc(holders, func(h tokenHolder) bool { return h.can(service.Issue) })
	issuers := slices.Sorted(maps.Keys(c.GrantIssuers))
	if storeIssues || len(c.Approvals) > 0 {
		issuers = append(issuers, realm)
	}
	value, _ := json.Marshal(issuers) // strings always encode, and JSON is valid YAML
	for _, h := range holders {
		if !h.can(service.Execute) {
			continue
		}
		isSeparated := len(c.GrantIssuers) > 0 || storeIssues && !h.can(service.Issue)
		if isSeparated && h.limits.Issuers == nil && allowsKindWithoutRule(c, h.limits) {
			warnings = append(warnings, fmt.Sprintf(
				"%s can run actions without a grant, by sending an idempotency key; to require a grant, add "+
					`issuers: %s to it; if it should also use keys, add "" to that list`, h.name, value))
		}
		for _, issuer := range h.limits.Issuers {
			_, isAccepted := c.GrantIssuers[issuer]
			if !isAccepted && issuer != "" && issuer != realm && realm != unknownRealm {
				warnings = append(warnings, fmt.Sprintf(
					"%s has %q in issuers, which is neither in grant_issuers nor this store's realm, %q",
					h.name, issuer, realm))
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings) // an identity provider can have several scopes
}

// allowsKindWithoutRule reports whether the limits and strict_kinds allow a kind that has no approval rule.
func allowsKindWithoutRule(c config.Config, limits config.Limits) bool {
	kinds := rules.Limits{Kinds: c.AllowedKinds()}.Intersect(rules.Limits{Kinds: limits.Kinds}).Kinds
	return kinds == nil || slices.ContainsFunc(kinds, func(kind string) bool {
		return !slices.ContainsFunc(c.Approvals, func(r config.Rule) bool { return r.Kind == kind })
	})
}
