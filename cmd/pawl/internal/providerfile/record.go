package providerfile

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/fieldpath"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file reads a provider's record in one way for calls, checks, lookups, and webhooks [G8]. rules.IntentsMatch then
// compares the resulting intent with the approved one.

// identify returns the ID, the result, and the latest possible creation time of a record.
func (p *Provider) identify(record json.RawMessage) rules.Record {
	result := textAt(record, p.file.Record.Result)
	identity := rules.Record{ID: cmp.Or(p.providerIDOf(record), result), Result: result}
	if created, ok := parseTime(textAt(record, p.file.Record.CreatedAt)); ok {
		// Add a second, because most providers truncate their timestamps.
		identity.LatestCreation = created.Add(cmp.Or(p.file.Provider.ClockDifference, time.Minute) + time.Second)
	}
	return identity
}

// parseTime parses a Unix time in seconds or milliseconds, or an RFC 3339 or RFC 2822 time with a UTC offset. It
// rejects placeholders such as 0, and times without a zone, which could make a current record look old.
func parseTime(text string) (_ time.Time, ok bool) {
	const earliest, latest = 1e9, 1e10 // Unix seconds in the years 2001 and 2286
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		if n >= latest {
			n /= 1000
		}
		return time.Unix(int64(n), 0), earliest <= n && n < latest
	}
	for _, layout := range []string{time.RFC3339, time.RFC1123Z} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, t.Unix() >= earliest
		}
	}
	return time.Time{}, false
}

// intentOf builds an intent of the approved kind from the details in the provider's record.
func (p *Provider) intentOf(r recordReader, approved driver.Intent) (driver.Intent, error) {
	details, err := r.readDetails(p.details, objectOf(json.RawMessage(approved.Details)))
	if err != nil {
		return driver.Intent{}, err
	}
	intent, err := rules.NewIntent(approved.Kind, encode(details))
	if err != nil {
		return driver.Intent{}, providerErrorf("the details in the provider's record are too large, or aren't exact")
	}
	return intent, nil
}

// intentFunc returns the rules.Record.Intent for r. Details that can't be read match no approved intent.
func (p *Provider) intentFunc(r recordReader) func(driver.Intent) driver.Intent {
	return func(approved driver.Intent) driver.Intent {
		intent, _ := p.intentOf(r, approved)
		return intent
	}
}

// A recordReader extracts an action's details from a provider's record.
type recordReader struct {
	record json.RawMessage
	paths  map[string]string // field paths in record, by detail name
	// If assumeApproved is set, the record is known to concern the approved action, so a detail without a field path
	// takes its approved value. Otherwise, it becomes null, which neither confirms nor contradicts the approval.
	assumeApproved bool
	// If allowMissing is set, a field that the record lacks becomes null instead of causing an error.
	allowMissing bool
	// If sharedFieldsOnly is set, a detail that is an object is compared only by the fields that both sides have.
	sharedFieldsOnly bool
	// If keepNumbers is set, a number never matches an approved amount in another notation, such as "250.00". A webhook
	// can have a different format from the API that the file describes, so its 250 could be cents.
	keepNumbers bool
}

// readDetails returns the provider's value for each of the approved details.
func (r recordReader) readDetails(s schema, approved map[string]json.RawMessage) (map[string]json.RawMessage, error) {
	observed := map[string]json.RawMessage{}
	for _, key := range sortedKeys(approved) {
		f := s[key]
		path, hasPath := r.paths[f.name]
		switch {
		case hasPath:
			found := fieldpath.Find(r.record, path)
			if found == nil && !r.allowMissing {
				return nil, providerErrorf("the provider's record has no detail at %q", path)
			}
			if r.sharedFieldsOnly {
				found = selectApprovedFields(approved[key], found)
			}
			observed[key] = r.normalizeMoney(f.name, approved[key], found)
		case f.children != nil:
			parts, err := r.readDetails(f.children, objectOf(approved[key]))
			if err != nil {
				return nil, err
			}
			observed[key] = encode(parts)
		case r.assumeApproved:
			observed[key] = approved[key]
		default:
			observed[key] = nil
		}
	}
	return observed, nil
}

// selectApprovedFields gives an object the same fields as the approved one, at any depth. Missing fields become null.
func selectApprovedFields(approved, found json.RawMessage) json.RawMessage {
	fields, observed := objectOf(approved), objectOf(found)
	if fields == nil || observed == nil {
		return found
	}
	for key, approvedValue := range fields {
		fields[key] = selectApprovedFields(approvedValue, observed[key])
	}
	return encode(fields)
}

// normalizeMoney returns approved if found is the same money in another notation, and otherwise found. A provider file
// converts no amount, so in a response from its API, even the number 250 is the approved "250.00".
func (r recordReader) normalizeMoney(name string, approved, found json.RawMessage) json.RawMessage {
	text := fieldpath.Text(found)
	if !r.keepNumbers && text != "" && rules.SameMoney(name, fieldpath.Text(approved), text) {
		return approved
	}
	return found
}
