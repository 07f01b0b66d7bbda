// Package toolcall holds the calls of MCP tools until people approve them, and runs each once. It is what pawl mcp and package
// mcpgate share, and knows no transport. All that must outlast a crash is in the requests for approval.
package toolcall

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
	"github.com/pawl-go/pawl/timings"
)

// Backend has the calls of an access.Session: in this process, or on a server.
type Backend interface {
	worker.Admitter
	worker.Backend

	// Ask creates a request, or repeats it.
	Ask(context.Context, api.Ask) (api.Waiting, error)
	// Review returns one request.
	Review(ctx context.Context, id string, c *api.Caller) (approvals.Review, error)
	// Reviews lists requests.
	Reviews(context.Context, approvals.Filter, *api.Caller) (api.ReviewList, error)
	// ResumeTask takes over a stalled call.
	ResumeTask(ctx context.Context, id string, from api.From) (api.Resumed, error)
}

// Server sends one request to an MCP server, and returns its result. The error is an *Error if the server answered with one.
type Server func(ctx context.Context, method string, params Object) (jsontext.Value, error)

// ErrNotSent is the error of a [Server] that didn't send any of the request.
var ErrNotSent = errors.New("the MCP server can't be reached")

// Error is an error of JSON-RPC.
type Error struct {
	Code    int64  `json:"code"`
	Message string `json:"message"`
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

// Agent is the principal that asks, unless a credential or a call names another one.
const Agent = "mcp-agent"

// LocalRule is the rule of a proxy without a configuration. It has a kind of its own, so that it can't replace a stricter rule.
func LocalRule() approvals.Rule {
	return approvals.Rule{Kind: api.ToolKinds + "local", StartWithin: time.Hour}
}

// Options are those of mcpgate.Options, and three for the proxy.
type Options struct {
	Name                               string
	Free, Idempotent, ErrorMeansFailed []string
	Kinds                              map[string]string
	Wait, RepeatWithin, Timeout        time.Duration
	Console                            string
	Logger                             *slog.Logger

	Kind    string // of the tools that aren't in Kinds; the default is mcp.call
	Command string // with which people find the requests
	Origin  string // ends each request's Why; a request from another origin runs here only if the agent calls again
}

// filled returns the options with their defaults, or ErrMisconfigured.
func (o Options) filled() (Options, error) {
	o.Kind, o.Logger = cmp.Or(o.Kind, api.ToolKinds+"call"), cmp.Or(o.Logger, slog.Default())
	o.Wait = cmp.Or(o.Wait, 45*time.Second) // clients drop a call after 60 seconds
	o.RepeatWithin, o.Timeout = cmp.Or(o.RepeatWithin, time.Hour), cmp.Or(o.Timeout, 2*time.Minute)
	if err := rules.CheckID("the MCP server's name", o.Name); err != nil {
		return o, driver.Errorf(driver.ErrMisconfigured, "%v", err)
	}
	if min(o.Wait, o.RepeatWithin, o.Timeout) < 0 {
		return o, driver.Errorf(driver.ErrMisconfigured, "the times to wait, for repeats, and for a call must be positive")
	}
	for _, pattern := range o.patterns() {
		if _, err := path.Match(pattern, ""); err != nil {
			return o, driver.Errorf(driver.ErrMisconfigured, "%q must be the name of a tool, or a pattern such as list_*", pattern)
		}
	}
	for _, kind := range o.kinds() {
		if rules.CheckKind(kind) != nil || !strings.HasPrefix(kind, api.ToolKinds) {
			return o, driver.Errorf(driver.ErrMisconfigured, "the kind %q of a tool must be lowercase and begin with %q, such as mcp.credit", kind, api.ToolKinds)
		}
	}
	return o, nil
}

func (o Options) patterns() []string { return slices.Concat(o.Free, o.Idempotent, o.ErrorMeansFailed) }

func (o Options) kinds() []string { return append(slices.Sorted(maps.Values(o.Kinds)), o.Kind) }

func matches(tool string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		ok, _ := path.Match(p, tool) // filled has checked it
		return ok
	})
}

// Local returns the backend for a gate in this process. It can ask for any caller, and can't answer.
func Local(ctx context.Context, gate *pawl.Gate, desk *approvals.Desk, o Options) (Backend, error) {
	o, err := o.filled()
	if err != nil {
		return nil, err
	}
	each, kinds := timings.Kind{CallTimeout: o.Timeout}, map[string]timings.Kind{}
	if len(o.Idempotent) > 0 { // the holder asks for a second permission only for these tools
		each.Provider = timings.Provider{AtomicKeys: true, SameParameters: true, KeepsKeysFor: time.Hour, ClockDifference: time.Minute}
	}
	for _, kind := range o.kinds() {
		kinds[kind] = each
	}
	gates, err := access.New(ctx, gate, nil, pawl.Config{Logger: o.Logger}, kinds)
	if err != nil {
		return nil, err
	}
	return gates.WithDesk(desk).As(access.Credential{
		Name: Agent, Caller: driver.Caller{Principal: Agent}, Rights: []string{access.Execute, access.OnBehalf, access.Audit},
	}), nil
}

// Holder holds the tool calls of one MCP server. Create it with [New].
type Holder struct {
	options Options
	backend Backend

	open    context.Context // ends with Close
	stop    context.CancelFunc
	work    sync.WaitGroup
	scanned chan struct{} // is closed after the first attempt to read the earlier requests
	checked sync.Once     // the names in the options, against the server's tools

	mu     sync.Mutex
	unread error           // why the earlier requests haven't been read yet
	tools  map[string]tool // as the server last listed them
	jobs   map[string]*job // by operation
	latest map[string]int  // the highest number of each action that has several requests
}

// New returns a holder, or ErrMisconfigured. Call Start next.
func New(ctx context.Context, b Backend, o Options) (*Holder, error) {
	o, err := o.filled()
	if err != nil {
		return nil, err
	}
	h := &Holder{options: o, backend: b, scanned: make(chan struct{}), tools: map[string]tool{}, jobs: map[string]*job{}, latest: map[string]int{}}
	h.open, h.stop = context.WithCancel(context.WithoutCancel(ctx))
	return h, nil
}

// Start finishes the requests of earlier and other processes on a server, until Close.
func (h *Holder) Start(s Server) { h.work.Go(func() { h.scanning(s) }) }

// Close starts no more tools, and waits for those that run. Requests stay open.
func (h *Holder) Close() error {
	h.mu.Lock()
	h.stop()
	h.mu.Unlock()
	return core.WaitFor(&h.work, h.options.Timeout+time.Minute)
}

// Call returns the result of a tools/call that isn't free: the tool's, or one that says why there is none yet. If ctx ends, the
// request stays open, because clients also cancel a call when they are tired of waiting.
func (h *Holder) Call(ctx context.Context, s Server, from api.From, params Object) jsontext.Value {
	waited := wait.Start()
	waiting, cancel := context.WithTimeout(ctx, h.options.Wait)
	defer cancel()
	arguments := params["arguments"]
	if len(arguments) == 0 || arguments.Kind() == 'n' {
		arguments = []byte("{}")
	}
	a, again, err := h.actionOf(from, Read[string](params["name"]), arguments)
	if err != nil {
		return h.refusal(err).encode(params)
	}
	r, err := h.ask(ctx, a, again)
	switch {
	case err != nil:
		return h.refusal(err).encode(params)
	case !inProgress(r):
		return h.answer(progress{request: r}).encode(params)
	}
	j := h.follow(a, r, visit{waiting: waiting, waited: waited, server: s, params: params})
	for inputs := j.inputsFor(params); ; inputs = nil {
		select {
		case inputs <- params:
			continue
		case question := <-j.questions:
			return question
		case <-j.done:
		case <-waiting.Done():
		}
		return h.answer(j.take()).encode(params)
	}
}
