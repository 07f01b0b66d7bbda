// Package toolcall holds the calls of MCP tools until people approve them, and runs each once. It is what pawl mcp and package
// mcpgate share, and knows no transport. All that must outlast a crash is in the requests for approval.
package toolcall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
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

// Agent is the principal that asks, unless a credential or a call names another one.
const Agent = "mcp-agent"

// LocalRule is the rule of a proxy without a configuration. It has a kind of its own, so that it can't replace a stricter rule.
func LocalRule() approvals.Rule {
	return approvals.Rule{Kind: rules.ToolKinds + "local", StartWithin: time.Hour}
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
	session := gates.WithDesk(desk).As(access.Credential{
		Name:   Agent,
		Caller: driver.Caller{Principal: Agent},
		Rights: []string{access.Execute, access.OnBehalf, access.Audit},
	})
	return local{session}, nil
}

// local is the backend for a gate in this process.
type local struct{ *access.Session }

// AwaitReview implements awaiter.
func (l local) AwaitReview(ctx context.Context, id string, c *api.Caller, patience time.Duration) (approvals.Review, error) {
	return l.WaitForReview(ctx, id, c, access.Patience{Limit: patience})
}

// Holder holds the tool calls of one MCP server. Create it with [New].
type Holder struct {
	options Options
	backend Backend
	server  Server // for the calls of other processes

	open    context.Context // ends with Close
	stop    context.CancelFunc
	work    sync.WaitGroup
	scanned chan struct{} // is closed after the first attempt to read the earlier requests
	checked sync.Once     // the names in the options, against the server's tools

	undelivered undelivered
	late        atomic.Int32 // calls whose response can still come after their timeout

	mu          sync.Mutex
	unread      error               // why the earlier requests haven't been read yet
	scannedUpTo time.Time           // when the newest request of the last scan was asked
	tools       map[string]tool     // as the server last listed them
	jobs        map[string]*job     // by operation
	started     int                 // jobs so far
	running     map[identity]*job   // that has each caller's turn
	latest      map[string]int      // the highest number of each action that has several requests
	elsewhere   map[string]sighting // by action
}

// New returns a holder, or ErrMisconfigured. Call Start next.
func New(ctx context.Context, b Backend, o Options) (*Holder, error) {
	o, err := o.filled()
	if err != nil {
		return nil, err
	}
	h := &Holder{
		options:   o,
		backend:   b,
		scanned:   make(chan struct{}),
		tools:     map[string]tool{},
		jobs:      map[string]*job{},
		running:   map[identity]*job{},
		latest:    map[string]int{},
		elsewhere: map[string]sighting{},
	}
	h.open, h.stop = context.WithCancel(context.WithoutCancel(ctx))
	return h, nil
}

// Start finishes the requests of earlier and other processes on a server, until Close.
func (h *Holder) Start(s Server) {
	h.server = s
	h.work.Go(h.scanning)
}

// Close starts no more tools, and waits for those that run. Requests stay open.
func (h *Holder) Close() error {
	h.mu.Lock()
	h.stop()
	h.mu.Unlock()
	return core.WaitFor(&h.work, h.options.Timeout+time.Minute)
}
