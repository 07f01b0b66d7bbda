package toolcall

import (
	"context"
	"errors"

	"github.com/go-json-experiment/json/jsontext"
)

// Server sends one request to an MCP server, and returns its result. If ctx ends first, it tells the server to stop.
// All requests for one call of a tool have the same ctx, which ends when that call is over.
//
// The error is an *Error if the server answered with one, and can be a *Late if ctx ended during a tool's call.
type Server func(ctx context.Context, method string, params Object) (jsontext.Value, error)

// ErrNotSent is the error of a [Server] that didn't send any of the request.
var ErrNotSent = errors.New("the MCP server can't be reached")

// Error is an error of JSON-RPC.
type Error struct {
	Code    int64          `json:"code"`
	Message string         `json:"message"`
	Data    jsontext.Value `json:"data,omitzero"`

	// Status is 401, 403, or 429 if the server refused the request with that HTTP status. Message then names it too.
	Status int `json:"-"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// The codes of JSON-RPC.
const (
	CodeParse    = -32700
	CodeRequest  = -32600
	CodeParams   = -32602
	CodeInternal = -32603
)

// IsForClient reports whether MCP itself defines a code. The client then does something, such as opening the page for
// signing in, and sends the same call again.
func IsForClient(code int64) bool { return code <= -32020 && code >= -32099 }

// Late is the error of a [Server] whose context ended while a tool ran. Many tools go on all the same.
type Late struct {
	// Wait returns the response, or an error if ctx ends or none can come any more. It must be called exactly once.
	Wait func(ctx context.Context) (jsontext.Value, error)
}

// Error says that there is no response yet.
func (*Late) Error() string { return "the MCP server didn't answer in time" }
