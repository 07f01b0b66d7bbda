package mcpproxy

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// A transport sends messages to an MCP server, and passes the server's messages to serverConn.receive.
type transport interface {
	send(ctx context.Context, m message) error // a process ignores ctx, so sendRequest checks it first
	close()
}

// pollInterval is how often the proxy checks a condition that no channel signals.
const pollInterval = 20 * time.Millisecond

// A serverConn is one connection to the MCP server. The proxy's own requests share it with clients' requests, so their
// IDs could collide. The connection therefore gives each request a new numeric ID, and restores the original in the
// response.
//
// Each request gets exactly one response: the server's, or an error if sending fails, the request is canceled, or the
// connection shuts down.
type serverConn struct {
	transport      transport
	holder         *toolcall.Holder
	onUnsolicited  func(message) bool // handles a message that belongs to no request, or returns false
	serverRequests serverRequests

	lifetime context.Context // its cause is the reason for the shutdown
	stop     context.CancelCauseFunc

	mu             sync.Mutex
	lastID         int64
	pending        map[int64]*exchange // by the ID that was sent to the server
	replacesTokens bool                // progress tokens are the connection's IDs
}

// An exchange is a request that awaits the server's response.
type exchange struct {
	id, token  jsontext.Value // the sender's own ID and progress token
	method     string
	senderCtx  context.Context // the sender's context
	sentToken  string          // the progress token that the server received
	reply      func(message)   // receives the server's related messages, and finally the response
	pendingCtx context.Context // ends when the request is completed
	release    func()          // stops watching senderCtx, and ends pendingCtx
}

// forwardRequest sends a request. If ctx ends before the response, reply gets an error, and the server gets a
// cancellation.
func (conn *serverConn) forwardRequest(ctx context.Context, m message, reply func(message)) {
	conn.sendRequest(ctx, m, reply, func(id jsontext.Value) {
		if conn.completeRequest(errorResponse(id, ctx.Err())) {
			conn.sendCancellation(ctx, id)
		}
	})
}

// sendRequest registers and sends a request. If ctx ends before the response, it calls onCancel with the server-side
// ID, and leaves the request pending.
func (conn *serverConn) sendRequest(ctx context.Context, m message, reply func(message),
	onCancel func(id jsontext.Value),
) {
	meta := m.meta()
	x := &exchange{id: m.ID, token: meta["progressToken"], method: m.Method, senderCtx: ctx, reply: reply}
	conn.mu.Lock()
	if conn.lifetime.Err() != nil || ctx.Err() != nil {
		conn.mu.Unlock()
		reply(errorResponse(x.id, toolcall.ErrNotSent))
		return
	}
	conn.lastID++
	m.ID = toolcall.JSON(conn.lastID)
	// stateless clients share a connection, so tokens could collide
	if x.token != nil && meta[toolcall.MetaVersion] != nil {
		conn.replacesTokens = true
		meta["progressToken"] = m.ID
		m.Params["_meta"] = toolcall.JSON(meta)
	}
	x.sentToken = string(meta["progressToken"])
	pendingCtx, markDone := context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, func() { onCancel(m.ID) })
	x.pendingCtx = pendingCtx
	x.release = func() {
		stop()
		markDone()
	}
	conn.pending[conn.lastID] = x
	conn.mu.Unlock()
	if err := conn.transport.send(ctx, m); err != nil {
		conn.completeRequest(errorResponse(m.ID, err))
	}
}

// exchangeOf returns the pending request with this server-side ID, or nil.
func (conn *serverConn) exchangeOf(id jsontext.Value) *exchange {
	conn.mu.Lock()
	defer conn.mu.Unlock()
	return conn.pending[toolcall.DecodeOrZero[int64](id)]
}

// A cancellation is the context cause of a request that the client canceled. It carries the notification's params.
type cancellation struct{ params toolcall.Object }

func (*cancellation) Error() string { return "the client canceled the request" }

// sendCancellation notifies the server that a request is canceled.
func (conn *serverConn) sendCancellation(requestCtx context.Context, id jsontext.Value) {
	params := toolcall.Object{}
	if c, ok := errors.AsType[*cancellation](context.Cause(requestCtx)); ok {
		params = maps.Clone(c.params)
	}
	params["requestId"] = id
	_ = conn.transport.send(conn.lifetime, message{Method: "notifications/cancelled", Params: params}) // best effort
}

// completeRequest passes a response to the request's sender. It returns false if the request wasn't pending.
func (conn *serverConn) completeRequest(m message) bool {
	number := toolcall.DecodeOrZero[int64](m.ID)
	conn.mu.Lock()
	x := conn.pending[number]
	delete(conn.pending, number)
	conn.mu.Unlock()
	if x == nil {
		return false
	}
	x.release()
	// An extension can define a subscription of its own, so the method doesn't matter. Other results stay unchanged.
	result := toolcall.Fields(m.Result)
	subscription := toolcall.DecodeOrZero[int64](toolcall.Fields(result["_meta"])[metaSubscription])
	if subscription == number && x.id != nil {
		x.restoreSubscriptionID(result)
		m.Result = toolcall.JSON(result)
	}
	m.ID = x.id
	x.reply(m)
	return true
}

// call sends one of the proxy's own requests, and waits for the response. onRelated receives the server's other
// messages about the request. If ctx ends while a tool is running, the error is a *toolcall.StillRunningError, and the
// request stays pending so that a late success can still be recorded.
func (conn *serverConn) call(
	ctx context.Context, method string, params toolcall.Object, onRelated func(message),
) (jsontext.Value, error) {
	request := message{Method: method, Params: params}
	response := make(chan message, 1)
	reply := func(m message) {
		if m.Method == "" {
			response <- m
		} else {
			onRelated(m)
		}
	}
	if method != "tools/call" && method != "tasks/result" {
		conn.forwardRequest(ctx, request, reply)
		return (<-response).outcome()
	}
	overdue := make(chan jsontext.Value, 1)
	conn.sendRequest(ctx, request, reply, func(id jsontext.Value) {
		overdue <- id
		conn.sendCancellation(ctx, id)
	})
	select {
	case m := <-response:
		return m.outcome()
	case id := <-overdue:
		return nil, &toolcall.StillRunningError{Wait: func(ctx context.Context) (jsontext.Value, error) {
			defer context.AfterFunc(ctx, func() { conn.completeRequest(errorResponse(id, ctx.Err())) })()
			return (<-response).outcome()
		}}
	}
}

// outcome returns a response's result or error.
func (m message) outcome() (jsontext.Value, error) {
	switch {
	case m.localErr != nil:
		return nil, m.localErr
	case m.Error != nil:
		return nil, new(toolcall.DecodeOrZero[toolcall.Error](m.Error))
	}
	return m.Result, nil
}

// receive dispatches a message from the server. parseErr is set if the message is malformed. streamRequestID is the ID
// of the request on whose HTTP stream it arrived, or nil.
func (conn *serverConn) receive(m message, parseErr error, streamRequestID jsontext.Value) {
	switch {
	case parseErr != nil && m.isRequest():
		_ = conn.transport.send(conn.lifetime, errorResponse(m.ID, parseErr))
	case parseErr != nil:
		if m.Result == nil || !conn.completeRequest(
			errorResponse(m.ID, fmt.Errorf("the MCP server's response can't be used (%s)", parseErr.Error())),
		) {
			slog.Warn("pawl: ignored output of the MCP server", "error", parseErr)
		}
	case m.Method == "":
		conn.completeRequest(m)
	default:
		conn.forwardToClient(m, streamRequestID)
	}
}

// forwardToClient forwards a request or notification from the server. If it isn't clearly related to a pending request,
// it goes to onUnsolicited, and failing that, to the sender of the newest request. Progress with an unknown token
// never goes to that sender.
func (conn *serverConn) forwardToClient(m message, streamRequestID jsontext.Value) {
	switch {
	case m.isRequest():
		id, forClient := conn.serverRequests.add(m, conn.findSources(streamRequestID)...)
		if !forClient {
			conn.respondForClient(id, m.Method)
			return
		}
		m.ID = id
	case m.Method == "notifications/cancelled":
		if !conn.serverRequests.withdraw(m.Params) {
			conn.forwardSubscriptionEnd(m)
			return
		}
	case m.Method == "notifications/tools/list_changed":
		conn.holder.ClearToolCache()
	}
	x, certain := conn.findRelatedExchange(m, streamRequestID)
	if !certain && conn.onUnsolicited(m) {
		return
	}
	if x != nil {
		x.reply(m)
	}
}

// forwardSubscriptionEnd forwards the cancellation with which a server ends a client's subscription. It drops one that
// names anything else, because the client could mistake the connection's ID for one of its own.
func (conn *serverConn) forwardSubscriptionEnd(m message) {
	x := conn.exchangeOf(m.Params["requestId"])
	if x == nil || x.method != methodListen {
		return
	}
	m.Params["requestId"] = x.id
	x.restoreSubscriptionID(m.Params)
	x.reply(m)
}

// restoreSubscriptionID replaces the connection's ID with the sender's, in the _meta of a message's params or result.
func (x *exchange) restoreSubscriptionID(fields toolcall.Object) {
	if meta := toolcall.Fields(fields["_meta"]); meta[metaSubscription] != nil {
		meta[metaSubscription] = x.id
		fields["_meta"] = toolcall.JSON(meta)
	}
}

// findSources returns the contexts of the requests that may have caused a request from the server. Only an HTTP stream
// identifies one. Otherwise, they are all pending requests, so that a declined question never counts as a success.
func (conn *serverConn) findSources(streamRequestID jsontext.Value) (sources []context.Context) {
	if x := conn.exchangeOf(streamRequestID); x != nil {
		return []context.Context{x.senderCtx}
	}
	conn.mu.Lock()
	defer conn.mu.Unlock()
	for _, x := range conn.pending {
		sources = append(sources, x.senderCtx)
	}
	return sources
}

// The request that starts a subscription, and the _meta field in which the server's messages repeat that request's ID.
const (
	methodListen     = "subscriptions/listen"
	metaSubscription = toolcall.MetaProtocol + "subscriptionId"
)

// findRelatedExchange returns the pending request that m refers to by its subscription ID, progress token, or stream,
// and restores the client's own ID or token in m. If m has the connection's ID for a request that has ended, the result
// is nil and certain. Otherwise, without a match, certain is false, and the result is the newest request or nil.
func (conn *serverConn) findRelatedExchange(m message, streamRequestID jsontext.Value) (_ *exchange, certain bool) {
	meta, newest := m.meta(), int64(0)
	conn.mu.Lock()
	defer conn.mu.Unlock()
	if id := meta[metaSubscription]; id != nil {
		x := conn.pending[toolcall.DecodeOrZero[int64](id)]
		if x != nil {
			x.restoreSubscriptionID(m.Params)
		}
		return x, true
	}
	for number, x := range conn.pending {
		if x.token != nil && x.sentToken == string(m.Params["progressToken"]) {
			m.Params["progressToken"] = x.token
			return x, true
		}
		newest = max(newest, number)
	}
	if conn.replacesTokens && m.Params["progressToken"] != nil {
		return nil, true
	}
	if x := conn.pending[toolcall.DecodeOrZero[int64](streamRequestID)]; x != nil || m.Params["progressToken"] != nil {
		return x, x != nil
	}
	return conn.pending[newest], false
}

// shutDown ends the connection, and fails all pending requests with cause.
func (conn *serverConn) shutDown(cause error) {
	conn.mu.Lock()
	conn.stop(cause)
	numbers := slices.Collect(maps.Keys(conn.pending))
	conn.mu.Unlock()
	for _, number := range numbers {
		conn.completeRequest(errorResponse(toolcall.JSON(number), cause))
	}
}
