package mcpproxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// transport carries messages to an MCP server, and gives those of the server to a link.
type transport interface {
	send(ctx context.Context, m message) error // after ctx ends, the message must not leave any more
	close()
}

// pollEvery is the pace of waits for a condition that no channel signals.
const pollEvery = 20 * time.Millisecond

// link is one connection to the MCP server. It numbers the requests anew, because those of the proxy and of clients share it.
type link struct {
	transport transport
	holder    *toolcall.Holder
	unasked   func(message) bool // takes a message that belongs to no request, if it can
	questions questions

	open context.Context // its cause says why the link ended
	stop context.CancelCauseFunc

	mu      sync.Mutex
	last    int64
	pending map[int64]*exchange
}

// exchange is a request that the server hasn't answered.
type exchange struct {
	id, token jsontext.Value // the sender's own ID and progress token
	sentToken string
	reply     func(message)   // gets the server's messages about the request, and last its response
	wanted    context.Context // ends when reply gets the response
	release   func()
}

// start sends a request. If ctx ends before the response, the server is told, and reply gets an error.
func (l *link) start(ctx context.Context, m message, reply func(message)) {
	l.begin(ctx, m, reply, func(id jsontext.Value) {
		if l.finish(failure(id, ctx.Err())) {
			l.tellToStop(ctx, id)
		}
	})
}

// begin sends a request. If ctx ends before the response, it calls interrupted with the ID that the server knows.
func (l *link) begin(ctx context.Context, m message, reply func(message), interrupted func(id jsontext.Value)) {
	meta := m.meta()
	x := &exchange{id: m.ID, token: meta["progressToken"], reply: reply}
	l.mu.Lock()
	if l.open.Err() != nil || ctx.Err() != nil {
		l.mu.Unlock()
		reply(failure(x.id, toolcall.ErrNotSent))
		return
	}
	l.last++
	m.ID = toolcall.JSON(l.last)
	if x.token != nil && meta[toolcall.MetaVersion] != nil { // such clients can share a link
		meta["progressToken"] = m.ID
		m.Params["_meta"] = toolcall.JSON(meta)
	}
	x.sentToken = string(meta["progressToken"])
	wanted, answered := context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, func() { interrupted(m.ID) })
	x.wanted = wanted
	x.release = func() {
		stop()
		answered()
	}
	l.pending[l.last] = x
	l.mu.Unlock()
	if err := l.transport.send(ctx, m); err != nil {
		l.finish(failure(m.ID, err))
	}
}

// exchangeOf returns the open request with the ID that the server knows, or nil.
func (l *link) exchangeOf(id jsontext.Value) *exchange {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending[toolcall.Read[int64](id)]
}

// cancellation is the cause of a request's end, with the params of the client's notification.
type cancellation struct{ params toolcall.Object }

func (*cancellation) Error() string { return "the client canceled the request" }

// tellToStop cancels a request whose context has ended.
func (l *link) tellToStop(ended context.Context, id jsontext.Value) {
	params := toolcall.Object{}
	if c, ok := errors.AsType[*cancellation](context.Cause(ended)); ok {
		params = maps.Clone(c.params)
	}
	params["requestId"] = id
	_ = l.transport.send(l.open, message{Method: "notifications/cancelled", Params: params}) // it is only a hint
}

// finish passes a response on, and reports whether its request was waiting.
func (l *link) finish(m message) bool {
	number := toolcall.Read[int64](m.ID)
	l.mu.Lock()
	x := l.pending[number]
	delete(l.pending, number)
	l.mu.Unlock()
	if x != nil {
		x.release()
		m.ID = x.id
		x.reply(m)
	}
	return x != nil
}

// call sends a request of the proxy, and waits for its response. about gets the server's other messages about it.
// If ctx ends while a tool runs, the error is a *toolcall.Late.
func (l *link) call(ctx context.Context, method string, params toolcall.Object, about func(message)) (jsontext.Value, error) {
	request := message{Method: method, Params: params}
	response := make(chan message, 1)
	reply := func(m message) {
		if m.Method == "" {
			response <- m
		} else {
			about(m)
		}
	}
	if method != "tools/call" && method != "tasks/result" {
		l.start(ctx, request, reply)
		return (<-response).outcome()
	}
	overdue := make(chan jsontext.Value, 1)
	l.begin(ctx, request, reply, func(id jsontext.Value) {
		overdue <- id
		l.tellToStop(ctx, id)
	})
	select {
	case m := <-response:
		return m.outcome()
	case id := <-overdue:
		return nil, &toolcall.Late{Wait: func(ctx context.Context) (jsontext.Value, error) {
			defer context.AfterFunc(ctx, func() { l.finish(failure(id, ctx.Err())) })()
			return (<-response).outcome()
		}}
	}
}

// outcome returns what a response says.
func (m message) outcome() (jsontext.Value, error) {
	switch {
	case m.lost != nil:
		return nil, m.lost
	case m.Error != nil:
		return nil, new(toolcall.Read[toolcall.Error](m.Error))
	}
	return m.Result, nil
}

// receive passes on a message of the server. during is the ID of the request on whose stream it came, or nil.
func (l *link) receive(m message, broken error, during jsontext.Value) {
	switch {
	case broken != nil && m.isRequest():
		_ = l.transport.send(l.open, failure(m.ID, broken))
	case broken != nil:
		if m.Result == nil || !l.finish(failure(m.ID, fmt.Errorf("the MCP server's response can't be used (%v)", broken))) {
			slog.Warn("pawl: ignored output of the MCP server", "error", broken)
		}
	case m.Method == "":
		l.finish(m)
	default:
		l.passOn(m, during)
	}
}

// passOn gives a request or a notification of the server to the client.
func (l *link) passOn(m message, during jsontext.Value) {
	switch {
	case m.isRequest():
		id, forClient := l.questions.add(m)
		if !forClient {
			l.answerForClient(id, m.Method)
			return
		}
		m.ID = id
	case m.Method == "notifications/cancelled":
		l.questions.withdraw(m.Params)
	case m.Method == "notifications/tools/list_changed":
		l.holder.Forget()
	}
	if x, certain := l.subject(m, during); certain || !l.unasked(m) && x != nil {
		x.reply(m)
	}
}

const metaSubscription = toolcall.MetaProtocol + "subscriptionId"

// subject returns the request that a message is about, and restores its sender's names in the message. If that isn't certain, it
// returns the newest request, or nil.
func (l *link) subject(m message, during jsontext.Value) (_ *exchange, certain bool) {
	meta, newest := m.meta(), int64(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.pending[toolcall.Read[int64](meta[metaSubscription])]; x != nil {
		meta[metaSubscription] = x.id
		m.Params["_meta"] = toolcall.JSON(meta)
		return x, true
	}
	for number, x := range l.pending {
		if x.token != nil && x.sentToken == string(m.Params["progressToken"]) {
			m.Params["progressToken"] = x.token
			return x, true
		}
		newest = max(newest, number)
	}
	if x := l.pending[toolcall.Read[int64](during)]; x != nil || m.Params["progressToken"] != nil {
		return x, x != nil
	}
	return l.pending[newest], false
}

// end answers all requests with an error.
func (l *link) end(cause error) {
	l.mu.Lock()
	l.stop(cause)
	numbers := slices.Collect(maps.Keys(l.pending))
	l.mu.Unlock()
	for _, number := range numbers {
		l.finish(failure(toolcall.JSON(number), cause))
	}
}
