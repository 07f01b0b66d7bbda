package service

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// Answer writes the whole response to a request, from what a gate's method returned. Use it in your own
// HTTP handlers. For a method that returns no operation, pass an empty one.
//
//   - nil: 200 with the operation, or 204 without one.
//   - ErrPending: 202 with the operation. Retry-After says when to ask again.
//   - Any other error: a problem document with the error's class, reason, and text, and the operation if there is
//     one. The status is 400 for ErrInvalid, 403 or 409 for ErrRefused, 404 for ErrNotFound, 410 for
//     ErrExpired, 422 for ErrKeyReused, 424 for ErrFailed, and 503 with Retry-After for ErrNotConfirmed and
//     ErrUnavailable.
//   - An error that isn't one of Pawl's: 500, without its text.
//
// With the status 500 or 503, an error's text can name a store's hosts, files, and settings. The response then has
// only advice, and the request's ID if you set the response's header X-Request-Id. If the error is one of Pawl's,
// Answer logs its text with slog.Default.
func Answer(w http.ResponseWriter, op pawl.Operation, err error) {
	if driver.ClassOf(err) != "" { // any other error can hold a token or a provider's text [S2]
		logHidden(w, err)
	}
	respond(w, op, err)
}

// logHidden logs an error if its response lacks its text.
func logHidden(w http.ResponseWriter, err error) {
	_, hidden := api.Explain(err)
	if !hidden {
		return
	}
	attrs := []any{"reason", driver.ReasonOf(err), "error", err.Error()}
	if id := w.Header().Get(requestIDHeader); id != "" {
		attrs = append(attrs, "request", id)
	}
	slog.Warn("pawl: request failed", attrs...)
}

// respond is Answer for the API's own routes, which have their own log.
func respond(w http.ResponseWriter, op pawl.Operation, err error) {
	status := driver.HTTPStatus(err)
	if status == http.StatusServiceUnavailable || status == http.StatusAccepted {
		w.Header().Set("Retry-After", retryAfter(op.Status))
	}
	body := api.View(op)
	switch {
	case err == nil && op.ID == "":
		w.WriteHeader(http.StatusNoContent)
	case err == nil:
		write(w, status, body)
	case status == http.StatusAccepted && op.ID != "":
		body.Detail = detail(w, err)
		write(w, status, body)
	case driver.ClassOf(err) == "":
		writeProblem(w, api.Problem{Status: status, Title: "internal error", Detail: detail(w, err), Operation: body})
	default:
		writeProblem(w, api.Problem{
			Status:    status,
			Title:     string(driver.ClassOf(err)),
			Detail:    detail(w, err),
			Reason:    reasonForCaller(err),
			Operation: body,
		})
	}
}

// detail returns what a client reads of an error, and where an operator finds the rest.
func detail(w http.ResponseWriter, err error) string {
	text, hidden := api.Explain(err)
	id := w.Header().Get(requestIDHeader)
	if hidden && id != "" {
		return text + "; the server's log says more about the request " + id
	}
	return text
}

// reasonForCaller returns the reason of an error, or "" if the class says as much. Another caller's grant has the
// reason of one that doesn't exist [S1].
func reasonForCaller(err error) string {
	if other, ok := errors.AsType[rules.OtherCaller](err); ok && driver.ReasonOf(err) == rules.ReasonCaller {
		err = other.Refusal
	}
	reason := driver.ReasonOf(err)
	if reason == string(driver.ClassOf(err)) {
		return ""
	}
	return reason
}

// retryAfter returns the seconds until the next request is useful. A person needs longer than a provider.
func retryAfter(s pawl.Status) string {
	if s == pawl.StatusNeedsReconciliation || s == pawl.StatusConflict {
		return "60"
	}
	return "1"
}

// writeProblem writes a problem document, whose type follows from its title.
func writeProblem(w http.ResponseWriter, p api.Problem) {
	p.Type = "/problems/" + strings.ReplaceAll(p.Title, " ", "-")
	writeBody(w, p.Status, "application/problem+json", p)
}

// Problems that aren't the class of an error.

func writeUnauthorized(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", "Bearer")
	writeProblem(w, api.Problem{
		Status: http.StatusUnauthorized,
		Title:  "unauthorized",
		Detail: "send a valid bearer token in the header Authorization",
	})
}

func writeTooMany(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	writeProblem(w, api.Problem{
		Status: http.StatusTooManyRequests,
		Title:  "too many requests",
		Detail: "send the request again later",
		Reason: rules.ReasonOverloaded,
	})
}

func writeNoSuchCall(w http.ResponseWriter, status int) {
	writeProblem(w, api.Problem{Status: status, Title: "no such call", Detail: "see /docs for all calls"})
}

func write(w http.ResponseWriter, status int, v any) { writeBody(w, status, "application/json", v) }

func writeBody(w http.ResponseWriter, status int, contentType string, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		status, body = http.StatusInternalServerError, []byte(`{"type":"/problems/internal-error","status":500}`)
	}
	writeBytes(w, status, contentType, body)
}

func writeBytes(w http.ResponseWriter, status int, contentType string, body []byte) {
	setType(w, contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // a client that left loses only the response
}

func setType(w http.ResponseWriter, contentType string) {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
}
