// Package audience lets shared code name an option as the reader of a message spells it: MayStillRun in Go,
// --may-still-run in a shell, and may_still_run in the HTTP API.
//
// An entry point records its [Audience] with [NewContext], and a client passes it to the server as its User-Agent. Code
// that builds a message selects a spelling with [Text.For]. The audience affects only wording, never a decision.
package audience

import (
	"cmp"
	"context"
)

// An Audience is the interface through which the reader uses Pawl. Its value is the User-Agent of that interface's
// client. Any other value means a user of the plain HTTP API.
type Audience string

// The audiences.
const (
	Go         Audience = "pawl-client (go)"
	Command    Audience = "pawl-client (command)"
	Python     Audience = "pawl-client (python)"
	TypeScript Audience = "pawl-client (typescript)"
	Console    Audience = "pawl-console"
)

type contextKey struct{}

// NewContext returns a copy of ctx that carries a.
func NewContext(ctx context.Context, a Audience) context.Context {
	return context.WithValue(ctx, contextKey{}, a)
}

// Of returns the audience that ctx carries. The default is Go.
func Of(ctx context.Context) Audience {
	if a, ok := ctx.Value(contextKey{}).(Audience); ok {
		return a
	}
	return Go
}

// A Text is a part of a message, with a spelling for each audience. Go and Command are required. HTTP defaults to
// Command, which suits a setting that only the server's operator can change. The others default to HTTP.
type Text struct {
	Go, Command, HTTP, Python, TypeScript, Console string
}

// For returns the spelling for a.
func (t Text) For(a Audience) string {
	fallback := cmp.Or(t.HTTP, t.Command)
	switch a {
	case Go:
		return t.Go
	case Command:
		return t.Command
	case Python:
		return cmp.Or(t.Python, fallback)
	case TypeScript:
		return cmp.Or(t.TypeScript, fallback)
	case Console:
		return cmp.Or(t.Console, fallback)
	}
	return fallback
}
