package providerfile

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// standIn plays the provider for one operation of a trial.
type standIn struct {
	Provider // a copy, whose host is the stand-in
	situation

	mu      sync.Mutex
	id      string             // of the operation
	expire  context.CancelFunc // ends the running call, so that a trial needn't wait for call_timeout
	calls   int
	lookups int
	actions int
	lines   []string
}

// reply is how the stand-in responds, and what the report says about it.
type reply struct {
	status uint // 0 is no response
	body   any
	note   string // without one, the report has no line
}

// Two of a file's requests can differ in any way, or in none. So the stand-in's copy of the file marks them.
const (
	roleHeader     = "Pawl-Stand-In"
	standInToken   = "/pawl-stand-in/token"
	standInsID     = "PROVIDER-ID"
	standInsResult = "RESULT"
)

// moveTo makes the copy of the file send everything to the stand-in, without secrets.
func (s *standIn) moveTo(host string) {
	s.file.Host = host
	s.secret = noSecret
	s.tokens = newTokenCache()
	if s.hasOAuth() {
		s.file.OAuth.TokenURL = standInToken
	}
	for role, e := range map[string]*config.Endpoint{
		"call":   &s.file.Request.Endpoint,
		"check":  &s.file.Check.Endpoint,
		"lookup": &s.file.Lookup.Endpoint,
		"by ID":  &s.file.LookupByID,
	} {
		headers := map[string]string{roleHeader: role}
		maps.Copy(headers, e.Headers)
		e.Headers = headers
	}
}

func (s *standIn) performOnce(ctx context.Context, c core.Call) (rules.Outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	s.id, s.expire = c.Operation.ID.String(), cancel
	s.mu.Unlock()
	return s.perform(ctx, c)
}

// ServeHTTP implements http.Handler.
func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	role := r.Header.Get(roleHeader)
	got := s.replyTo(role)
	if got.status == 0 {
		s.lines = append(s.lines, fmt.Sprintf("%-8s %s", role, got.note))
		panic(http.ErrAbortHandler)
	}
	if got.note != "" {
		s.lines = append(s.lines, fmt.Sprintf("%-8s %d, %s", role, got.status, got.note))
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Retry-After", "1") // so that a trial needn't wait for try_later.pause
	w.WriteHeader(int(got.status))
	_, _ = w.Write(encode(got.body))
}

func (s *standIn) replyTo(role string) reply {
	switch role {
	case "call":
		return s.replyToCall()
	case "check":
		return s.replyToCheck()
	case "lookup":
		return s.replyToLookup()
	case "by ID":
		return s.found(s.file.LookupByID.RecordAt)
	}
	return reply{status: http.StatusOK, body: map[string]string{"access_token": "TOKEN"}}
}

func (s *standIn) replyToCall() reply {
	s.calls++
	first := s.calls == 1
	if s.status != 0 && (first || s.persists) {
		got := reply{status: s.status, note: s.note}
		if s.file.CodeAt != nil {
			got.body = put(nil, s.file.CodeAt[0], s.code)
		}
		return got
	}
	if first && s.hangs {
		s.expire()
		return reply{note: "no response within call_timeout"}
	}
	request := s.file.Request
	got := reply{status: s.acceptingStatus(), note: "performed"}
	if s.actions > 0 && s.promises() {
		got.note = "the key is known, so not performed again"
	} else {
		s.actions++
	}
	if first && s.drops {
		return reply{note: "performed, but the connection breaks"}
	}
	if s.pends && request.Pending != nil {
		got.status = request.Pending[0]
	}
	if s.pends || slices.Contains(request.Pending, got.status) {
		got.note += ", and pending"
	}
	got.body = put(nil, request.RecordAt, s.record(s.pends))
	return got
}

func (s *standIn) replyToCheck() reply {
	record := map[string]any{}
	s.putDetails(record, s.file.Check.Details, s.failsCheck)
	got := reply{status: http.StatusOK, body: put(nil, s.file.Check.RecordAt, record)}
	if s.failsCheck {
		got.note = "other details"
	}
	return got
}

func (s *standIn) replyToLookup() reply {
	switch lookup := s.file.Lookup; {
	case s.lookupFails:
		s.lookupFails = false
		return reply{status: http.StatusServiceUnavailable, note: "unavailable"}
	case s.actions > 0:
		return s.found(lookup.RecordAt)
	case lookup.Absent != nil:
		return reply{status: lookup.Absent[0], note: "not found"}
	default:
		return reply{status: http.StatusOK, body: put(nil, lookup.RecordAt, []any{}), note: "not in the list"}
	}
}

// found replies to a lookup with the action's record. A pending action stays so for one lookup.
func (s *standIn) found(recordAt string) reply {
	s.lookups++
	pending := s.pends && s.lookups == 1 && s.file.Record.Pending != nil
	got := reply{status: http.StatusOK, body: put(nil, recordAt, s.record(pending)), note: "found"}
	if pending {
		got.note = "still pending"
	}
	return got
}

// record returns a record with a value at each place that the file names.
func (s *standIn) record(pending bool) any {
	places, record := s.file.Record, map[string]any{}
	put(record, places.Result, standInsResult)
	put(record, places.ID, standInsID)
	s.putDetails(record, places.Details, s.otherDetails)
	put(record, places.OperationID, s.id)
	if pending && places.Pending != nil {
		put(record, places.Status, places.Pending[0])
	} else if places.Status != "" {
		put(record, places.Status, places.Succeeded[0])
	}
	return record
}

// putDetails sets the example's details at their places, or other values.
func (s *standIn) putDetails(record map[string]any, places map[string]string, other bool) {
	details := map[string]json.RawMessage{}
	_ = s.details.read(s.example, "", details) // the shape is the example's
	for _, name := range sorted(places) {
		var value any = details[name]
		if other {
			value = "not " + string(details[name])
		}
		put(record, places[name], value)
	}
}

// put sets a place in an object, which it creates if necessary. Without a place, it only returns the value.
func put(into any, at string, value any) any {
	if at == "" {
		return value
	}
	object, ok := into.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	name, rest, _ := strings.Cut(at, ".")
	object[name] = put(object[name], rest, value)
	return object
}
