package toolcall

import (
	"cmp"
	"context"
	"slices"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file runs each caller's approved tool calls sequentially, in the order in which they were requested [T1]. A job
// must hold its caller's turn, an in-process lock, to call a tool. It gets the turn only if no other call is running
// and no earlier call is due, so a request that is still pending doesn't block later ones.
//
// Processes share no lock. Instead, each has a job for the others' requests too, and derives the same order from their
// stored statuses. adoption.go decides when such a job may run its call.

// An identity identifies the caller of a request.
type identity struct {
	identityProvider, tenant, principal string
}

func identityOf(r approvals.Review) identity {
	return identity{identityProvider: r.IdentityProvider, tenant: r.Tenant, principal: r.For}
}

// isDue reports whether a request is approved and its tool hasn't been called. That includes an operation whose owner
// released it without a call, which has the status Admitted and a reason.
func isDue(r approvals.Review) bool {
	return r.Status == rules.RequestApproved || statusOf(r) == driver.Admitted && r.Reason != ""
}

// isRunning reports whether a process has started a request's operation, and hasn't reported on it. If that process has
// crashed, this remains true until the lease expires.
func isRunning(r approvals.Review) bool {
	return statusOf(r) == driver.Admitted && r.Reason == ""
}

// blocksLater reports whether the job is due, so that later jobs must wait for it. A job that can't run in this process
// doesn't block, because it would hold up the others until it expired.
func (s jobStatus) blocksLater() bool {
	return isDue(s.request) && !s.skipped && s.canProgress()
}

// blocksAll reports whether the job's tool is running, so that earlier jobs must wait for it too.
func (s jobStatus) blocksAll() bool {
	return s.overdue || isRunning(s.request) && !s.awaitingInput && s.canProgress()
}

func (s jobStatus) canProgress() bool {
	return s.lastErr == nil || rules.IsTemporary(s.lastErr) || rules.IsSetupError(s.lastErr)
}

// isBlocked reports whether j must wait for another job in its caller's queue, judging by their last known statuses.
func isBlocked(j *job, queue []*job) bool {
	position := slices.Index(queue, j)
	for i, other := range queue {
		s := other.status()
		if i != position && s.blocksAll() || i < position && s.blocksLater() {
			return true
		}
	}
	return false
}

// jobsOf returns a caller's jobs, oldest request first.
func (h *Holder) jobsOf(caller identity) []*job {
	h.mu.Lock()
	defer h.mu.Unlock()
	var jobs []*job
	askedAt := map[*job]int64{}
	for _, j := range h.jobs {
		if j.caller == caller {
			jobs = append(jobs, j)
			askedAt[j] = j.status().request.AskedAt.UnixMicro()
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int {
		return cmp.Or(cmp.Compare(askedAt[a], askedAt[b]), cmp.Compare(a.sequence, b.sequence))
	})
	return jobs
}

// takeTurn reports whether a job may call its tool now. If so, call endTurn afterwards.
func (h *Holder) takeTurn(j *job) (bool, error) {
	if err := h.awaitScan(h.lifetime); err != nil { // without a scan, earlier requests may be unknown
		return false, err
	}
	// All other jobs wait for a running call, so its recovery after a crash must not wait for them.
	if isRunning(j.status().request) {
		return h.claimTurn(j), nil
	}
	next, err := h.isNext(j)
	if !next {
		j.nextSince = nil
		return false, err
	}
	if j.nextSince == nil {
		j.nextSince = new(wait.Start())
	}
	if j.lastAttempt().waiting == nil {
		if adopt, err := h.mayAdopt(j); !adopt {
			return false, err
		}
	}
	return h.claimTurn(j), nil
}

// isNext reports whether no other call blocks j. Jobs poll independently, and another process may have received a call
// since the last scan, so isNext consults the store before it returns true.
func (h *Holder) isNext(j *job) (bool, error) {
	if isBlocked(j, h.jobsOf(j.caller)) {
		return false, nil
	}
	read, err := h.scanCaller(j)
	if err != nil {
		return false, err
	}
	queue := h.jobsOf(j.caller)
	for _, other := range queue {
		r, found := read[other.operation]
		if !found && other != j && other.status().request.Status == rules.RequestWaiting {
			r, err = h.backend.Review(h.lifetime, other.operation, other.from.Caller)
			if err != nil && !isNotFound(err) {
				return false, err
			}
		}
		if other != j {
			other.refreshRequest(r)
		}
	}
	return !isBlocked(j, queue), nil
}

// claimTurn gives j its caller's turn, regardless of order. It returns false if the turn is taken.
func (h *Holder) claimTurn(j *job) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running[j.caller] != nil {
		return false
	}
	h.running[j.caller] = j
	return true
}

// resumeTurn reacquires the turn for a job whose tool has already started. It returns false if ctx ends first.
func (h *Holder) resumeTurn(ctx context.Context, j *job) bool {
	for !h.claimTurn(j) {
		if !wait.Sleep(ctx, heldPollInterval) {
			return false
		}
	}
	return true
}

// endTurn releases the turn if j holds it, and wakes the caller's next job that is ready to run.
func (h *Holder) endTurn(j *job) {
	h.mu.Lock()
	if h.running[j.caller] == j {
		delete(h.running, j.caller)
	}
	h.mu.Unlock()
	for _, next := range h.jobsOf(j.caller) {
		if !next.status().blocksLater() {
			continue
		}
		if next != j {
			next.wakeUp()
		}
		return
	}
}
