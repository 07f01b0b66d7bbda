package simulation

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// A history is the log of one simulation, with the violations that it found.
type history struct {
	start time.Time

	mu         sync.Mutex
	events     []event
	violations []event
}

// An event is formatted only if it is printed, because almost all histories are discarded.
type event struct {
	at      time.Duration
	subject string // an order's name, or everyone
	format  string
	args    []any
}

// allOrders is the subject of an event that can affect all orders, such as a crash.
const allOrders = "*"

func (e event) String() string {
	return fmt.Sprintf("%11.6fs  %-8s %s", e.at.Seconds(), e.subject, fmt.Sprintf(e.format, e.args...))
}

func (h *history) logf(subject, format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, event{at: time.Since(h.start), subject: subject, format: format, args: args})
}

func (h *history) violatef(o *order, format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	violation := event{at: time.Since(h.start), subject: o.name, format: "VIOLATION: " + format, args: args}
	h.events = append(h.events, violation)
	h.violations = append(h.violations, violation)
}

// String returns the events. After a violation, it omits those that concern only other orders.
func (h *history) String() string {
	var text strings.Builder
	for _, e := range h.events {
		if len(h.violations) == 0 || e.subject == allOrders || e.subject == h.violations[0].subject {
			fmt.Fprintln(&text, e)
		}
	}
	return text.String()
}

func describeOperation(op *driver.Operation) string {
	if op == nil {
		return "no row"
	}
	return fmt.Sprintf("%v, owner %d, %d permits, reason %q", op.Status, op.Takeovers+1, op.Permits, op.Reason)
}

func describeError(err error) string {
	if err == nil {
		return "success"
	}
	if driver.ClassOf(err) == "" {
		return "an internal error"
	}
	return fmt.Sprintf("%s (%s)", driver.ClassOf(err), driver.ReasonOf(err))
}
