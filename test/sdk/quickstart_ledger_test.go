package sdk

import (
	"cmp"
	"encoding/json"
	"net/http"
	"sync"
)

// A ledgerFault is what the quickstarts' provider does with the first call. It pays every later one.
type ledgerFault struct {
	name string

	rejectWith   int    // an HTTP status; the call then leaves no record
	status       string // the record's final status; the default is "succeeded"
	firstStatus  string // if set, its status in the response and in the first lookup
	lookupErrors []int  // the HTTP statuses of the first lookups

	respond http.HandlerFunc // if set, it replaces the response after the record is saved
	reuse   bool             // the call must arrive on a connection that is already open
	kill    bool             // the program is killed during the call, and then run again

	// If closesPort is set, the port closes until the program has reported the call. With respond, that happens after
	// the record is saved. Without it, the first call is refused.
	closesPort bool
}

func ledgerFaults() []ledgerFault {
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	serverError := respondWith(http.StatusInternalServerError)
	return []ledgerFault{ // the slowest come first
		{name: "kill after paying", respond: hang, kill: true},
		{name: "timeout after paying", respond: hang},
		{name: "lookup errors", respond: serverError, lookupErrors: []int{http.StatusPaymentRequired, http.StatusTooManyRequests}},
		{name: "pending then succeeded", firstStatus: "pending"},
		{name: "pending then failed", firstStatus: "pending", status: "failed"},
		{name: "unexpected status then failed", firstStatus: "in_review", status: "failed"},
		{name: "500 after paying", respond: serverError},
		{name: "redirect after paying", respond: respondWith(http.StatusTemporaryRedirect)},
		droppedConnection(),
		{name: "drop after paying, and then a closed port", respond: resetConnection, reuse: true, closesPort: true},
		{name: "refused connection", closesPort: true},
		{name: "one 429", rejectWith: http.StatusTooManyRequests},
		{name: "one 401", rejectWith: http.StatusUnauthorized},
		{name: "402", rejectWith: http.StatusPaymentRequired, status: "failed"},
		{name: "failed record in a 200", status: "failed"},
	}
}

func droppedConnection() ledgerFault {
	return ledgerFault{name: "reused connection drops after paying", respond: resetConnection, reuse: true}
}

type ledgerRecord struct {
	ID        string `json:"id"`
	Reference string `json:"reference"`
	OrderID   string `json:"order_id"`
	Amount    string `json:"amount"`
	Status    string `json:"status"`
}

// A ledger is the HTTP API that the quickstarts describe. It doesn't deduplicate.
type ledger struct {
	fault  ledgerFault
	called chan struct{} // closed at the first call

	closePort func() // does nothing after its first call

	mu             sync.Mutex
	records        []ledgerRecord
	calls, lookups int
	openedFrom     string // the client's address of the connection that it opened in advance
	wasReused      bool   // the first call arrived on that connection
}

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.update(r)(w, r) // a response can hang, so it must not hold the lock
}

// update applies a request to the ledger, and returns its response.
func (l *ledger) update(r *http.Request) http.HandlerFunc {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case r.URL.Path != "/refunds":
		l.openedFrom = r.RemoteAddr
		if l.fault.closesPort && l.fault.respond == nil {
			l.closePort()
			return respondAndDisconnect
		}
		return respondWith(http.StatusNoContent)
	case r.Method == http.MethodPost:
		return l.create(r)
	}
	return l.search(r.FormValue("reference"))
}

func (l *ledger) create(r *http.Request) http.HandlerFunc {
	var fault ledgerFault
	l.calls++
	if l.calls == 1 {
		fault = l.fault
		l.wasReused = r.RemoteAddr == l.openedFrom
		defer close(l.called)
	}
	record := ledgerRecord{ID: refundID, Status: cmp.Or(fault.status, "succeeded")}
	if err := json.NewDecoder(r.Body).Decode(&record); err != nil {
		return respondWith(http.StatusBadRequest)
	}
	if fault.rejectWith != 0 {
		return respondWith(fault.rejectWith)
	}
	l.records = append(l.records, record)
	if fault.respond != nil {
		if fault.closesPort {
			l.closePort()
		}
		return fault.respond
	}
	record.Status = cmp.Or(fault.firstStatus, record.Status)
	return respondWithJSON(record)
}

func (l *ledger) search(reference string) http.HandlerFunc {
	l.lookups++
	if l.lookups <= len(l.fault.lookupErrors) {
		return respondWith(l.fault.lookupErrors[l.lookups-1])
	}
	found := []ledgerRecord{}
	for _, record := range l.records {
		if l.lookups == 1 {
			record.Status = cmp.Or(l.fault.firstStatus, record.Status)
		}
		if record.Reference == reference {
			found = append(found, record)
		}
	}
	return respondWithJSON(found)
}

func respondAndDisconnect(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Connection", "close")
	w.WriteHeader(http.StatusNoContent)
}

func respondWithJSON(value any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(value) // the test checks what the program made of it
	}
}

func (l *ledger) payments() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range l.records {
		if record.Status == "succeeded" {
			count++
		}
	}
	return count
}
