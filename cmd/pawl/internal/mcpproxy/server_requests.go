package mcpproxy

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// serverRequests tracks the requests that the server sends to the client, such as ping, roots/list, and prompts for the
// user. They exist only before MCP 2026-07-28. A tool can block on any of them, so the proxy responds on behalf of a
// client that has disconnected. The zero value is ready to use.
type serverRequests struct {
	mu             sync.Mutex
	open           []serverRequest
	clientGone     bool
	roots          jsontext.Value // the client's last roots/list result: the directories that it exposes
	rootsChangedAt time.Time      // when the server last received new roots
	rootsOfferedAt time.Time      // when a session without a client told the server that it has roots
}

// A serverRequest is a request from the server that awaits a response.
type serverRequest struct {
	id         jsontext.Value // the ID that the client sees
	serverID   jsontext.Value // nil if the server's session has expired
	method     string
	params     toolcall.Object
	receivedAt time.Time
	sources    []context.Context // of the tool calls that may have caused the request
}

// recordAnswer passes the client's result, or nil if there is none, to the calls that may have caused the request.
func (req serverRequest) recordAnswer(result jsontext.Value) {
	for _, call := range req.sources {
		toolcall.RecordAnswer(call, req.method, req.params, result)
	}
}

var errClientGone = errors.New("the client that made this call has disconnected")

// find returns the index of the request with this client-side ID, or -1. The caller must hold mu.
func (reqs *serverRequests) find(id jsontext.Value) int {
	return slices.IndexFunc(reqs.open, func(req serverRequest) bool { return sameID(req.id, id) })
}

// sameID compares IDs by value, because the client may escape a string differently from the server.
func sameID(a, b jsontext.Value) bool {
	if a.Kind() == '"' && b.Kind() == '"' {
		return toolcall.DecodeOrZero[string](a) == toolcall.DecodeOrZero[string](b)
	}
	return bytes.Equal(a, b)
}

// add registers a request, and returns its client-side ID. It returns false if the proxy must respond itself, because
// the client has disconnected or too many requests are open.
func (reqs *serverRequests) add(m message, sources ...context.Context) (jsontext.Value, bool) {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	id := m.ID
	for reqs.find(id) >= 0 { // a new session reuses IDs, and must not get the response to an old request
		id = toolcall.JSON("again-" + string(bytes.Trim(id, `"`)))
	}
	req := serverRequest{
		id: id, serverID: m.ID, method: m.Method, params: m.Params, receivedAt: time.Now(), sources: sources,
	}
	if len(sources) == 1 { // otherwise, an unrelated call can finish before the user has answered
		req.recordAnswer(nil) // the tool can stop waiting for an answer at any time
	}
	reqs.open = append(reqs.open, req)
	return id, !reqs.clientGone && len(reqs.open) <= maxOpenRequests
}

// complete removes the request that response belongs to, and remembers any new roots. It returns the request's
// server-side ID, or nil if the server isn't waiting for the response.
func (reqs *serverRequests) complete(response message) jsontext.Value {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	i := reqs.find(response.ID)
	if i < 0 {
		return nil
	}
	req := reqs.open[i]
	reqs.open = slices.Delete(reqs.open, i, i+1)
	req.recordAnswer(response.Result)
	// Some servers request the roots during every call. Unchanged roots must not restart rootsSettleDelay.
	changed := reqs.rootsChangedAt.IsZero() || !bytes.Equal(reqs.roots, response.Result)
	if req.method == "roots/list" && response.Result != nil && changed {
		reqs.roots = response.Result
		reqs.rootsChangedAt = time.Now()
	}
	return req.serverID
}

// withdraw removes the request that the server canceled, and puts its client-side ID into the notification's params.
// It returns false if there is no such request.
func (reqs *serverRequests) withdraw(params toolcall.Object) bool {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	i := slices.IndexFunc(reqs.open, func(req serverRequest) bool {
		return req.serverID != nil && sameID(req.serverID, params["requestId"])
	})
	if i >= 0 {
		params["requestId"] = reqs.open[i].id
		reqs.open[i].recordAnswer(nil)
		reqs.open = slices.Delete(reqs.open, i, i+1)
	}
	return i >= 0
}

// expire records that the server's session has expired, so that responses to its open requests are discarded.
func (reqs *serverRequests) expire() {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	reqs.rootsChangedAt = time.Time{}
	for i := range reqs.open {
		reqs.open[i].serverID = nil
	}
}

// isPending reports whether the server is still waiting for the response to a request.
func (reqs *serverRequests) isPending(request message) bool {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	i := reqs.find(request.ID)
	return i >= 0 && reqs.open[i].serverID != nil
}

func (reqs *serverRequests) lastRoots() jsontext.Value {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	return reqs.roots
}

// Limits on how long a tool call waits for the server to get the client's roots.
const (
	rootsTimeout     = 30 * time.Second
	rootsRequestWait = 5 * time.Second        // for a new server's first request, which it may never send
	rootsSettleDelay = 500 * time.Millisecond // no message confirms that the server has applied the roots
)

// expectRootsRequest makes tool calls wait until the server has requested the roots. Otherwise, a call that is already
// approved could overtake that request.
func (reqs *serverRequests) expectRootsRequest() {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	if reqs.roots != nil {
		reqs.rootsOfferedAt = time.Now()
	}
}

// awaitRoots waits while the server is updating its roots. It returns false if ctx ends first. The filesystem server
// requests the roots right after initialize, and rejects paths in them until it has applied the response.
func (reqs *serverRequests) awaitRoots(ctx context.Context) bool {
	for reqs.areRootsChanging() {
		if !wait.Sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}

func (reqs *serverRequests) areRootsChanging() bool {
	reqs.mu.Lock()
	defer reqs.mu.Unlock()
	awaitsFirstRequest := reqs.rootsChangedAt.IsZero() && time.Since(reqs.rootsOfferedAt) < rootsRequestWait
	return awaitsFirstRequest || time.Since(reqs.rootsChangedAt) < rootsSettleDelay ||
		slices.ContainsFunc(reqs.open, func(req serverRequest) bool {
			return req.method == "roots/list" && req.serverID != nil && time.Since(req.receivedAt) < rootsTimeout
		})
}

// forwardResponse sends a response to the server, unless the server is no longer waiting for it.
func (conn *serverConn) forwardResponse(ctx context.Context, m message) error {
	if m.ID = conn.serverRequests.complete(m); m.ID == nil {
		return nil
	}
	return conn.transport.send(ctx, m)
}

// cannedResult returns the result for a request that the proxy can serve without the client, or nil.
func (conn *serverConn) cannedResult(method string) jsontext.Value {
	switch method {
	case "ping":
		return []byte("{}")
	case "roots/list":
		return conn.serverRequests.lastRoots()
	}
	return nil
}

// respondForClient responds to a server's request on the client's behalf, with a canned result or an error.
func (conn *serverConn) respondForClient(id jsontext.Value, method string) {
	response := message{ID: id, Result: conn.cannedResult(method)}
	if response.Result == nil {
		response = errorResponse(id, errClientGone)
	}
	_ = conn.forwardResponse(conn.lifetime, response) // if this fails, the server's own timeout applies
}

// detachClient marks the client as disconnected, so that the proxy responds to the server's open and future requests.
func (conn *serverConn) detachClient() {
	conn.serverRequests.mu.Lock()
	conn.serverRequests.clientGone = true
	open := slices.Clone(conn.serverRequests.open)
	conn.serverRequests.mu.Unlock()
	for _, req := range open {
		conn.respondForClient(req.id, req.method)
	}
}
