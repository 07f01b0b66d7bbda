package config

import (
	"maps"
	"slices"
	"time"

	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/secret"
)

// Rule says who must approve an action. See package approvals.
type Rule struct {
	Kind         string        `yaml:"kind" help:"The kind of action."`
	UpTo         string        `yaml:"up_to,omitempty" help:"The largest amount, such as 500.00 USD, or 50000 USD in cents. The default is any amount."`
	Amount       string        `yaml:"amount,omitempty" help:"The field of the details that has the amount, such as refund.cents. The default is amount."`
	Currency     string        `yaml:"currency,omitempty" help:"The field of the details that has the currency. The default is currency."`
	Free         bool          `yaml:"free,omitempty" help:"A request is approved immediately, and recorded."`
	People       uint          `yaml:"people,omitempty" help:"How many different people must approve, at most 10. The default is 1."`
	Role         string        `yaml:"role,omitempty" help:"The role that each of them needs, as a scope, or from people or roles. By default, each person of the tenant with the right approve can answer."`
	SelfApproval bool          `yaml:"self_approval,omitempty" help:"The asker can be one of them, and the record then says so. The default is false."`
	AnswerWithin time.Duration `yaml:"answer_within,omitempty" help:"How long people can answer. The default is 24h."`
	StartWithin  time.Duration `yaml:"start_within,omitempty" help:"How long an approved action can start. The default is 15m."`
	MaxWaiting   uint          `yaml:"max_waiting,omitempty" help:"How many requests of one asker can wait under this rule. The default is 100."`
	PerDay       uint          `yaml:"per_day,omitempty" help:"How many requests of the kind a free rule approves within 24 hours, at most 10000. Further ones take the next rule that needs people. It locks out versions of Pawl that don't know it. The default is any number."`
	OnlyAsker    bool          `yaml:"only_asker,omitempty" help:"Only the person for whom the action runs can confirm it. It locks out versions of Pawl that don't know it. The default is false."`
}

// Rules returns the rules for approvals.
func (c Config) Rules() (rules []desk.Rule) {
	for _, r := range c.Approvals {
		rules = append(rules, desk.Rule{
			Kind: r.Kind, UpTo: r.UpTo, Amount: r.Amount, Currency: r.Currency, Free: r.Free, People: int(r.People), Role: r.Role,
			SelfApproval: r.SelfApproval, AnswerWithin: r.AnswerWithin, StartWithin: r.StartWithin, MaxWaiting: int(r.MaxWaiting),
			PerDay: int(r.PerDay), OnlyAsker: r.OnlyAsker,
		})
	}
	return rules
}

// AllowedKinds returns the only kinds that can run, or nil for all.
func (c Config) AllowedKinds() []string {
	if !c.StrictKinds {
		return nil
	}
	kinds := slices.AppendSeq([]string{}, maps.Keys(c.Kinds))
	for _, r := range c.Approvals {
		kinds = append(kinds, r.Kind)
	}
	return kinds
}

// HasRules reports whether a file sets approvals or strict_kinds, even if Load would refuse it.
func HasRules(path string) bool {
	data, _ := secret.ReadText(path)
	return hasKeyIn(comment.ReplaceAll(data, nil), "approvals|strict_kinds")
}
