package config

import (
	"time"

	"github.com/pawl-go/pawl/internal/desk"
)

// Rule says who must approve an action. See package approvals.
type Rule struct {
	Kind         string        `yaml:"kind" help:"The kind of action."`
	UpTo         string        `yaml:"up_to,omitempty" help:"The largest amount, such as 500.00 USD, or 50000 USD in cents. The default is any amount."`
	Amount       string        `yaml:"amount,omitempty" help:"The member of the details that has the amount, such as refund.cents. The default is amount."`
	Currency     string        `yaml:"currency,omitempty" help:"The member of the details that has the currency. The default is currency."`
	Free         bool          `yaml:"free,omitempty" help:"A request is approved immediately, and recorded."`
	People       uint          `yaml:"people,omitempty" help:"How many different people must approve, at most 10. The default is 1."`
	Role         string        `yaml:"role,omitempty" help:"The scope that each of them needs. By default, each person of the tenant with the right approve can answer."`
	SelfApproval bool          `yaml:"self_approval,omitempty" help:"The asker can be one of them, and the record then says so. The default is false."`
	AnswerWithin time.Duration `yaml:"answer_within,omitempty" help:"How long people can answer. The default is 24h."`
	StartWithin  time.Duration `yaml:"start_within,omitempty" help:"How long an approved action can start. The default is 15m."`
	MaxWaiting   uint          `yaml:"max_waiting,omitempty" help:"How many requests of one asker can wait. The default is 100."`
}

// Rules returns the rules for approvals.
func (c Config) Rules() (rules []desk.Rule) {
	for _, r := range c.Approvals {
		rules = append(rules, desk.Rule{
			Kind: r.Kind, UpTo: r.UpTo, Amount: r.Amount, Currency: r.Currency, Free: r.Free, People: int(r.People), Role: r.Role,
			SelfApproval: r.SelfApproval, AnswerWithin: r.AnswerWithin, StartWithin: r.StartWithin, MaxWaiting: int(r.MaxWaiting),
		})
	}
	return rules
}
