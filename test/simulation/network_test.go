package simulation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"time"

	"github.com/pawl-go/pawl/internal/wait"
)

// A callFault is what happens to one request and its response.
type callFault struct {
	subject                     string // under which the history logs the message
	requestDelay, responseDelay time.Duration
	requestLost, responseLost   bool
	rejected                    bool // the store returns an unusual error, or a proxy sends its own response
	duplicated                  bool
	delayed                     *disruptions // has the delay, if it is a fault
}

const (
	maxLatency = 20 * time.Millisecond
	maxDelay   = time.Minute
)

// chooseFault decides the fate of a message from p, and logs any fault. o is nil if the message isn't about one order.
func (p *process) chooseFault(o *order, message string, latency time.Duration) callFault {
	w := p.sim
	subject, delayed := allOrders, &p.delayed
	if o != nil {
		subject, delayed = o.name, &o.delayed
	}
	f := callFault{subject: subject, requestDelay: w.rng.upTo(latency), responseDelay: w.rng.upTo(latency)}
	if w.faultChance(w.scenario.lossPercent) {
		switch w.rng.below(6) {
		case 0:
			f.requestLost = true
			w.logf(subject, "%s: %s is lost", p.name, message)
		case 1:
			f.rejected = true
			w.logf(subject, "%s: %s is rejected", p.name, message)
		case 2:
			f.duplicated = true // the sender logs this, if its type of message can be duplicated
		default:
			f.responseLost = true
			w.logf(subject, "%s: %s will lose its response", p.name, message)
		}
	}
	if w.faultChance(w.scenario.delayPercent) {
		// A delay just below a permit's validity is the most likely to expose a missing time check.
		delay := pick(w.rng, w.rng.upTo(maxDelay), w.rng.upTo(maxDelay/4), w.timings.CallWithin-w.rng.upTo(time.Second))
		*pick(w.rng, &f.requestDelay, &f.responseDelay) = delay
		f.delayed = delayed
		delayed.extend(f.requestDelay + f.responseDelay)
		w.disrupted.extend(f.requestDelay + f.responseDelay)
		w.logf(subject, "%s: %s takes %v, and its response %v", p.name, message, f.requestDelay, f.responseDelay)
	}
	return f
}

// exchange sends a request from p, and reports whether its response arrived. As on a real network, the receiver handles
// the request even if the sender has timed out or crashed in the meantime.
func exchange[T any](ctx context.Context, p *process, f callFault, handle func() T) (response T, arrived bool) {
	chosenAt := time.Now()
	p.suspended.await()
	if f.delayed != nil && time.Now().After(chosenAt) { // the delay begins only when p resumes
		f.delayed.extend(f.requestDelay + f.responseDelay)
	}
	if p.dead.Load() || f.requestLost || ctx.Err() != nil {
		wait.Sleep(ctx, f.requestDelay)
		p.suspended.await()
		return response, false
	}
	responses := make(chan T, 1)
	p.sim.background.Go(func() {
		time.Sleep(f.requestDelay)
		result := handle()
		time.Sleep(f.responseDelay)
		responses <- result
	})
	select {
	case response = <-responses:
		arrived = !f.responseLost
	case <-ctx.Done():
	}
	p.suspended.await()
	return response, arrived && !p.dead.Load()
}

// later runs do in the background, after a random delay below limit.
func (w *simulation) later(limit time.Duration, do func()) {
	delay := w.rng.upTo(limit)
	w.background.Go(func() {
		time.Sleep(delay)
		do()
	})
}

var errNoResponse = errors.New("the connection was reset")

// An origin is the sender of the HTTP request that a node is handling. It travels in the context.
type origin struct {
	process   *process
	sentAt    time.Time
	duplicate bool // the proxy has sent this copy by itself
}

type originKey struct{}

// stalledUntilKey marks a command whose start the proxy loses, and whose report it delays until just after the given
// time. The report then races with the next command. Independent faults almost never produce that sequence [C3].
type stalledUntilKey struct{}

// A proxy carries one process's HTTP requests to a random node.
type proxy struct{ from *process }

func (p proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	w := p.from.sim
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	sender := origin{process: p.from, sentAt: time.Now()}
	message := r.Method + " " + path.Base(r.URL.Path)
	f := p.from.chooseFault(orderOf(r.Context()), message, maxLatency)
	if until, ok := r.Context().Value(stalledUntilKey{}).(time.Time); ok {
		switch message {
		case "POST start":
			f.requestLost = true
			w.logf(f.subject, "%s: %s is lost", p.from.name, message)
		case "POST report":
			f.requestDelay = time.Until(until) + w.rng.upTo(time.Second/2)
			w.logf(f.subject, "%s: %s takes %v", p.from.name, message, f.requestDelay)
		}
	}
	if f.duplicated {
		w.later(10*time.Second, func() {
			w.logf(f.subject, "the proxy sends a duplicate of %s's %s", p.from.name, message)
			copied := origin{process: p.from, sentAt: sender.sentAt, duplicate: true}
			w.serve(context.WithValue(context.Background(), originKey{}, copied), r, body)
		})
	}
	f.requestLost = f.requestLost || f.rejected
	ctx := context.WithValue(r.Context(), originKey{}, sender)
	if w.rng.chance(50) { // not every proxy passes a disconnect on
		ctx = context.WithoutCancel(ctx)
	}
	response, arrived := exchange(r.Context(), p.from, f, func() *http.Response { return w.serve(ctx, r, body) })
	switch {
	case arrived && response != nil:
		return response, nil
	case r.Context().Err() != nil:
		return nil, r.Context().Err()
	case !w.scenario.errorPages || p.from.dead.Load() || w.healed.Load():
		return nil, errNoResponse
	}
	// The contract assumes that a proxy sends these 4xx statuses only instead of forwarding a request [C2].
	status := pick(w.rng, 200, 429, 502, 503, 504)
	if f.requestLost {
		status = pick(w.rng, status, 400, 401, 403, 404, 413)
	}
	w.logf(f.subject, "%s: the proxy responds with its own %d", p.from.name, status)
	return w.newErrorPage(status), nil
}

func (w *simulation) newErrorPage(status int) *http.Response {
	contentType, body := "text/html", "<h1>Try again later</h1>"
	if w.rng.chance(50) {
		contentType = "application/json"
		body = `{"type":"about:blank","id":"7","status":"succeeded","next_step":"done"}`
	}
	return &http.Response{
		StatusCode: status,
		Header:     http.Header{"Content-Type": {contentType}},
		Body:       io.NopCloser(strings.NewReader(body)),
	}
}

// serve passes a request to a random node. It returns nil if the node crashes or aborts the response.
func (w *simulation) serve(ctx context.Context, original *http.Request, body []byte) *http.Response {
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			panic(p)
		}
	}()
	n := w.anyNode()
	n.suspended.await()
	r := original.Clone(ctx)
	r.Body = io.NopCloser(bytes.NewReader(body))
	recorder := httptest.NewRecorder()
	n.mux.ServeHTTP(recorder, r)
	if n.dead.Load() {
		return nil
	}
	return recorder.Result()
}
