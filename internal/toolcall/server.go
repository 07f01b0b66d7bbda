package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"errors"
)

// A Server sends one request to an MCP server and returns its result. If ctx ends first, it sends the server a
// cancellation. All requests for one tool call share one ctx, which ends when that call is over.
//
// The error is an [*Error] if the server responded with one. It can be a [*StillRunningError] if ctx ended during a
// tool call.
type Server func(ctx context.Context, method string, params Object) (jsontext.Value, error)

// ErrNotSent is returned by a [Server] that sent no part of the request, so that a retry is safe.
var ErrNotSent = errors.New("the MCP server can't be reached")

// Error is a JSON-RPC error object.
type Error struct {
	Code    int64          `json:"code"`
	Message string         `json:"message"`
	Data    jsontext.Value `json:"data,omitzero"`

	// Status is 401, 403, or 429 if the server rejected the request with that HTTP status. Message then includes it.
	Status int `json:"-"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Standard JSON-RPC error codes.
const (
	CodeParse    = -32700
	CodeRequest  = -32600
	CodeParams   = -32602
	CodeInternal = -32603
)

// IsClientHandled reports whether code is in the range that MCP defines. The client handles such an error itself, for
// example by opening a sign-in page, and then retries the call.
func IsClientHandled(code int64) bool { return code <= -32020 && code >= -32099 }

// StillRunningError is returned by a [Server] whose context ended while a tool was running. Many tools ignore
// cancellation, so a response can still arrive.
type StillRunningError struct {
	// Wait returns the response, or an error if ctx ends or no response can arrive. It must be called exactly once.
	Wait func(ctx context.Context) (jsontext.Value, error)
}

// Error reports that there is no response yet.
func (*StillRunningError) Error() string { return "the MCP server didn't answer in time" }
