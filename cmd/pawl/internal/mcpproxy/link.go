package mcpproxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// transport carries messages to an MCP server, and gives those of the server to a link.
type transport interface {
	send(ctx context.Context, m message) error // ctx ends when no response is wanted any more
	close()
}

// link is one connection to the MCP server. It numbers the requests anew, because those of the proxy and of clients share it.
type link struct {
	transport transport
	holder    *toolcall.Holder
	unasked   func(message) bool // takes a message that belongs to no request, if it can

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
	reply     func(message) // gets the server's messages about the request, and last its response
	release   func()
}

// start sends a request. If ctx ends before the response, the server is told, and reply gets an error.
func (l *link) start(ctx context.Context, m message, reply func(message)) {
	meta := m.meta()
	x := &exchange{id: m.ID, token: meta["progressToken"], reply: reply}
	l.mu.Lock()
	if l.open.Err() != nil || ctx.Err() != nil {
		l.mu.Unlock()
		reply(failure(x.id, toolcall.ErrNotSent))
		return
	}
	l.last++
	number := l.last
	if m.ID = toolcall.JSON(number); x.token != nil && meta[toolcall.MetaVersion] != nil { // such clients can share a link
		meta["progressToken"] = m.ID
		m.Params["_meta"] = toolcall.JSON(meta)
	}
	stop := context.AfterFunc(ctx, func() { l.cancel(ctx, number) })
	x.sentToken, x.release, l.pending[number] = string(meta["progressToken"]), func() { stop() }, x
	l.mu.Unlock()
	if err := l.transport.send(ctx, m); err != nil {
		l.finish(failure(m.ID, err))
	}
}

// cancellation is the cause of a request's end, with the params of the client's notification.
type cancellation struct{ params toolcall.Object }

func (*cancellation) Error() string { return "the client canceled the request" }

func (l *link) cancel(ctx context.Context, number int64) {
	params := toolcall.Object{}
	if c, ok := errors.AsType[*cancellation](context.Cause(ctx)); ok {
		params = maps.Clone(c.params)
	}
	if params["requestId"] = toolcall.JSON(number); l.finish(failure(params["requestId"], ctx.Err())) {
		_ = l.transport.send(l.open, message{Method: "notifications/cancelled", Params: params}) // it is only a hint
	}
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
func (l *link) call(ctx context.Context, method string, params toolcall.Object, about func(message)) (jsontext.Value, error) {
	response := make(chan message, 1)
	l.start(ctx, message{Method: method, Params: params}, func(m message) {
		if m.Method == "" {
			response <- m
		} else {
			about(m)
		}
	})
	m := <-response
	if m.lost == nil && m.Error != nil {
		return nil, new(toolcall.Read[toolcall.Error](m.Error))
	}
	return m.Result, m.lost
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
		if m.Method == "notifications/tools/list_changed" {
			l.holder.Forget()
		}
		if x, certain := l.subject(m, during); certain || !l.unasked(m) && x != nil {
			x.reply(m)
		}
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
