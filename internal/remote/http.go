package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	jsonv2 "github.com/go-json-experiment/json"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/spelling"
	"github.com/pawl-go/pawl/internal/wait"
)

// The limits on the time of a call.
const (
	patience       = 10 * time.Second // how long a call is repeated
	longestCall    = 15 * time.Second // of one response
	longestExecute = 45 * time.Second // the server waits for the outcome for up to 30 seconds

	ShortestPause = 100 * time.Millisecond
	LongestPause  = 2 * time.Second
)

// largestResponse is more than a page of operations with the largest results.
const largestResponse = 64 << 20

// Server is a Pawl server as a bearer token can use it.
type Server struct {
	HTTP       *http.Client
	url, token string
	closed     <-chan struct{}

	opened      wait.Stopwatch                 // since New
	polls       chan struct{}                  // has a value for each long poll for an answer
	pollRefused atomic.Pointer[wait.Stopwatch] // since a server last refused one; nil if none has
}

// New returns the server at a URL, and sends nothing. h can be nil. After closed is closed, only reports are repeated.
func New(server, token string, h *http.Client, closed <-chan struct{}) (*Server, error) {
	if u, err := url.Parse(server); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, driver.Errorf(driver.ErrMisconfigured, "the server's URL is %q%s; it must be like https://pawl.example.com", server, spelling.Hint(server))
	}
	token, err := secret.Token(token)
	if err != nil {
		return nil, driver.Errorf(driver.ErrMisconfigured, "%w", err)
	}
	if h == nil {
		h = httpclient.New()
	}
	return &Server{
		HTTP:   httpclient.KeepMethod(h),
		url:    strings.TrimRight(server, "/"),
		token:  token,
		closed: closed,
		opened: wait.Start(),
		polls:  make(chan struct{}, mostPolls),
	}, nil
}

// call is a request that can be repeated.
type call struct {
	method, path string
	header       http.Header
	body         any           // nil if there is none
	limit        time.Duration // for one response; the default is longestCall
	once         bool          // don't repeat it
	last         bool          // repeat it also while the client closes
	afterLoss    string        // the path that finds what an earlier request has written; can be empty
}

// response is what the server answered.
type response struct {
	status     int
	json       []byte
	problem    api.Problem          // if it isn't a success
	retryAfter time.Duration        // zero if the server doesn't say
	elapsed    func() time.Duration // since before the request was sent [O5]
}

// send sends a request until the server answers it, for as long as the client is patient. No request starts an
// action twice [A8], so each can be repeated. rules.NothingWritten is true for its error only if it is for each attempt.
func (c *Server) send(ctx context.Context, q call) (r response, err error) {
	var body []byte
	if q.body != nil {
		if body, err = jsonv2.Marshal(q.body); err != nil { // also for text that isn't UTF-8, which encoding/json would change
			return r, driver.Errorf(driver.ErrInvalid, "the request can't be written as JSON; all text must be valid UTF-8")
		}
	}
	sofar, closed := wait.Start().Elapsed, c.closed
	if q.last {
		closed = nil
	}
	pauses := wait.Backoff{First: ShortestPause, Longest: LongestPause}
	mayHaveWritten := false
	for {
		if mayHaveWritten && q.afterLoss != "" {
			r, err = c.findOrSend(ctx, q, body)
			if api.IsUndecided(err) { // the earlier request can still have its task [G3]
				return r, &driver.Error{Class: driver.ErrNotConfirmed, Text: "an earlier response was lost, and now " + err.Error(), Cause: err}
			}
		} else {
			r, err = c.sendOnce(ctx, q, body)
		}
		switch {
		case !rules.NothingWritten(err):
			mayHaveWritten = true
		case mayHaveWritten: // the reason holds for this attempt, but not for an earlier one
			err = &driver.Error{Class: driver.ClassOf(err), Text: err.Error(), Cause: err}
		}
		next := max(pauses.Next(), r.retryAfter)
		next += rand.N(next / 2) // callers that were refused together must not return together
		if class := driver.ClassOf(err); q.once || class != driver.ErrUnavailable && class != driver.ErrNotConfirmed {
			return r, err
		}
		if sofar()+next > patience || !wait.SleepUnless(ctx, closed, next) {
			return r, err
		}
	}
}

// findOrSend repeats a call only if the server finds nothing of it. An overloaded server would refuse it as new work [G3].
func (c *Server) findOrSend(ctx context.Context, q call, body []byte) (response, error) {
	find := q
	find.path = q.afterLoss
	r, err := c.sendOnce(ctx, find, body)
	if class := driver.ClassOf(err); class == driver.ErrNotFound || class == driver.ErrMisconfigured { // or an older server
		return c.sendOnce(ctx, q, body)
	}
	return r, err
}

func (c *Server) sendOnce(ctx context.Context, q call, body []byte) (r response, err error) {
	ctx, cancel := context.WithTimeout(ctx, max(q.limit, longestCall))
	defer cancel()
	var connection connectionTrace
	request, err := http.NewRequestWithContext(connection.attach(ctx), q.method, c.url+q.path, bytes.NewReader(body))
	if err != nil {
		return r, driver.Errorf(driver.ErrInvalid, "the request can't be sent: %w", err)
	}
	if q.header != nil {
		request.Header = q.header.Clone()
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	r.elapsed = wait.Start().Elapsed
	answer, err := c.HTTP.Do(request)
	if err != nil {
		return r, c.noResponse(err, connection.neverMade())
	}
	defer answer.Body.Close()
	r.status = answer.StatusCode
	if r.json, err = io.ReadAll(io.LimitReader(answer.Body, largestResponse)); err != nil {
		return r, driver.Errorf(driver.ErrUnavailable, "the response from %s was cut off: %w", c.url, cause(err))
	}
	r.retryAfter = httpclient.RetryAfter(answer.Header)
	kind, _, _ := strings.Cut(answer.Header.Get("Content-Type"), ";")
	if r.status/100 == 2 && kind == "application/json" {
		return r, nil
	}
	_ = decode(r.json, &r.problem) // the answer of a proxy has no problem document
	return r, r.error(c.url, answer.Header.Get("X-Request-Id"))
}

// connectionTrace finds out whether a request got a connection.
type connectionTrace struct{ wanted, got atomic.Bool }

func (t *connectionTrace) attach(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { t.wanted.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { t.got.Store(true) },
	})
}

// neverMade reports whether the request certainly wasn't sent. A dial error doesn't prove that, because net/http can
// have sent the request on another connection before. A program's own transport can report nothing, and proves nothing.
func (t *connectionTrace) neverMade() bool { return t.wanted.Load() && !t.got.Load() }

// noResponse returns the error of a request that net/http ended with err.
func (c *Server) noResponse(err error, neverSent bool) error {
	advice := cmp.Or(secret.AuthorityHint(err), "; check that the server is running")
	failure := &driver.Error{
		Class: driver.ErrUnavailable,
		Text:  fmt.Sprintf("no response from %s%s: %v%s", c.url, spelling.Hint(c.url), cause(err), advice),
		Cause: cause(err),
	}
	if neverSent {
		failure.Reason = rules.ReasonUnreachable
	}
	return failure
}

// cause removes what net/http adds to an error: the method, and the URL with the operation's ID.
func cause(err error) error {
	if outer := (*url.Error)(nil); errors.As(err, &outer) {
		return outer.Err
	}
	return err
}

// error returns the error that a response stands for. Its class is the one that a gate returns.
func (r response) error(server, requestID string) error {
	class := driver.Class(strings.ReplaceAll(path.Base(r.problem.Type), "-", " "))
	switch {
	case driver.ExitCode(class) != driver.ExitCode(errors.New("")): // it is one of ours
		err := &driver.Error{Class: class, Reason: r.problem.Reason, Text: r.problem.Detail}
		if class == driver.ErrRefused && r.status == http.StatusConflict && driver.HTTPStatus(err) != r.status {
			err.Reason = rules.ReasonUsed // an older server sends no reason, and a newer one can send an unknown one
		}
		return err
	case r.status/100 == 3:
		return driver.Errorf(driver.ErrMisconfigured, "%s redirects the request with the status %d; use the URL that it leads to, such as the one with https", server, r.status)
	case r.status == http.StatusUnauthorized:
		const text = "the server %s doesn't accept the bearer token; check that it is complete and hasn't expired"
		return rules.Refused(api.ReasonUnauthorized, text, server)
	case r.status == http.StatusTooManyRequests || r.status > http.StatusInternalServerError || r.isProxysFailure():
		text := fmt.Sprintf("the server %s can't answer now, and its status is %d; repeat the call", server, r.status)
		err := &driver.Error{Class: driver.ErrUnavailable, Text: text}
		if r.problem.Type == "/problems/too-many-requests" { // a proxy can have passed the request on before its own 429
			err.Reason = rules.ReasonOverloaded
		}
		return err
	case r.status == http.StatusInternalServerError:
		return driver.Errorf("", "the server %s has an internal error; its log says more about the request %s", server, requestID)
	}
	text := fmt.Sprintf("%s doesn't answer as a Pawl server, and its status is %d; check the URL%s", server, r.status, spelling.Hint(server))
	return &driver.Error{Class: driver.ErrMisconfigured, Reason: reasonNotPawl, Text: text}
}

// reasonNotPawl is the reason of a response that no call of a Pawl server gives.
const reasonNotPawl = "not_a_pawl_server"

// isProxysFailure reports whether a proxy gave up on a request, which the server can have got.
func (r response) isProxysFailure() bool {
	return r.problem.Type == "" && (r.status == http.StatusInternalServerError || r.status == http.StatusRequestTimeout)
}
