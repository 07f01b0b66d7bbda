package providerfile

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// findByOperation looks for the records that have the operation's ID. It returns their outcome, and the intent as the provider
// has it.
func (p *Provider) findByOperation(ctx context.Context, o driver.Operation) (driver.Intent, rules.Outcome, error) {
	r, err := p.ask(ctx, p.newFiller(o, p.secret), p.file.Lookup.Endpoint)
	if err != nil {
		return driver.Intent{}, rules.Outcome{}, err
	}
	records, err := p.recordsOf(r, o.ID.String())
	if err != nil {
		return driver.Intent{}, rules.Outcome{}, err
	}
	if len(records) == 0 {
		return driver.Intent{}, rules.Outcome{Type: rules.OutcomeAbsent}, nil
	}
	return p.readRecords(records, r, o.Intent, false)
}

// findByID reads the record whose ID the provider has named. The provider has that action, so it is never absent.
func (p *Provider) findByID(ctx context.Context, o driver.Operation) (driver.Intent, rules.Outcome, error) {
	id := rules.ProviderID(o.Reason)
	f := p.newFiller(o, p.secret)
	f.values[providerID] = encode(id)
	r, err := p.ask(ctx, f, p.file.LookupByID)
	switch {
	case err != nil:
		return driver.Intent{}, rules.Outcome{}, err
	case r.status != http.StatusOK && slices.Contains(p.file.Request.Pending, r.status):
		return driver.Intent{}, p.pendingOutcome(nil, r), nil
	case r.status != http.StatusOK:
		return driver.Intent{}, rules.Outcome{}, p.troubleWith(r, "responded")
	}
	found, err := r.record(p.file.LookupByID.RecordAt)
	if err != nil {
		return driver.Intent{}, rules.Outcome{}, err
	}
	var records []json.RawMessage
	if json.Unmarshal(found, &records) != nil {
		records = []json.RawMessage{found}
	}
	i := slices.IndexFunc(records, func(record json.RawMessage) bool { return p.idOf(record) == id })
	if i < 0 || p.isOfAnother(records[i], o) {
		return driver.Intent{}, rules.Outcome{}, unclear("the response has no record of this operation with the provider's ID at %q", p.file.Record.ID)
	}
	return p.readRecords(records[i:i+1], r, o.Intent, true)
}

// recordsOf returns the records in the response to a lookup that belong to an operation.
func (p *Provider) recordsOf(r response, id string) (records []json.RawMessage, err error) {
	if slices.Contains(p.file.Lookup.Absent, r.status) {
		return nil, nil
	}
	if r.status != http.StatusOK {
		return nil, p.troubleWith(r, "responded")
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

// readRecords returns the outcome that the records of one operation show together, and their intent. For certain, see reported.
func (p *Provider) readRecords(records []json.RawMessage, r response, approved driver.Intent, certain bool) (driver.Intent, rules.Outcome, error) {
	var out rules.Outcome
	var decisive, pending json.RawMessage
	var unread error
	for _, record := range records {
		next, err := p.finalOutcome(record)
		switch {
		case p.isPending(record):
			pending = record
		case err != nil:
			unread = err
		case out.Type != rules.OutcomeSucceeded:
			out, decisive = next, record
		case next.Type == rules.OutcomeSucceeded:
			return driver.Intent{}, out, nil // two actions aren't the approved intent, so a person decides
		}
	}
	if unread != nil {
		return driver.Intent{}, rules.Outcome{}, unread
	}
	if pending != nil {
		out = p.pendingOutcome(pending, r)
		if len(records) > 1 { // a lookup by this ID would miss the others
			out.ProviderID = ""
		}
		return driver.Intent{}, out, nil
	}
	theirs, err := p.intentOf(reported{record: decisive, places: p.file.Record.Details, certain: certain}, approved)
	return theirs, out, err
}

// isPending reports whether a lookup has found a record that isn't final. That is an answer, unlike a record without a status. If
// the file lists no pending statuses, each status that isn't final counts.
func (p *Provider) isPending(record json.RawMessage) bool {
	places := p.file.Record
	status := textAt(record, places.Status)
	if places.Pending != nil {
		return slices.Contains(places.Pending, status)
	}
	return status != "" && !slices.Contains(places.Failed, status) && !slices.Contains(places.Succeeded, status)
}

// intentOf returns the intent as a record has it.
func (p *Provider) intentOf(r reported, approved driver.Intent) (driver.Intent, error) {
	details, err := r.details(p.details, objectOf(json.RawMessage(approved.Details)))
	if err != nil {
		return driver.Intent{}, err
	}
	intent, err := rules.NewIntent(approved.Kind, encode(details))
	if err != nil {
		return driver.Intent{}, unclear("the details in the provider's record are too large, or aren't exact")
	}
	return intent, nil
}
