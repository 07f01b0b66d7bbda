package providerfile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/place"
	"github.com/pawl-go/pawl/internal/rules"
)

// response is a provider's response.
type response struct {
	status     uint
	body       []byte // nil if it was cut off or too large
	retryAfter time.Duration
	tokenEnded bool // the provider rejects an old access token, and may accept a new one
}

// asJSON returns a body as JSON in UTF-8, if it can. Servers put a byte order mark before JSON, write it in Latin-1, give it
// any content type, or respond with a form.
func asJSON(body []byte, contentType string) []byte {
	body = place.Unmarked(body)
	media, parameters, _ := mime.ParseMediaType(contentType) // without a valid one, the body is all there is
	if strings.EqualFold(parameters["charset"], "iso-8859-1") && !utf8.Valid(body) {
		var text []byte
		for _, b := range body {
			text = utf8.AppendRune(text, rune(b))
		}
		body = text
	}
	if media != "application/x-www-form-urlencoded" || json.Valid(body) {
		return body
	}
	form, err := url.ParseQuery(strings.TrimSpace(string(body)))
	if err != nil {
		return body
	}
	object := map[string]string{}
	for name := range form {
		object[name] = form.Get(name)
	}
	return encode(object)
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

var shortWord = regexp.MustCompile(`^[\w.-]{1,64}$`)

// asCode returns "" for all but a short word. Free text can quote details or secrets, or give orders to an AI agent [S2].
func asCode(text string) string {
	if !shortWord.MatchString(text) {
		return ""
	}
	return text
}

// codeOf returns the provider's code in a response, or "".
func (p *Provider) codeOf(r response) string {
	for _, at := range p.file.CodeAt {
		if code := asCode(textAt(r.body, at)); code != "" {
			return code
		}
	}
	return ""
}

// troubleWith describes a response that isn't a success. did says what the provider did, such as "refused".
func (p *Provider) troubleWith(r response, did string) trouble {
	t := trouble{
		text:        fmt.Sprintf("the provider %s with the HTTP status %d", did, r.status),
		code:        p.codeOf(r),
		retryAfter:  r.retryAfter,
		credentials: r.status == http.StatusUnauthorized && !r.tokenEnded,
	}
	if p.turnsAway(r) && !r.tokenEnded {
		t.retryAfter = cmp.Or(r.retryAfter, p.file.TryLater.Pause)
	}
	return t
}

// turnsAway reports whether the file says that a response means "nothing happened, try later".
func (p *Provider) turnsAway(r response) bool {
	later := p.file.TryLater
	if slices.Contains(later.Statuses, r.status) {
		return true
	}
	return (p.isAccepting(r.status) || canTurnAway(r.status)) && slices.Contains(later.Codes, p.codeOf(r))
}

// refuses reports whether the file says that a response means "nothing happened, and nothing will".
func (p *Provider) refuses(r response) bool {
	request := p.file.Request
	if slices.Contains(request.Refused, r.status) {
		return true
	}
	return (p.isAccepting(r.status) || canRefuse(r.status)) && slices.Contains(request.RefusedCodes, p.codeOf(r))
}

// isAccepting reports whether a response with this status should have a record.
func (p *Provider) isAccepting(status uint) bool {
	return slices.Contains(p.file.Request.Succeeded, status) || slices.Contains(p.file.Request.Pending, status)
}

// canTurnAway reports whether a status can prove that a call did nothing. 408 and the statuses from 500 on can come from a proxy
// that has passed the call on. 409 can be about a copy of the call that is still running.
func canTurnAway(status uint) bool {
	return status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusConflict
}

// canRefuse reports whether a status can also prove that another call would do nothing.
func canRefuse(status uint) bool {
	return canTurnAway(status) && status != http.StatusTooEarly && status != http.StatusTooManyRequests
}

// readCall returns the outcome of a call. Whatever the file doesn't name is unknown.
func (p *Provider) readCall(r response) rules.Outcome {
	if p.isAccepting(r.status) {
		out, err := p.readAccepted(r)
		named := p.turnsAway(r) || p.refuses(r)
		switch {
		case err == nil && (!named || out.Type == rules.OutcomeFailed):
			return out
		case !named:
			t := troubleOf(err)
			t.code = p.codeOf(r)
			unknown := outcomeAfter(rules.OutcomeUnknown, t)
			if t.code != "" && !p.hasAction(r) {
				unknown.Reason += "; if this code means that nothing happened, list it in request.refused_codes"
			}
			return unknown
		case p.hasAction(r): // such as a partial success
			const text = "the response has the code of a call that did nothing, but also the record of an action"
			return outcomeAfter(rules.OutcomeUnknown, trouble{text: text, code: p.codeOf(r)})
		}
	}
	switch {
	case p.turnsAway(r): // [G6]
		return outcomeAfter(rules.OutcomeNotSent, p.troubleWith(r, "turned the call away"))
	case p.refuses(r):
		return outcomeAfter(rules.OutcomeFailed, p.troubleWith(r, "refused"))
	}
	return outcomeAfter(rules.OutcomeUnknown, p.troubleWith(r, "responded"))
}

// hasAction reports whether the response to a call shows any sign of an action.
func (p *Provider) hasAction(r response) bool {
	record, err := r.record(p.file.Request.RecordAt)
	if err != nil {
		return false
	}
	places := p.file.Record
	underWay := slices.Contains(slices.Concat(places.Succeeded, places.Pending), textAt(record, places.Status))
	return underWay || textAt(record, places.Result) != "" || textAt(record, places.ID) != ""
}

// readAccepted returns what the record in the response to a call says.
func (p *Provider) readAccepted(r response) (rules.Outcome, error) {
	places := p.file.Record
	later := slices.Contains(p.file.Request.Pending, r.status)
	if !later && places.Result == "" && places.Status == "" {
		return rules.Outcome{Type: rules.OutcomeSucceeded}, nil
	}
	record, err := r.record(p.file.Request.RecordAt)
	if err != nil {
		return rules.Outcome{}, err
	}
	if !later && !slices.Contains(places.Pending, textAt(record, places.Status)) {
		return p.finalOutcome(record)
	}
	out := p.pendingOutcome(record, r)
	if out.ProviderID == "" {
		return rules.Outcome{}, unclear("the action is pending, but the provider's record has no usable ID at %q", places.ID)
	}
	return out, nil
}

// finalOutcome returns the success or the failure that a record shows.
func (p *Provider) finalOutcome(record json.RawMessage) (rules.Outcome, error) {
	places := p.file.Record
	switch status := textAt(record, places.Status); {
	case places.Status == "":
	case slices.Contains(places.Failed, status):
		reason := withCode("the provider's record has the status "+status, asCode(textAt(record, places.Code)))
		return rules.Outcome{Type: rules.OutcomeFailed, Reason: reason, ProviderID: p.idOf(record)}, nil
	case !slices.Contains(places.Succeeded, status):
		return rules.Outcome{}, unclear("the provider's record has no final status at %q", places.Status)
	}
	result := textAt(record, places.Result)
	if result == "" && places.Result != "" { // such as an error with the status 200
		return rules.Outcome{}, unclear("the provider's record has no result at %q", places.Result)
	}
	return rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(result)}, nil
}

// pendingOutcome returns the outcome of an action that the provider has, and hasn't finished.
func (p *Provider) pendingOutcome(record json.RawMessage, r response) rules.Outcome {
	places := p.file.Record
	note := "the action is pending"
	if status := textAt(record, places.Status); slices.Contains(places.Pending, status) { // so it is the file's word
		note += ", with the status " + status
	}
	return rules.Outcome{
		Reason:     rules.Pending(withCode(note, asCode(textAt(record, places.Code)))),
		ProviderID: p.idOf(record),
		RetryAfter: r.retryAfter,
	}
}

// idOf returns the provider's ID in a record, or "" if it has none that an operation can keep.
func (p *Provider) idOf(record json.RawMessage) string {
	id := textAt(record, p.file.Record.ID)
	if !rules.IsProviderID(id) {
		return ""
	}
	return id
}

var lastUUID = regexp.MustCompile(`[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$`)

// ownerOf returns the ID of a record's operation, or "". Only the end of the text counts, because a detail before it could have the
// ID of another operation. Some databases return a UUID in capitals, and some servers add a line end.
func (p *Provider) ownerOf(record json.RawMessage) string {
	text := strings.TrimSpace(textAt(record, p.file.Record.OperationID))
	return lastUUID.FindString(strings.ToLower(text))
}

// isOfAnother reports whether a record names another operation than o.
func (p *Provider) isOfAnother(record json.RawMessage, o driver.Operation) bool {
	owner := p.ownerOf(record)
	return owner != "" && owner != o.ID.String()
}

// textAt returns the text at a place. The file's places that aren't set are empty, and have none.
func textAt(record json.RawMessage, at string) string {
	if at == "" {
		return ""
	}
	return place.Text(place.Find(record, at))
}

// ReadSample reads a body that the real provider returned for a successful or pending call, and says what Pawl finds in it. If
// the body lacks one of the file's places, or shows anything else, the error is ErrMisconfigured.
func (p *Provider) ReadSample(body []byte) (string, error) {
	misfit := func(why string) (string, error) {
		return "", driver.Errorf(driver.ErrMisconfigured, "the saved response doesn't fit the provider file: %s", why)
	}
	r := response{status: p.acceptingStatus(), body: body}
	out := p.readCall(r)
	if out.Problem != nil || out.Type == rules.OutcomeFailed {
		return misfit(out.Reason)
	}
	record, _ := r.record(p.file.Request.RecordAt) // without a record, each place is missing
	if at := p.file.Record.OperationID; at != "" && place.Find(record, at) == nil {
		return misfit(fmt.Sprintf("the provider's record has no operation ID at %q", at))
	}
	if at := p.file.Record.ID; at != "" && p.idOf(record) == "" {
		return misfit(fmt.Sprintf("the provider's record has no usable ID at %q", at))
	}
	theirs, err := p.intentOf(reported{record: record, places: p.file.Record.Details}, p.exampleIntent())
	if err != nil {
		return misfit(err.Error())
	}
	if out.Type == rules.OutcomeUnknown {
		return fmt.Sprintf("pending, with the ID %q and the details %s", out.ProviderID, theirs.Details), nil
	}
	return fmt.Sprintf("succeeded, with the result %q and the details %s", out.Result, theirs.Details), nil
}

// acceptingStatus returns the first status of a response with a record.
func (p *Provider) acceptingStatus() uint {
	return slices.Concat(p.file.Request.Succeeded, p.file.Request.Pending)[0]
}
