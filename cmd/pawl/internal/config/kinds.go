package config

import (
	"maps"
	"slices"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/service"
)

// validateKinds rejects a configuration in which a mistyped kind could skip its approval rule, or in which strict kinds
// would reject actions that its author hasn't thought about.
func (c Config) validateKinds(check checker) {
	if len(c.Approvals) == 0 || !c.HasStrictKinds() {
		return
	}
	startsActions := slices.ContainsFunc(c.tokenHolders(), func(h tokenHolder) bool { return h.can(service.Execute) })
	check(!startsActions || c.Kinds != nil || c.StrictKinds != nil,
		"kinds is missing; list every kind that your applications use, with or without a rule, as in kinds: {%s: {}}; "+
			"or set strict_kinds: false, which lets a mistyped kind skip its approval rule", c.Approvals[0].Kind)
	for _, kind := range c.NamedKinds() {
		check(!c.hasRuleFor(kind) || hasKey(c.Kinds, kind) || !c.allowsKindWithoutRule(Limits{}),
			"the rule for %s has no entry in kinds, which has kinds without a rule; "+
				"correct the name, or add %[1]s: {} to kinds", kind)
	}
	for _, kind := range slices.Sorted(maps.Keys(c.Notify.Channels)) {
		check(slices.Contains(c.NamedKinds(), kind),
			"notify.channels has the kind %q, which isn't in approvals or kinds; correct the name, or add it to kinds",
			kind)
	}
}

// allowsKindWithoutRule reports whether the limits and strict_kinds allow a kind that has no approval rule.
func (c Config) allowsKindWithoutRule(limits Limits) bool {
	kinds := rules.Limits{Kinds: c.AllowedKinds()}.Intersect(rules.Limits{Kinds: limits.Kinds}).Kinds
	return kinds == nil || slices.ContainsFunc(kinds, func(kind string) bool { return !c.hasRuleFor(kind) })
}
