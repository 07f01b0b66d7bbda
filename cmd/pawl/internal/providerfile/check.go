package providerfile

import (
	"context"
	"net/http"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// compare asks the provider for the details that the file checks before a call, such as the currency of a payment. If they aren't
// the approved ones, or can't be read, it returns the outcome of the call, which must not be made.
func (p *Provider) compare(ctx context.Context, o driver.Operation) (out rules.Outcome, passed bool) {
	r, err := p.ask(ctx, p.newFiller(o, p.secret), p.file.Check.Endpoint)
	if err != nil {
		return uncalled(rules.OutcomeNotSent, err), false
	}
	if slices.Contains(p.file.Check.Refused, r.status) {
		return uncalled(rules.OutcomeFailed, p.troubleWith(r, "refused")), false
	}
	if r.status != http.StatusOK {
		return uncalled(rules.OutcomeNotSent, p.troubleWith(r, "responded")), false
	}
	record, err := r.record(p.file.Check.RecordAt)
	if err != nil {
		return uncalled(rules.OutcomeNotSent, err), false
	}
	for _, name := range sorted(p.file.Check.Details) {
		one := reported{record: record, places: map[string]string{name: p.file.Check.Details[name]}, certain: true}
		theirs, err := p.intentOf(one, o.Intent)
		if err != nil {
			return uncalled(rules.OutcomeNotSent, err), false
		}
		if !rules.Agrees(o.Intent, theirs, rules.OutcomeFailed) { // as for a failure, null confirms nothing
			return uncalled(rules.OutcomeFailed, unclear("the provider has another %s than the approved one", name)), false
		}
	}
	return rules.Outcome{}, true
}

// uncalled returns the outcome of a call that its check has stopped.
func uncalled(is rules.OutcomeType, err error) rules.Outcome {
	t := troubleOf(err)
	t.text = "in the check before the call, " + t.text
	return outcomeAfter(is, t)
}
