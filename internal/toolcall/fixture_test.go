package toolcall

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// fixture is a store, a holder, and an MCP server with the tools write and credit, on synctest's fake clock. A credit
// of up to 20 is auto-approved.
type fixture struct {
	*testing.T
	store   driver.Store
	gate    *pawl.Gate
	desk    *approvals.Desk
	options Options
	wrap    func(Backend) Backend // of the next holder; can be nil
	holder  *Holder
	log     bytes.Buffer

	mu       sync.Mutex
	calls    []Object // the params of each call that reached a tool
	tool     func(ctx context.Context, params Object) (jsontext.Value, error)
	toolList string // the tools' definitions, as a JSON array
}

func withFixture(t *testing.T, test func(*fixture)) {
	withFixtureOn(t, func(*testing.T) driver.Store { return must.Value(memstore.New(nil)) }, test)
}

func withFixtureOn(t *testing.T, open func(*testing.T) driver.Store, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t, store: open(t), toolList: `[{"name": "write"}, {"name": "credit"}]`}
		config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
		w.gate = must.Value(pawl.New(t.Context(), w.store, config))
		defer w.gate.Close()
		w.setRules(approvals.Rule{Kind: "mcp.credit"})
		w.options = Options{
			Name:   "files",
			Kinds:  map[string]string{"credit": "mcp.credit"},
			Wait:   time.Second,
			Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		}
		defer w.stop()
		test(w)
	})
}

// setRules sets the rules for credits above the free limit.
func (w *fixture) setRules(larger ...approvals.Rule) {
	w.desk = must.Value(approvals.New(w.Context(), w.gate, append(larger,
		approvals.Rule{Kind: "mcp.call", StartWithin: time.Hour},
		approvals.Rule{Kind: "mcp.credit", UpTo: "20", Amount: "arguments.amount", Free: true},
	)...))
}

// start stops the holder, if there is one, and starts another.
func (w *fixture) start() {
	w.stop()
	b := must.Value(NewLocalBackend(w.Context(), w.gate, w.desk, w.options))
	if w.wrap != nil {
		b = w.wrap(b)
	}
	w.holder = must.Value(New(w.Context(), b, w.options))
	w.holder.Start(w.serve)
}

func (w *fixture) stop() {
	if w.holder != nil {
		if err := w.holder.Close(); err != nil {
			w.Error(err)
		}
		w.holder = nil
	}
}

func (w *fixture) serve(ctx context.Context, method string, params Object) (jsontext.Value, error) {
	w.mu.Lock()
	tool, toolList := w.tool, w.toolList
	if method == "tools/call" {
		w.calls = append(w.calls, DecodeOrZero[Object](JSON(params)))
	}
	w.mu.Unlock()
	switch {
	case method == "tools/list":
		return []byte(`{"tools": ` + toolList + `}`), nil
	case tool != nil:
		return tool(ctx, params)
	}
	return textResult("done"), nil
}

// setTool sets what the tools do. For nil, they succeed.
func (w *fixture) setTool(tool func(context.Context, Object) (jsontext.Value, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tool = tool
}

func (w *fixture) respond(result jsontext.Value, err error) {
	w.setTool(func(context.Context, Object) (jsontext.Value, error) { return result, err })
}

func textResult(s string) jsontext.Value {
	return JSON(Object{"content": JSON([]jsontext.Value{textBlock(s)})})
}

func toolError(s string) jsontext.Value {
	return withField(textResult(s), "isError", JSON(true))
}

// callArgs returns the arguments of the calls so far.
func (w *fixture) callArgs() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []string
	for _, params := range w.calls {
		all = append(all, string(params["arguments"]))
	}
	return strings.Join(all, " ")
}

// firstMeta returns the _meta of the first call that reached a tool.
func (w *fixture) firstMeta() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.calls[0]["_meta"])
}

// advanceTime advances the clock, and waits until the holder is idle. A sleep alone would race with the holder's timers
// for the same instant.
func (w *fixture) advanceTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// reply is what an agent gets for a call.
type reply struct {
	result           Object
	err              error
	text, id, status string
	replayed         bool
}

func (w *fixture) send(ctx context.Context, c Call) reply {
	if w.holder == nil {
		w.start()
	}
	time.Sleep(time.Millisecond) // the clock of a bubble stands still otherwise
	c.Server = w.serve
	result, err := w.holder.Call(ctx, c)
	members := Fields(result)
	meta := Fields(members["_meta"])
	return reply{
		result:   members,
		err:      err,
		text:     textOf(members),
		id:       DecodeOrZero[string](meta["pawl/requestId"]),
		status:   DecodeOrZero[string](meta["pawl/status"]),
		replayed: DecodeOrZero[bool](meta["pawl/repeat"]),
	}
}

func paramsOf(tool, arguments string) Object {
	return Object{"name": JSON(tool), "arguments": []byte(arguments)}
}

func (w *fixture) try(tool, arguments string) reply {
	return w.send(w.Context(), Call{Params: paramsOf(tool, arguments)})
}

// call makes a call, and asserts its status.
func (w *fixture) call(status, tool, arguments string) reply {
	w.Helper()
	r := w.try(tool, arguments)
	if r.status != status {
		w.Fatalf("%s %s is %q, not %q: %s %v", tool, arguments, r.status, status, r.text, r.err)
	}
	return r
}

// callWithApproval makes a call that requires approval, lets Bob approve it, and calls again.
func (w *fixture) callWithApproval(status, tool, arguments string) reply {
	w.Helper()
	w.approve(w.call("waiting", tool, arguments).id)
	return w.call(status, tool, arguments)
}

// withRerun adds the againArgument to arguments that aren't empty.
func withRerun(id, arguments string) string {
	return fmt.Sprintf(`{%q:%q,%s`, againArgument, id, arguments[1:])
}

// bob returns an approver with additional permissions.
func (w *fixture) bob(rights ...string) *access.Session {
	gates := must.Value(access.New(w.Context(), w.gate, nil, pawl.Config{}, nil))
	return gates.WithDesk(w.desk).NewSession(access.Credential{
		Name:   "bob",
		Caller: driver.Caller{Principal: "bob"},
		Rights: append(rights, access.Approve),
	})
}

func (w *fixture) review(id string) approvals.Review {
	return must.Value(w.bob(access.Audit).Review(w.Context(), id, nil))
}

// warnings returns what an approver is told about the caller's other calls, on one line.
func (w *fixture) warnings(id string) string { return strings.Join(w.review(id).CallWarnings, " ") }

func (w *fixture) answer(id string, approve bool, rights ...string) {
	must.Value(w.bob(rights...).Answer(w.Context(), api.Answer{Seen: w.review(id).Seen, Approve: &approve}))
}

func (w *fixture) approve(ids ...string) {
	for _, id := range ids {
		w.answer(id, true)
	}
}

func (w *fixture) equal(what string, got, want any) {
	w.Helper()
	if got != want {
		w.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (w *fixture) wantText(text string, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.Errorf("%q is missing in: %.2000s", part, text)
		}
	}
}

func (w *fixture) wantNoText(text string, parts ...string) {
	w.Helper()
	if slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) }) {
		w.Errorf("none of %q must be in: %.2000s", parts, text)
	}
}
