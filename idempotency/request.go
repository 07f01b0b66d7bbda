package idempotency

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// request is an HTTP request along with the operation that it asks for.
type request struct {
	core.Request
	http *http.Request
	body []byte
	next http.Handler

	id       driver.OperationID
	response *recorder // nil unless the handler ran for this request
	returned bool      // the handler didn't panic
}

// read completes a request, or returns why it is refused.
func (m *middleware) read(w http.ResponseWriter, r *request) *problem {
	if r.Caller = driver.Caller(m.caller(r.http)); r.Caller.Principal == "" {
		return newProblem(http.StatusForbidden, "refused", "the request has no known caller; sign in first")
	}
	key, err := keyOf(r.http.Header)
	if err != nil {
		return problemOf(err)
	}
	if outer, _ := r.http.Context().Value(runningKey{}).(running); outer.key == key {
		return problemOf(misuse("the request passes the middleware twice; use only one for each route"))
	}
	if p := m.readBody(w, r); p != nil {
		return p
	}
	target := r.http.RequestURI // http.StripPrefix can make the URLs of two routes equal
	if !strings.HasPrefix(target, "/") {
		target = r.http.URL.RequestURI()
	}
	r.Under = core.Under{Type: core.UnderKey, Name: key}
	r.Intent, err = intentOf(m.gate.Fingerprint, r.http.Method, target, r.body)
	if err != nil {
		return problemOf(err)
	}
	return nil
}

func (m *middleware) readBody(w http.ResponseWriter, r *request) *problem {
	var err error
	r.body, err = io.ReadAll(http.MaxBytesReader(w, cmp.Or[io.ReadCloser](r.http.Body, http.NoBody), m.maxBody))
	switch large, ok := errors.AsType[*http.MaxBytesError](err); {
	case ok:
		return newProblem(http.StatusRequestEntityTooLarge, "too large", fmt.Sprintf("the request's body must have at most %d bytes", large.Limit))
	case err != nil:
		return newProblem(http.StatusBadRequest, "invalid", "the request's body is incomplete, and nothing ran; send the request again")
	case len(r.body) == 0 && (r.http.ContentLength > 0 || len(r.http.PostForm) > 0): // all bodies would look the same
		return problemOf(misuse("the body was read before the middleware; restore Request.Body after reading it"))
	}
	return nil
}

var (
	quotedKey = regexp.MustCompile(`^"([ !#-\[\]-~]|\\["\\])*"$`) // a String of RFC 9651
	bareKey   = regexp.MustCompile(`^[ !#-+\--~]*$`)              // without commas, because a proxy can join two headers with one
)

// keyOf returns the key of a request. The draft puts it in quotes, and most clients don't.
func keyOf(h http.Header) (key string, err error) {
	switch values := h.Values("Idempotency-Key"); {
	case len(values) != 1:
		return "", driver.Errorf(driver.ErrInvalid, "the request must have one Idempotency-Key header; send a new UUID for each action, and the same one if you repeat the request")
	case bareKey.MatchString(values[0]):
		key = values[0]
	case quotedKey.MatchString(values[0]):
		key, _ = strconv.Unquote(values[0]) // Go has the same two escapes
	default:
		return "", driver.Errorf(driver.ErrInvalid, "the Idempotency-Key must be printable ASCII, such as a UUID; if it has a comma or a quote, it must be a quoted string")
	}
	if flaw := spelling.Flaw(key); flaw != "" { // [N3] also on a gate without strict names
		return "", driver.Errorf(driver.ErrInvalid, "the Idempotency-Key has %s; remove it", flaw)
	}
	return key, rules.CheckID("the Idempotency-Key", key)
}
