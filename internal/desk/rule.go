package desk

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// Rule is an approvals.Rule.
type Rule struct {
	Kind, UpTo, Amount, Currency string
	Free                         bool
	People                       int
	Role                         string
	SelfApproval                 bool
	AnswerWithin, StartWithin    time.Duration
	MaxWaiting                   int
	PerDay                       int
	OnlyAsker                    bool
}

// rule is a Rule with its defaults and its limit.
type rule struct {
	Rule
	most     *big.Rat // nil for any amount
	decimals int
	unit     string // the limit's currency
}

// String describes the rule in an error message. Never store or compare its result; use recorded for that.
func (r rule) String() string {
	return r.recorded()
}

// plain is the form of an amount that every program reads in the same way.
var plain = regexp.MustCompile(`^(?:0|[1-9][0-9]{0,30})(?:\.([0-9]{1,9}))?$`)

const (
	mostPeople = 10
	mostPerDay = rules.MostPlaces
)

func (r rule) askerCounts() bool { return r.SelfApproval || r.OnlyAsker }

func parse(given Rule, longest time.Duration) (rule, error) {
	r := rule{Rule: given}
	if !r.Free {
		r.People = cmp.Or(r.People, 1)
	}
	r.Amount, r.Currency, r.MaxWaiting = cmp.Or(r.Amount, "amount"), cmp.Or(r.Currency, "currency"), cmp.Or(r.MaxWaiting, 100)
	r.AnswerWithin = cmp.Or(r.AnswerWithin, min(24*time.Hour, longest)).Truncate(time.Microsecond)
	r.StartWithin = cmp.Or(r.StartWithin, min(core.DefaultLifetime, longest)).Truncate(time.Microsecond)
	amount, unit, _ := strings.Cut(r.UpTo, " ")
	if form := plain.FindStringSubmatch(amount); form != nil && spelling.Stray(unit) == "" {
		r.most, _ = new(big.Rat).SetString(amount)
		r.decimals, r.unit = len(form[1]), unit
	}
	switch {
	case r.UpTo != "" && r.most == nil:
		return r, fmt.Errorf(`its limit is %q; it must be an amount such as "500.00 USD" or "50000"`, r.UpTo)
	case r.Free && (r.People != 0 || r.Role != "" || r.askerCounts()):
		return r, errors.New("a free action has no people, no role, and no self-approval")
	case r.PerDay != 0 && !r.Free:
		return r, errors.New("only a free action has a count per day")
	case r.PerDay < 0 || r.PerDay > mostPerDay:
		return r, fmt.Errorf("its count per day is %d; 1 to %d are possible", r.PerDay, mostPerDay)
	case r.OnlyAsker && r.People != 1:
		return r, fmt.Errorf("it needs %d people, but only the asker can answer", r.People)
	case r.People < 0 || r.People > mostPeople:
		return r, fmt.Errorf("it needs %d people; 1 to %d are possible", r.People, mostPeople)
	case min(r.AnswerWithin, r.StartWithin) <= 0 || max(r.AnswerWithin, r.StartWithin) > longest:
		return r, fmt.Errorf("the times to answer and to start are %v and %v; they must be 1µs to %v", cmp.Or(given.AnswerWithin, r.AnswerWithin), cmp.Or(given.StartWithin, r.StartWithin), longest)
	case r.MaxWaiting < 0:
		return r, errors.New("the most requests that can wait must be positive")
	case spelling.Flaw(r.Role) != "":
		return r, fmt.Errorf("its role has %s", spelling.Flaw(r.Role))
	}
	return r, cmp.Or(rules.CheckKind(r.Kind), rules.CheckText("the rule", r.recorded()))
}

// ruleSet is sorted: the smallest limits first, and then those for any amount.
type ruleSet []rule

// CheckRules returns ErrMisconfigured unless the rules can be used on a store whose grants can last that long.
func CheckRules(list []Rule, longest time.Duration) error {
	_, err := parseAll(list, longest)
	return err
}

func parseAll(list []Rule, longest time.Duration) (all ruleSet, _ error) {
	for i, given := range list {
		r, err := parse(given, longest)
		for _, other := range all {
			err = cmp.Or(err, r.fits(other))
		}
		if err != nil {
			return nil, driver.Errorf(driver.ErrMisconfigured, "rule %d for approvals, of the kind %q, can't be used: %v", i+1, given.Kind, err)
		}
		all = append(all, r)
	}
	slices.SortStableFunc(all, rule.compare)
	return all, nil
}

func (r rule) compare(other rule) int {
	if r.most == nil || other.most == nil {
		return -strings.Compare(r.UpTo, other.UpTo) // no limit is the largest
	}
	return r.most.Cmp(other.most)
}

// fits returns an error if it would be unclear which of two rules applies, or if an unreadable amount would get the weaker one.
func (r rule) fits(other rule) error {
	small, large, limited := r, other, r.most != nil && other.most != nil
	if r.compare(other) > 0 {
		small, large = other, r
	}
	switch {
	case r.Kind != other.Kind:
	case limited && (r.Amount != other.Amount || r.Currency != other.Currency):
		return fmt.Errorf("the rule %q reads other fields; all limits of a kind must name the same amount and currency", other)
	case limited && r.unit != other.unit:
	case r.compare(other) == 0:
		return fmt.Errorf("the rule %q is for the same actions; keep one", other)
	case large.People < small.People,
		large.People == small.People && large.askerCounts() && !small.askerCounts(),
		large.People == small.People && large.askerCounts() && small.OnlyAsker && !large.OnlyAsker,
		large.Free && small.PerDay > 0 && (large.PerDay == 0 || large.PerDay > small.PerDay):
		return fmt.Errorf("%q is weaker than %q; a rule for larger amounts must be at least as strict", large, small)
	case large.Role == "" && small.Role != "":
		return fmt.Errorf("%q is weaker than %q, because each person can answer; give it a role too", large, small)
	}
	return nil
}

// of returns the rule for an action [Q7].
func (all ruleSet) of(i driver.Intent) (rule, error) {
	for _, r := range all {
		if r.Kind == i.Kind && (r.most == nil || r.covers(i.Details)) {
			return r, nil
		}
	}
	if slices.Contains(all.kinds(), i.Kind) {
		return rule{}, refused("no_rule", "this action isn't clearly within a limit of the kind %s, so it can't be approved; check its amount and currency, or add a rule without a limit%s", i.Kind, all.hint(i))
	}
	return rule{}, refused("no_rule", "there is no rule for the kind %s, so it can't be approved; "+
		"check its spelling, or add a rule under approvals in the configuration, with --ask, or to approvals.New", i.Kind)
}

// pastCount is like of, but for an action past the count per day: it skips the free rules that have a count.
func (all ruleSet) pastCount(i driver.Intent) (rule, error) {
	return slices.DeleteFunc(slices.Clone(all), func(r rule) bool { return r.PerDay > 0 }).of(i)
}

// needCounter reports whether a rule is unknown to released versions, which must then be locked out.
func (all ruleSet) needCounter() bool {
	return slices.ContainsFunc(all, func(r rule) bool { return r.PerDay > 0 || r.OnlyAsker })
}

// hint returns the end of an error's text if a kind has limits, and none of them can read the action's amount.
func (all ruleSet) hint(i driver.Intent) (text string) {
	for _, r := range all {
		switch {
		case r.Kind != i.Kind || r.most == nil:
		case r.amountIn(i.Details) != nil:
			return ""
		default:
			text = fmt.Sprintf("; no limit applies, because the fields %q and %q of the details don't have the form and the currency of a limit such as %q", r.Amount, r.Currency, r.UpTo)
		}
	}
	return text
}

// covers reports whether details are clearly within the limit.
func (r rule) covers(details string) bool {
	amount := r.amountIn(details)
	return amount != nil && amount.Cmp(r.most) <= 0
}

// amountIn returns the amount of details, or nil unless it clearly has the limit's form and currency.
func (r rule) amountIn(details string) *big.Rat {
	currency, clear := member(details, r.Currency)
	var unit string
	if !clear || currency != "" && (json.Unmarshal([]byte(currency), &unit) != nil || unit == "") || unit != r.unit {
		return nil
	}
	amount, _ := member(details, r.Amount)
	if strings.HasPrefix(amount, `"`) {
		amount = amount[1 : len(amount)-1]
	} else if r.decimals > 0 { // a number doesn't say whether it counts cents
		return nil
	}
	form := plain.FindStringSubmatch(amount)
	if form == nil || form[1] != "" && len(form[1]) != r.decimals {
		return nil
	}
	value, _ := new(big.Rat).SetString(amount)
	return value
}

// member returns the JSON at a path such as refund.amount, or "". It isn't clear if a lenient program could read another member.
func member(object, path string) (value string, clear bool) {
	loose := strings.NewReplacer("_", "", "-", "").Replace
	for name := range strings.SplitSeq(path, ".") {
		var members map[string]json.RawMessage
		if json.Unmarshal([]byte(object), &members) != nil {
			return "", false
		}
		for other := range members {
			if other != name && (spelling.Alike(loose(other), loose(name)) || other == path) {
				return "", false
			}
		}
		object = string(members[name])
	}
	return object, true
}

func (all ruleSet) kinds() (kinds []string) {
	for _, r := range all {
		kinds = append(kinds, r.Kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}
