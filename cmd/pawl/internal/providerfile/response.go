package providerfile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/place"
	"github.com/pawl-go/pawl/internal/rules"
)

// response is a provider's response. Its body is nil if it was cut off or too large.
type response struct {
	status uint
	body   []byte
}

// record returns the object or the list at a place, which can be empty.
func (r response) record(at string) (record json.RawMessage, err error) {
	if json.Unmarshal(r.body, &record) != nil {
		return nil, unclear("the response isn't complete JSON of at most 8 MiB")
	}
	if at != "" {
		record = place.Find(record, at)
	}
	if string(record) == "null" {
		return nil, unclear("the response has null in place of a record or a list, which doesn't prove that nothing happened")
	}
	if record == nil || record[0] != '{' && record[0] != '[' {
		return nil, unclear("the response has no record; check record_at")
	}
	return record, nil
}

// readCall returns the outcome of a call. Whatever the file doesn't name is unknown.
func (p *Provider) readCall(r response) (rules.Outcome, error) {
	switch request := p.file.Request; {
	case slices.Contains(request.Refused, r.status):
		return rules.Outcome{Type: rules.OutcomeFailed, Reason: fmt.Sprintf("the provider refused with the HTTP status %d", r.status)}, nil
	case !slices.Contains(request.Succeeded, r.status):
		return rules.Outcome{}, unclear("the provider responded with the HTTP status %d", r.status)
	case p.file.Record.Result == "" && p.file.Record.Status == "":
		return rules.Outcome{Type: rules.OutcomeSucceeded}, nil
	}
	record, err := r.record(p.file.Request.RecordAt)
	if err != nil {
		return rules.Outcome{}, err
	}
	return p.outcomeOf(record)
}

var lastUUID = regexp.MustCompile(`[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$`)

// ownerOf returns the ID of a record's operation, or "". Only the end of the text counts, because a detail before it could have the
// ID of another operation. Some databases return a UUID in capitals.
func (p *Provider) ownerOf(record json.RawMessage) string {
	return lastUUID.FindString(strings.ToLower(textAt(record, p.file.Record.OperationID)))
}

func (p *Provider) outcomeOf(record json.RawMessage) (rules.Outcome, error) {
	places := p.file.Record
	switch status := textAt(record, places.Status); {
	case places.Status == "":
	case slices.Contains(places.Failed, status):
		return rules.Outcome{Type: rules.OutcomeFailed, Reason: "the provider's record has the status " + status}, nil
	case !slices.Contains(places.Succeeded, status):
		return rules.Outcome{}, unclear("the provider's record has no final status at %q", places.Status)
	}
	result := textAt(record, places.Result)
	if result == "" && places.Result != "" { // such as an error with the status 200
		return rules.Outcome{}, unclear("the provider's record has no result at %q", places.Result)
	}
	return rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(result)}, nil
}

// isPending reports whether a record has a status that isn't final. That is an answer, unlike a record without a status.
func (p *Provider) isPending(record json.RawMessage) bool {
	places := p.file.Record
	status := textAt(record, places.Status)
	return places.Status != "" && status != "" && !slices.Contains(places.Failed, status) && !slices.Contains(places.Succeeded, status)
}

// readLookup returns the outcome of an operation, and its intent as the provider has it.
func (p *Provider) readLookup(r response, o driver.Operation) (theirs driver.Intent, out rules.Outcome, err error) {
	records, err := p.recordsOf(r, o.ID.String())
	if err != nil {
		return theirs, out, err
	}
	if len(records) == 0 {
		return theirs, rules.Outcome{Type: rules.OutcomeAbsent}, nil
	}
	var decisive json.RawMessage
	pending := false
	for _, record := range records {
		next, open := p.outcomeOf(record)
		switch {
		case p.isPending(record):
			pending = true
		case open != nil:
			err = open
		case out.Type != rules.OutcomeSucceeded:
			out, decisive = next, record
		case next.Type == rules.OutcomeSucceeded:
			return driver.Intent{}, out, nil // two actions aren't the approved intent, so a person decides
		}
	}
	if err == nil && pending {
		return driver.Intent{}, rules.Outcome{}, nil
	}
	if err == nil {
		theirs, err = p.intentOf(decisive, o.Intent.Kind)
	}
	return theirs, out, err
}

// recordsOf returns the records in the response to a lookup that belong to an operation.
func (p *Provider) recordsOf(r response, id string) (records []json.RawMessage, err error) {
	if slices.Contains(p.file.Lookup.Absent, r.status) {
		return nil, nil
	}
	if r.status != http.StatusOK {
		return nil, unclear("the provider responded with the HTTP status %d", r.status)
	}
	found, err := r.record(p.file.Lookup.RecordAt)
	at := p.file.Record.OperationID
	other := func(record json.RawMessage) bool { return at != "" && p.ownerOf(record) != id }
	switch {
	case err != nil:
		return nil, err
	case json.Unmarshal(found, &records) == nil:
		records = slices.DeleteFunc(records, other)
		if len(records) == 0 && strings.Contains(strings.ToLower(string(found)), id) { // an operator would believe "no such call"
			return nil, unclear("the provider's list has the operation's ID, but not at the end of %q; check record.operation_id", at)
		}
		return records, nil
	case other(found):
		return nil, unclear("the provider's record doesn't have the operation's ID at %q; check record_at", at)
	}
	return []json.RawMessage{found}, nil
}

// intentOf returns a record's intent. A detail without a place is null, which neither confirms nor contradicts it.
func (p *Provider) intentOf(record json.RawMessage, kind string) (driver.Intent, error) {
	details := map[string]json.RawMessage{}
	for name := range p.example {
		details[name] = nil
	}
	for _, name := range sorted(p.file.Record.Details) {
		at := p.file.Record.Details[name]
		if details[name] = place.Find(record, at); details[name] == nil {
			return driver.Intent{}, unclear("the provider's record has no detail at %q", at)
		}
	}
	intent, err := rules.NewIntent(kind, encode(details))
	if err != nil {
		return intent, unclear("the details in the provider's record are too large, or aren't exact")
	}
	return intent, nil
}

func textAt(record json.RawMessage, at string) string { return place.Text(place.Find(record, at)) }

// ReadSample reads a body that the real provider returned for a successful call, and says what Pawl finds in it. If the body
// lacks one of the file's places, or shows no success, the error is ErrMisconfigured.
func (p *Provider) ReadSample(body []byte) (string, error) {
	r := response{p.file.Request.Succeeded[0], body}
	out, err := p.readCall(r)
	record, _ := r.record(p.file.Request.RecordAt) // without a record, each place is missing
	theirs, noDetail := p.intentOf(record, trialKind)
	switch at := p.file.Record.OperationID; {
	case out.Type == rules.OutcomeFailed:
		err = unclear("%s", out.Reason)
	case at != "" && place.Find(record, at) == nil:
		err = cmp.Or(err, unclear("the provider's record has no operation ID at %q", at))
	}
	if err = cmp.Or(err, noDetail); err != nil {
		return "", driver.Errorf(driver.ErrMisconfigured, "the saved response doesn't fit the provider file: %v", err)
	}
	return fmt.Sprintf("succeeded, with the result %q and the details %s", out.Result, theirs.Details), nil
}
