package idempotency

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// answer responds from the record, or with the reason why there is none.
func (m *middleware) answer(w http.ResponseWriter, r *request, op driver.Operation, err error) {
	var p *Problem
	switch {
	case err == nil:
		first, whole := decode(op.Result)
		if whole {
			first.replay(w)
			return
		}
		p = newProblem(http.StatusGone, "response not kept", "the request was processed, but its response wasn't kept; a new key would process it again")
		p.FirstStatus = first.status
	case driver.ClassOf(err) == driver.ErrPending:
		p = m.pending(r, op)
	default:
		p = problemOf(err)
	}
	if op.ID != (driver.OperationID{}) {
		p.OperationID = op.ID.String()
	}
	m.send(w, r.http, p)
}

func (m *middleware) pending(r *request, op driver.Operation) *Problem {
	switch abandoned, err := m.gate.Abandoned(r.http.Context(), op.ID); {
	case err != nil:
		return problemOf(err)
	case abandoned:
		return unknown(op.ID)
	}
	return newProblem(http.StatusConflict, "in progress", "the first request with this key isn't finished; repeat the same request")
}

func unknown(id driver.OperationID) *Problem {
	p := newProblem(http.StatusInternalServerError, "outcome unknown", "the first request with this key was interrupted, and may have had its effect; don't use a new key before you know")
	p.OperationID = id.String()
	return p
}

// notNow is the response for a handler that called NotSent, and wrote none. After a rollback, id is zero.
func notNow(id driver.OperationID) *Problem {
	p := newProblem(http.StatusServiceUnavailable, "unavailable", "the server can't process the request now, and nothing happened; repeat it with the same key")
	if id != (driver.OperationID{}) {
		p.OperationID = id.String()
	}
	return p
}

// answerPanic responds while a handler's panic is on its way to the server. Otherwise, a router that recovers can believe that the
// held response was sent, and the client gets an empty 200.
func (m *middleware) answerPanic(w http.ResponseWriter, r *request) {
	if r.response == nil || r.returned || r.response.streams {
		return
	}
	p := unknown(r.running.id)
	if r.response.holds {
		p = internal()
	}
	w.Header().Set("Connection", "close") // net/http closes it after a panic
	m.send(w, r.http, p)
	_ = http.NewResponseController(w).Flush() // the client may be gone
}

// Problem is an error of the middleware itself, in the form of RFC 9457. [Hooks.WriteError] gets it.
type Problem struct {
	// Type is the address of the error's documentation.
	Type string `json:"type"`
	// Title names the error, such as "key reused" or "in progress". Titles never change, so programs can match them.
	Title string `json:"title"`
	// Status is the HTTP status.
	Status int `json:"status"`
	// Detail tells the client's developer what happened, and what to do. It has no secrets.
	Detail string `json:"detail"`
	// OperationID is the ID of the key's operation. It is empty if no operation matches the request.
	OperationID string `json:"operation_id,omitempty"`
	// FirstStatus is the status of a response that wasn't kept. It is zero in all other errors, and if that status is unknown.
	FirstStatus int `json:"first_status,omitempty"`
}

func newProblem(status int, title, detail string) *Problem {
	const page = "https://github.com/pawl-go/pawl/blob/main/docs/reference/middleware.md#"
	return &Problem{Type: page + strings.ReplaceAll(title, " ", "-"), Title: title, Status: status, Detail: detail}
}

// problemOf explains an error to the client. The text of a store's error is for operators, so only the gate's log has it.
func problemOf(err error) *Problem {
	class, status := driver.ClassOf(err), driver.HTTPStatus(err)
	switch {
	case class == driver.ErrInvalid, driver.ReasonOf(err) == reasonMisuse:
		return newProblem(status, string(class), err.Error())
	case class == driver.ErrKeyReused:
		return newProblem(status, string(class), "the key was already used with another method, URL, or body; use a new key for a new action")
	case class == driver.ErrRefused:
		return newProblem(status, string(class), "this caller can't use the key, for example because an earlier session used it")
	case class == driver.ErrFailed:
		return newProblem(status, string(class), "the first request with this key had no effect; if the action is still wanted, use a new key")
	case status == http.StatusServiceUnavailable:
		return newProblem(status, "unavailable", "the database didn't confirm the request; repeat it with the same key")
	}
	return internal()
}

func internal() *Problem {
	return newProblem(http.StatusInternalServerError, "internal error", "the server's log has the cause; if you repeat the request, use the same key")
}

const reasonMisuse = "middleware_misused"

// misuse returns the error for a mistake of the program that uses this package.
func misuse(format string, args ...any) error {
	return &driver.Error{Class: driver.ErrMisconfigured, Reason: reasonMisuse, Text: "idempotency: " + fmt.Sprintf(format, args...)}
}

// send responds with an error. It holds the response to give it a length, so that it is complete even after a panic.
func (m *middleware) send(w http.ResponseWriter, r *http.Request, p *Problem) {
	held := newRecorder(r.Context(), w, true)
	held.implied = p.Status
	if p.Status == http.StatusConflict || p.Status == http.StatusServiceUnavailable {
		held.Header().Set("Retry-After", "1")
	}
	m.writeError(held, r, *p)
	held.end()
	held.head = append(held.head, change{verb: set, name: "Content-Length", values: []string{strconv.Itoa(len(held.body))}})
	held.send()
}

// writeProblem is the default of Hooks.WriteError.
func writeProblem(w http.ResponseWriter, _ *http.Request, p Problem) {
	w.Header().Set("Content-Type", "application/problem+json")
	body, _ := json.Marshal(p) // it has only strings and numbers
	_, _ = w.Write(body)       // the recorder has room for it
}
