package providerfile

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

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
	actions int
	lines   []string
}

func (s *standIn) call(ctx context.Context, c core.Call) (rules.Outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	s.id, s.expire = c.Operation.ID.String(), cancel
	s.mu.Unlock()
	return s.perform(ctx, c)
}

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	name, respond := "call", s.respondToCall
	if r.Method == http.MethodGet {
		name, respond = "lookup", s.respondToLookup
	}
	status, body, note := respond()
	if status == 0 {
		s.lines = append(s.lines, fmt.Sprintf("%-8s %s", name, note))
		panic(http.ErrAbortHandler)
	}
	s.lines = append(s.lines, fmt.Sprintf("%-8s %d, %s", name, status, note))
	w.WriteHeader(int(status))
	_, _ = w.Write(encode(body))
}

// respondToCall returns the status 0 for no response.
func (s *standIn) respondToCall() (status uint, body any, note string) {
	first := s.lines == nil
	switch {
	case first && s.status != 0:
		return s.status, nil, "refused"
	case first && s.hangs:
		s.expire()
		return 0, nil, "no response within call_timeout"
	case s.actions > 0 && s.promises():
		note = "the key is known, so not performed again"
	default:
		s.actions++
		note = "performed"
	}
	if first && s.drops {
		return 0, nil, "performed, but the connection breaks"
	}
	return s.file.Request.Succeeded[0], put(nil, s.file.Request.RecordAt, s.record()), note
}

func (s *standIn) respondToLookup() (status uint, body any, note string) {
	switch lookup := s.file.Lookup; {
	case s.lookupFails:
		s.lookupFails = false
		return http.StatusServiceUnavailable, nil, "unavailable"
	case s.actions > 0:
		return http.StatusOK, put(nil, lookup.RecordAt, s.record()), "found"
	case lookup.Absent != nil:
		return lookup.Absent[0], nil, "not found"
	default:
		return http.StatusOK, put(nil, lookup.RecordAt, []any{}), "not in the list"
	}
}

// record returns a record with a value at each place that the file names.
func (s *standIn) record() any {
	places, record := s.file.Record, map[string]any{}
	put(record, places.Result, "RESULT")
	for _, name := range sorted(places.Details) {
		at := places.Details[name]
		if put(record, at, s.example[name]); s.otherDetails {
			put(record, at, "not "+string(s.example[name]))
		}
	}
	put(record, places.OperationID, s.id)
	if places.Status != "" {
		put(record, places.Status, places.Succeeded[0])
	}
	return record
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
