// Package desktop shows a notification on the user's desktop when tool calls begin to wait.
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

// The pace of notifications.
const (
	burstGap     = 500 * time.Millisecond // calls that are closer together share a notification
	longestBurst = 10                     // gaps
	leastApart   = 3 * time.Second
	longestShow  = 10 * time.Second // a desktop can hang
)

// mostTools is how many tools a notification names.
const mostTools = 3

// Notifier tells the user about calls that wait. If there is no desktop, it logs that once.
type Notifier struct {
	show    func(ctx context.Context, title, body string) error
	logger  *slog.Logger
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	pending burst
}

// burst has the calls of the next notification.
type burst struct {
	calls int
	tools []string // at most one more than mostTools
}

// Start returns a notifier, which the caller must close. It doesn't look for the desktop until a call waits.
func Start(logger *slog.Logger) *Notifier { return start(show, logger) }

func start(show func(ctx context.Context, title, body string) error, logger *slog.Logger) *Notifier {
	ctx, stop := context.WithCancel(context.Background())
	n := &Notifier{show: show, logger: logger, wake: make(chan struct{}, 1), stop: stop}
	n.running.Go(func() { n.run(ctx) })
	return n
}

// Close drops the notification that is under way, and waits until the program that shows it has ended.
func (n *Notifier) Close() {
	n.stop()
	n.running.Wait()
}

// unusual matches what a desktop could read as markup, or what could make a tool's name look like Pawl's own words.
var unusual = regexp.MustCompile(`[^\w.-]`)

// Waiting announces that a call of a tool waits. It never blocks.
func (n *Notifier) Waiting(tool string) {
	name := unusual.ReplaceAllString(fmt.Sprintf("%.40s", tool), "_")
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending.calls++
	if len(n.pending.tools) <= mostTools && !slices.Contains(n.pending.tools, name) {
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
		title, body := n.take().text()
		showing, cancel := context.WithTimeout(ctx, longestShow)
		err := n.show(showing, title, body)
		cancel()
		if err != nil && !logged && ctx.Err() == nil {
			logged = true
			n.logger.Info("pawl: the desktop shows no notification; use pawl approvals --watch", "error", err)
		}
		wait.Sleep(ctx, leastApart)
	}
}

// awaitBurst returns after the last call of a burst. It reports false if the notifier is closed.
func (n *Notifier) awaitBurst(ctx context.Context) bool {
	select {
	case <-n.wake:
	case <-ctx.Done():
		return false
	}
	for range longestBurst {
		if !wait.Sleep(ctx, burstGap) {
			return false
		}
		if !n.woken() {
			break
		}
	}
	return true
}

func (n *Notifier) woken() bool {
	select {
	case <-n.wake:
		return true
	default:
		return false
	}
}

func (n *Notifier) take() burst {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.woken() // otherwise, a call of this burst would begin an empty one
	b := n.pending
	n.pending = burst{}
	return b
}

// text has no arguments, because a locked screen can show it. Both parts begin with Pawl's words, and never like a flag.
func (b burst) text() (title, body string) {
	title = "Pawl: a tool call waits for you"
	if b.calls > 1 {
		title = fmt.Sprintf("Pawl: %d tool calls wait for you", b.calls)
	}
	tools := strings.Join(b.tools[:min(len(b.tools), mostTools)], ", ")
	if len(b.tools) > mostTools {
		tools += ", and more"
	}
	return title, fmt.Sprintf("The agent calls %s. To answer, run: pawl approvals --watch", tools)
}
