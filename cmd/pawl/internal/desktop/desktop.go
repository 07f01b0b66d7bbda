// Package desktop shows a desktop notification when an agent's tool call requires approval.
//
// [Start] returns a [Notifier], which batches the calls. The show_*.go files display a notification on each platform.
package desktop

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/wait"
)

// Timings of notifications.
const (
	burstGap     = 500 * time.Millisecond // calls that are closer together share a notification
	maxBurstGaps = 10                     // a continuous burst is shown after this many burstGaps
	minInterval  = 3 * time.Second        // between two notifications
	showTimeout  = 10 * time.Second       // the notification service can hang
)

// maxListedTools limits the tool names in one notification.
const maxListedTools = 3

// A Notifier notifies the user of pending tool calls. Waiting adds a call to the current burst, and wakes a background
// goroutine that shows one notification per burst. If notifications fail, only the first failure is logged.
type Notifier struct {
	show    func(ctx context.Context, title, body string) error
	logger  *slog.Logger
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	pending burst
}

// A burst collects the calls for the next notification.
type burst struct {
	calls int
	tools []string // distinct names; one beyond maxListedTools indicates that there are more
}

// Start returns a Notifier, which the caller must close. It doesn't contact the desktop until the first notification.
func Start(logger *slog.Logger) *Notifier { return start(show, logger) }

func start(show func(ctx context.Context, title, body string) error, logger *slog.Logger) *Notifier {
	ctx, stop := context.WithCancel(context.Background())
	n := &Notifier{show: show, logger: logger, wake: make(chan struct{}, 1), stop: stop}
	n.running.Go(func() { n.run(ctx) })
	return n
}

// Close cancels any notification in progress, and waits for the background goroutine and its helper process to exit.
func (n *Notifier) Close() {
	n.stop()
	n.running.Wait()
}

// unsafeChars matches the characters of a tool name that a desktop could interpret as markup, or that could make the
// name look like Pawl's own text.
var unsafeChars = regexp.MustCompile(`[^\w.-]`)

// Waiting queues a notification that a call to tool requires approval. It never blocks.
func (n *Notifier) Waiting(tool string) {
	name := unsafeChars.ReplaceAllString(fmt.Sprintf("%.40s", tool), "_")
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending.calls++
	if len(n.pending.tools) <= maxListedTools && !slices.Contains(n.pending.tools, name) {
		n.pending.tools = append(n.pending.tools, name)
	}
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func (n *Notifier) run(ctx context.Context) {
	logged := false
	for n.awaitBurst(ctx) {
		title, body := n.takeBurst().formatNotification()
		showCtx, cancel := context.WithTimeout(ctx, showTimeout)
		err := n.show(showCtx, title, body)
		cancel()
		if err != nil && !logged && ctx.Err() == nil {
			logged = true
			n.logger.Info("pawl: cannot show a desktop notification; use pawl approvals --watch", "error", err)
		}
		wait.Sleep(ctx, minInterval)
	}
}

// awaitBurst waits for a call, and then for a burstGap without further calls, up to maxBurstGaps times. It returns
// false if the notifier is closed.
func (n *Notifier) awaitBurst(ctx context.Context) bool {
	select {
	case <-n.wake:
	case <-ctx.Done():
		return false
	}
	for range maxBurstGaps {
		if !wait.Sleep(ctx, burstGap) {
			return false
		}
		if !n.consumeWake() {
			break
		}
	}
	return true
}

// consumeWake clears the wake signal without blocking, and reports whether it was set.
func (n *Notifier) consumeWake() bool {
	select {
	case <-n.wake:
		return true
	default:
		return false
	}
}

func (n *Notifier) takeBurst() burst {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.consumeWake() // a leftover signal from this burst would start an empty one
	b := n.pending
	n.pending = burst{}
	return b
}

// formatNotification omits the calls' arguments, because a notification can appear on a locked screen. The title and
// the body start with fixed text, so a helper process can't mistake them for flags.
func (b burst) formatNotification() (title, body string) {
	title = "Pawl: a tool call needs your approval"
	if b.calls > 1 {
		title = fmt.Sprintf("Pawl: %d tool calls need your approval", b.calls)
	}
	tools := strings.Join(b.tools[:min(len(b.tools), maxListedTools)], ", ")
	if len(b.tools) > maxListedTools {
		tools += ", and more"
	}
	return title, fmt.Sprintf("The agent calls %s. To review, run: pawl approvals --watch", tools)
}
