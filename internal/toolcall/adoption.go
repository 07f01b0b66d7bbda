package toolcall

import (
	"maps"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file decides when a process may run a call that another process received. That process goes first, because its
// MCP server may have state that the call depends on, and only its client can cancel the call or answer the tool. There
// is no heartbeat: a process counts as gone if it leaves a call unstarted that nothing blocks [T1].

const (
	// adoptionGrace is how long a call must have been next in its queue before another process adopts it.
	adoptionGrace = 5 * time.Second

	// overdueGrace replaces adoptionGrace after an overdue call, for which the other process may still be waiting. It
	// is shorter than a grant's default lifetime, so that the call still runs if that process has crashed.
	overdueGrace = 10 * time.Minute
)

// isOverdue reports whether a tool was left running at its timeout, and no outcome has been recorded since. Only the
// process that called the tool knows whether it is still running.
func isOverdue(r approvals.Review) bool {
	return statusOf(r) == driver.NeedsReconciliation && r.Reason == rules.ToolOverdue
}

// mayAdopt reports whether j, which is next in its queue and has had no call from a client, may run in this process.
func (h *Holder) mayAdopt(j *job) (bool, error) {
	if j.nextSince.Elapsed() < adoptionGrace {
		return false, nil
	}
	if j.lastAttempt().server == nil {
		h.skip(j)
		return false, nil
	}
	if j.nextSince.Elapsed() >= overdueGrace {
		return true, nil
	}
	h.mu.Lock()
	overdue := maps.Clone(h.overdueCalls)
	h.mu.Unlock()
	for operation, caller := range overdue {
		if caller != j.caller {
			continue
		}
		r, err := h.backend.Review(h.lifetime, operation, j.from.Caller)
		if err != nil && !isNotFound(err) {
			return false, err
		}
		if !isOverdue(r) { // the other process may have seen the tool's response only now
			h.mu.Lock()
			delete(h.overdueCalls, operation)
			h.mu.Unlock()
			j.nextSince = new(wait.Start())
			return false, nil
		}
		if j.status().request.AskedAt.Sub(lastEventAt(r)) < h.options.Timeout+overdueGrace {
			return false, nil
		}
	}
	return true, nil
}

// skip lets later jobs overtake j, whose call must not run in this process and whose own process appears to be gone.
func (h *Holder) skip(j *job) {
	j.update(func(s *jobStatus) { s.skipped = true })
	j.nextSince = nil
	h.endTurn(j)
}

// recordIfOverdue keeps track of an overdue call, which no longer has a job in other processes.
func (h *Holder) recordIfOverdue(r approvals.Review) {
	if isOverdue(r) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.overdueCalls[r.OperationID] = identityOf(r)
	}
}

// lastEventAt returns when a request was last submitted or decided.
func lastEventAt(r approvals.Review) time.Time {
	if len(r.Events) == 0 {
		return r.AskedAt
	}
	return r.Events[len(r.Events)-1].At
}
