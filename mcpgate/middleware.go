package mcpgate

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// middleware translates between the SDK's types and a holder.
type middleware struct {
	holder *toolcall.Holder
	server *mcp.Server
	next   mcp.MethodHandler
	caller func(*mcp.CallToolRequest) pawl.Caller
}

func add(ctx context.Context, server *mcp.Server, b toolcall.Backend, o Options) (io.Closer, error) {
	if server == nil {
		return nil, driver.Errorf(driver.ErrMisconfigured, "mcpgate needs an MCP server")
	}
	holder, err := toolcall.New(ctx, b, o.shared())
	if err != nil {
		return nil, err
	}
	m := &middleware{holder: holder, server: server, caller: o.Caller}
	server.AddReceivingMiddleware(func(next mcp.MethodHandler) mcp.MethodHandler {
		m.next = next
		return m.handle
	})
	server.AddSendingMiddleware(mergeProgress)
	holder.Start(m.withoutClient)
	return holder, nil
}

func (m *middleware) handle(ctx context.Context, method string, r mcp.Request) (mcp.Result, error) {
	if call, ok := r.(*mcp.CallToolRequest); ok {
		return m.call(ctx, call)
	}
	result, err := m.next(ctx, method, r)
	if method != "tools/list" || err != nil {
		return result, err
	}
	listed, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	return decode[mcp.ListToolsResult](m.holder.Listed(listed))
}

func (m *middleware) call(ctx context.Context, r *mcp.CallToolRequest) (mcp.Result, error) {
	values := context.WithoutCancel(ctx)
	server := func(limit context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		return m.send(withValues{limit, values}, r.Session, r.Extra, method, params)
	}
	free, err := m.holder.Free(ctx, server, r.Params.Name)
	if err != nil {
		return nil, forClient(err)
	}
	if free {
		return m.next(ctx, "tools/call", r)
	}
	params, err := json.Marshal(r.Params)
	if err != nil {
		return nil, err
	}
	call := toolcall.Call{Params: toolcall.Members(params), Server: server, From: m.from(r)}
	if info := r.ClientInfo(); info != nil {
		call.Client = toolcall.Client{Name: info.Name, Version: info.Version}
	}
	call.Progress = toolcall.NewProgress(call.Params, func(params toolcall.Object) {
		notification, err := decode[mcp.ProgressNotificationParams](toolcall.JSON(params))
		if err == nil && ctx.Err() == nil {
			_ = r.Session.NotifyProgress(ctx, notification) // it is only a hint
		}
	})
	values = context.WithValue(values, progressKey{}, call.Progress)
	result, err := m.holder.Call(ctx, call)
	if err != nil {
		return nil, forClient(err)
	}
	return decode[mcp.CallToolResult](result)
}

// forClient returns an error as the SDK sends it.
func forClient(err error) error {
	if e, ok := errors.AsType[*toolcall.Error](err); ok {
		return &jsonrpc.Error{Code: e.Code, Message: e.Message, Data: json.RawMessage(e.Data)}
	}
	return err
}

// progressKey is the key of a held call's *toolcall.Progress in the context of its handler.
type progressKey struct{}

// mergeProgress is middleware for what the server sends. A handler's progress must go on where the holder's ended.
func mergeProgress(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, r mcp.Request) (mcp.Result, error) {
		progress, _ := ctx.Value(progressKey{}).(*toolcall.Progress)
		if progress == nil || method != "notifications/progress" {
			return next(ctx, method, r)
		}
		params, err := json.Marshal(r.GetParams())
		if err != nil {
			return nil, err
		}
		progress.Send(toolcall.Members(params))
		return nil, nil
	}
}

// withValues lets a tool that runs after its request has ended see what other middleware put into the request's context.
type withValues struct {
	context.Context
	values context.Context
}

func (c withValues) Value(key any) any { return c.values.Value(key) }

func (m *middleware) from(r *mcp.CallToolRequest) api.From {
	var c pawl.Caller
	if m.caller != nil {
		c = m.caller(r)
	} else if r.Extra != nil && r.Extra.TokenInfo != nil {
		c.Principal = r.Extra.TokenInfo.UserID
	}
	return api.By(pawl.Caller{Principal: c.Principal, Tenant: c.Tenant, IdentityProvider: c.IdentityProvider})
}

// withoutClient sends a request of an earlier process. Handlers expect a session, so it gets one of its own.
func (m *middleware) withoutClient(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
	ours, theirs := mcp.NewInMemoryTransports()
	peer, err := theirs.Connect(ctx)
	if err != nil {
		return nil, toolcall.ErrNotSent
	}
	_ = peer.Close() // so that a question to the client fails immediately
	state := &mcp.ServerSessionState{InitializeParams: &mcp.InitializeParams{ClientInfo: &mcp.Implementation{Name: "pawl"}, Capabilities: &mcp.ClientCapabilities{}}}
	session, err := m.server.Connect(ctx, ours, &mcp.ServerSessionOptions{State: state})
	if err != nil {
		return nil, toolcall.ErrNotSent
	}
	defer session.Close()
	return m.send(ctx, session, &mcp.RequestExtra{}, method, params)
}

// send is a toolcall.Server. A handler can ignore its context, and must not hold up its caller's other calls then.
func (m *middleware) send(
	ctx context.Context, s *mcp.ServerSession, extra *mcp.RequestExtra, method string, params toolcall.Object,
) (jsontext.Value, error) {
	var r mcp.Request = &mcp.ListToolsRequest{Session: s, Extra: extra, Params: &mcp.ListToolsParams{}}
	if method == "tools/call" {
		r = &mcp.CallToolRequest{Session: s, Extra: extra, Params: &mcp.CallToolParamsRaw{}}
	}
	if json.Unmarshal(toolcall.JSON(params), r.GetParams()) != nil {
		return nil, toolcall.ErrNotSent
	}
	if method != "tools/call" {
		return m.run(ctx, method, r)
	}
	var result jsontext.Value
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = m.run(ctx, method, r)
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		return nil, &toolcall.Late{Wait: func(context.Context) (jsontext.Value, error) {
			<-done // Close waits for the handlers that run
			return result, err
		}}
	}
}

// run calls the server's handler.
func (m *middleware) run(ctx context.Context, method string, r mcp.Request) (_ jsontext.Value, err error) {
	defer func() { // outer middleware can't recover on this goroutine
		if recover() != nil {
			err = &toolcall.Error{Code: toolcall.CodeInternal, Message: "the handler panicked"}
		}
	}()
	result, err := m.next(ctx, method, r)
	called, _ := result.(*mcp.CallToolResult)
	switch refused, ok := errors.AsType[*jsonrpc.Error](err); {
	case ctx.Err() != nil && (err != nil || called != nil && called.IsError): // a tool that was interrupted proves nothing
		return nil, ctx.Err()
	case ok:
		return nil, &toolcall.Error{Code: refused.Code, Message: refused.Message, Data: jsontext.Value(refused.Data)}
	case err != nil:
		return nil, &toolcall.Error{Code: toolcall.CodeInternal, Message: err.Error()}
	}
	return json.Marshal(result)
}

func decode[T any](b []byte) (*T, error) {
	result := new(T)
	return result, json.Unmarshal(b, result)
}
