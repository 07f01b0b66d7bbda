package api

import (
	"net/url"
	"strconv"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A parameter converts between one query parameter and a field of a filter.
type parameter struct {
	name       string
	repeatable bool
	encode     func() []string        // returns nil for the field's zero value
	decode     func(url.Values) error // is called only if the query has the parameter
}

// valueIf returns a slice that contains only value, or nil if isSet is false.
func valueIf(isSet bool, value string) []string {
	if !isSet {
		return nil
	}
	return []string{value}
}

func listParameter(name string, field *[]string) parameter {
	return parameter{
		name:       name,
		repeatable: true,
		encode:     func() []string { return *field },
		decode: func(values url.Values) error {
			*field = values[name]
			return nil
		},
	}
}

func textParameter(name string, field *string) parameter {
	return parameter{
		name:   name,
		encode: func() []string { return valueIf(*field != "", *field) },
		decode: func(values url.Values) error {
			*field = values.Get(name)
			return nil
		},
	}
}

// lookupParameter is a text that is sent even if it is empty, because the server would otherwise list all records.
func lookupParameter(name string, field *string) parameter {
	p := textParameter(name, field)
	p.encode = func() []string { return []string{*field} }
	return p
}

func boolParameter(name string, field *bool) parameter {
	return parameter{
		name:   name,
		encode: func() []string { return valueIf(*field, "true") },
		decode: func(values url.Values) error {
			text := values.Get(name)
			if text != "true" && text != "false" {
				return driver.Errorf(driver.ErrInvalid, "the parameter %s must be true or false", name)
			}
			*field = text == "true"
			return nil
		},
	}
}

func durationParameter(name string, field *time.Duration) parameter {
	return parameter{
		name:   name,
		encode: func() []string { return valueIf(*field != 0, FormatDuration(*field)) },
		decode: func(values url.Values) (err error) {
			*field, err = ParseDuration(name, values.Get(name))
			return err
		},
	}
}

// maxPageSize is the largest limit that a list of the HTTP API accepts.
const maxPageSize = 100

// limitParameter is the page size. An empty value selects the default.
func limitParameter(field *int) parameter {
	return parameter{
		name:   "limit",
		encode: func() []string { return valueIf(*field != 0, strconv.Itoa(*field)) },
		decode: func(values url.Values) error {
			text := values.Get("limit")
			if text == "" {
				return nil
			}
			limit, err := strconv.Atoi(text)
			if err != nil || limit < 1 || limit > maxPageSize {
				return driver.Errorf(driver.ErrInvalid, "the limit is %q; it must be 1 to %d", text, maxPageSize)
			}
			*field = limit
			return nil
		},
	}
}

// periodParameters returns since and until. Either one decodes both, because since must be the earlier time.
func periodParameters(since, until *time.Time) Query {
	decode := func(values url.Values) (err error) {
		*since, *until, err = ParsePeriod(values.Get("since"), values.Get("until"))
		return err
	}
	return Query{
		{
			name: "since", decode: decode,
			encode: func() []string { return valueIf(!since.IsZero(), FormatTime(*since)) },
		},
		{
			name: "until", decode: decode,
			encode: func() []string { return valueIf(!until.IsZero(), FormatTime(*until)) },
		},
	}
}

// requestStatusParameter encodes both Status and Waiting, which is short for the status "waiting". If the two
// contradict each other, it sends both statuses, and the server rejects the query.
func requestStatusParameter(f *approvals.Filter) parameter {
	return parameter{
		name: "status",
		encode: func() []string {
			addWaiting := f.Waiting && f.Status != rules.RequestWaiting
			return append(valueIf(f.Status != "", f.Status), valueIf(addWaiting, rules.RequestWaiting)...)
		},
		decode: func(values url.Values) error {
			f.Status = values.Get("status")
			if f.Status == "" {
				return driver.Errorf(driver.ErrInvalid,
					"the status is empty; use one such as %s, or leave it out", rules.RequestWaiting)
			}
			return nil
		},
	}
}
