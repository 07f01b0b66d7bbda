package desk

// A Limit is the maximum amount of an approval rule.
type Limit struct {
	Amount   string // as written in the rule, such as "50000"
	Currency string // empty if the limit has none
	Field    string // the field of the details that the rule compares with Amount

	rule rule
}

// LimitOf returns the limit of the rule that a request is under, given as in Review.Rule. It returns false if that rule
// has no limit, or if it is no longer configured, because then its field isn't known.
func (d *Desk) LimitOf(recordedRule string) (Limit, bool) {
	for _, r := range d.rules() {
		if r.maxAmount != nil && r.storedText() == recordedRule {
			return Limit{
				Amount:   r.maxAmount.FloatString(r.decimals),
				Currency: r.limitCurrency,
				Field:    r.Amount,
				rule:     r,
			}, true
		}
	}
	return Limit{}, false
}

// DescribeRule describes the limit's rule for display, with upTo in place of the limit's own text.
func (l Limit) DescribeRule(upTo string) string {
	r := l.rule
	r.UpTo = upTo
	return r.String()
}
