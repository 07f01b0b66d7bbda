package desk

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file tells a person what the rules made of an action's amount.

// reading is an action's amount as the details have it. unclear is a sentence if no limit of the kind can use it.
type reading struct{ amount, currency, unclear string }

// read returns the amount of an action. If its kind has no limit, no rule depends on it, so it is never unclear.
func (all ruleSet) read(i driver.Intent) reading {
	first := slices.IndexFunc(all, func(r rule) bool { return r.Kind == i.Kind }) // it has a limit if any has
	if first < 0 {
		return reading{}
	}
	r := all[first]
	amount, amountClear := member(i.Details, r.Amount)
	quoted, currencyClear := member(i.Details, r.Currency)
	found := reading{amount: strings.TrimSuffix(strings.TrimPrefix(amount, `"`), `"`)}
	if quoted != "" && (json.Unmarshal([]byte(quoted), &found.currency) != nil || rules.CheckID("", found.currency) != nil) {
		currencyClear = false
	}
	isPlain := plain.MatchString(found.amount) && currencyClear
	limits := slices.DeleteFunc(slices.Clone(all), func(r rule) bool { return r.Kind != i.Kind || r.most == nil })
	switch {
	case len(limits) == 0 && !isPlain:
		return reading{}
	case len(limits) == 0, slices.ContainsFunc(limits, func(r rule) bool { return r.amountIn(i.Details) != nil }):
		return found
	}
	same := slices.IndexFunc(limits, func(r rule) bool { return r.unit == found.currency })
	unclear := func(format string, args ...any) string {
		return fmt.Sprintf(format, args...) + ", so no limit applies; check the details"
	}
	switch {
	case !amountClear:
		return reading{unclear: unclear("the details have no clear field %q for the amount", r.Amount)}
	case amount == "":
		return reading{unclear: unclear("the amount is missing from the field %q", r.Amount)}
	case !currencyClear:
		return reading{unclear: unclear("the currency in the field %q isn't clear", r.Currency)}
	case same < 0 && quoted == "":
		return reading{unclear: unclear("the currency is missing from the field %q", r.Currency)}
	case same < 0:
		text := unclear("the limits are for another currency than the one in the field %q", r.Currency)
		if isPlain {
			return reading{amount: found.amount, currency: found.currency, unclear: text}
		}
		return reading{unclear: text}
	}
	// Only digits get into the sentence, so that the asker can't write a part of it.
	named := fmt.Sprintf("the amount in the field %q", r.Amount)
	if len(found.amount) <= 40 && strings.Trim(found.amount, "0123456789.,-+ ") == "" {
		named = "the amount " + amount
	}
	return reading{unclear: unclear("%s isn't clear, because it isn't written like the limit %q", named, limits[same].UpTo)}
}
