package desk

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file extracts an action's amount for display to approvers. It doesn't select the rule; ruleFor does.

// A parsedAmount is an action's amount and currency, as written in its details.
type parsedAmount struct {
	amount, currency, unclear string // unclear, if set, explains why no rule's limit can be compared with the amount
}

// AmountOf returns the amount and currency of an action, as in its Review. They are empty if no rule names their
// fields, or if the amount is ambiguous.
func (d *Desk) AmountOf(intent driver.Intent) (amount, currency string) {
	parsed := d.rules.parseAmount(intent)
	return parsed.amount, parsed.currency
}

// parseAmount returns an action's amount, or an explanation of why it is ambiguous. If none of the kind's rules has an
// amount limit, nothing depends on the amount, so an ambiguous one is omitted without an explanation.
func (all ruleSet) parseAmount(intent driver.Intent) parsedAmount {
	// Rules with a limit sort first, and all limits of a kind read the same fields.
	first := slices.IndexFunc(all, func(r rule) bool { return r.Kind == intent.Kind })
	if first < 0 {
		return parsedAmount{}
	}
	r := all[first]
	amount, amountClear := jsonField(intent.Details, r.Amount)
	currencyJSON, currencyClear := jsonField(intent.Details, r.Currency)
	found := parsedAmount{amount: strings.TrimSuffix(strings.TrimPrefix(amount, `"`), `"`)}
	if currencyJSON != "" &&
		(json.Unmarshal([]byte(currencyJSON), &found.currency) != nil || rules.CheckID("", found.currency) != nil) {
		currencyClear = false
	}
	isPlain := plainAmount.MatchString(found.amount) && currencyClear
	limits := slices.DeleteFunc(slices.Clone(all), func(r rule) bool {
		return r.Kind != intent.Kind || r.maxAmount == nil
	})
	switch {
	case len(limits) == 0 && !isPlain:
		return parsedAmount{}
	case len(limits) == 0, slices.ContainsFunc(limits, func(r rule) bool { return r.amountIn(intent.Details) != nil }):
		return found
	}
	sameCurrency := slices.IndexFunc(limits, func(r rule) bool { return r.limitCurrency == found.currency })
	unclear := func(format string, args ...any) string {
		return fmt.Sprintf(format, args...) + ", so no limit applies; check the details"
	}
	switch {
	case !amountClear:
		return parsedAmount{unclear: unclear("the details have no clear field %q for the amount", r.Amount)}
	case amount == "":
		return parsedAmount{unclear: unclear("the amount is missing from the field %q", r.Amount)}
	case !currencyClear:
		return parsedAmount{unclear: unclear("the currency in the field %q isn't clear", r.Currency)}
	case sameCurrency < 0 && currencyJSON == "":
		return parsedAmount{unclear: unclear("the currency is missing from the field %q", r.Currency)}
	case sameCurrency < 0:
		text := unclear("the limits are for another currency than the one in the field %q", r.Currency)
		if isPlain {
			return parsedAmount{amount: found.amount, currency: found.currency, unclear: text}
		}
		return parsedAmount{unclear: text}
	}
	// Quote the amount only if it is short and numeric. Otherwise, the requester could inject text into a message that
	// approvers trust.
	subject := fmt.Sprintf("the amount in the field %q", r.Amount)
	if len(found.amount) <= 40 && strings.Trim(found.amount, "0123456789.,-+ ") == "" {
		subject = "the amount " + amount
	}
	return parsedAmount{unclear: unclear("%s isn't clear, because it isn't written like the limit %q",
		subject, limits[sameCurrency].UpTo)}
}
