package toolcall

import (
	"cmp"
	"slices"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file decides when an approved tool call starts. takeTurn applies three rules:
//
//  1. One caller's approved calls run one at a time, in the order in which they were requested [T1]. A job must hold
//     its caller's turn, an in-process lock, to call a tool.
//  2. A call that is queued behind an approved call (queue.go) starts only if that one succeeds. Otherwise, it is
//     withdrawn (withdrawal.go) [T5].
//  3. Otherwise, a call starts even if nobody is waiting, if necessary in another process (adoption.go) [T6].
//
// Processes share no lock. Instead, each has a job for the others' requests too, and derives the same order from their
// stored statuses.

// An identity identifies the caller of a request.
type identity struct {
	identityProvider, tenant, principal string
}

func identityOf(r approvals.Review) identity {
	return identity{identityProvider: r.IdentityProvider, tenant: r.Tenant, principal: r.For}
}

// isFrom reports whether j belongs to the caller that from names, which is by default the credential's own.
func (j *job) isFrom(from api.From) bool {
	c := from.Caller
	return c == nil || j.caller.principal == c.Principal && j.caller.tenant == cmp.Or(c.Tenant, j.caller.tenant)
}

// isBusy reports whether the job's tool is running, so that all other jobs must wait for it.
func (s jobStatus) isBusy() bool { return s.overdue || isRunning(s.request) }

// findAwaited returns a request that j must wait for, or nil. jobs are its caller's, in order. A request's status comes
// from q if it is there, and otherwise from its job's last poll.
func findAwaited(j *job, jobs []*job, q queue) (awaited *approvals.Review) {
	position := slices.Index(jobs, j)
	for i, other := range jobs {
		s := other.status()
		if r, found := q[other.operationID]; found {
			s.request = r
		}
		switch {
		case i != position && s.isBusy():
			return new(s.request)
		case i < position && awaited == nil && isDue(s.request) && isDue(j.status().request):
			awaited = cmp.Or(s.blocker, new(s.request))
		}
	}
	return awaited
}

// requestAheadOf returns the request that j waits for, or nil if there is none or j isn't due.
func (h *Holder) requestAheadOf(j *job) *approvals.Review {
	if !isDue(j.status().request) {
		return nil
	}
	return cmp.Or(findAwaited(j, h.jobsOf(j.caller), nil), j.status().blocker)
}

// jobsOf returns a caller's jobs, oldest request first.
func (h *Holder) jobsOf(caller identity) []*job {
	return h.sortedJobs(func(j *job) bool { return j.caller == caller })
}

func (h *Holder) sortedJobs(include func(*job) bool) []*job {
	h.mu.Lock()
	defer h.mu.Unlock()
	var jobs []*job
	for _, j := range h.jobs {
		if include(j) {
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int {
		return cmp.Or(compareAskedAt(a.status().request, b.status().request), cmp.Compare(a.sequence, b.sequence))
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
	if h.isIdleSession() && isDue(j.status().request) {
		return false, nil
	}
	mayStart, err := h.updateQueue(j)
	if !mayStart {
		j.sinceUnblocked = nil
		return false, err
	}
	if j.sinceUnblocked == nil {
		j.sinceUnblocked = new(wait.Start())
	}
	mayRunHere := j.belongsToLocalSession() || j.sinceUnblocked.Elapsed() >= adoptionGrace
	if !mayRunHere || !h.claimTurn(j) {
		return false, nil
	}
	if j.status().queueChanged { // that call can have failed after the store responded
		h.endTurn(j)
		j.wakeUp()
		return false, nil
	}
	if !j.belongsToLocalSession() {
		j.logAdoptionOnce.Do(func() {
			h.options.Logger.Info("pawl: adopting a tool call that another process received",
				"operation", j.operationID)
		})
	}
	return true, nil
}

// markQueueChanged makes a caller's jobs read the queue again before they start. Call it while holding the turn.
func (h *Holder) markQueueChanged(caller identity) {
	for _, j := range h.jobsOf(caller) {
		j.update(func(s *jobStatus) { s.queueChanged = true })
	}
}

// updateQueue stores the withdrawals that j's queue is owed, records j's blocker, and reports whether the first two
// rules let j start. Jobs poll independently, and another process may have received a call since the last scan, so it
// reads the store before it returns true.
func (h *Holder) updateQueue(j *job) (mayStart bool, _ error) {
	var blocker *approvals.Review
	defer j.update(func(s *jobStatus) { s.blocker = blocker })
	if findAwaited(j, h.jobsOf(j.caller), nil) != nil {
		return false, nil
	}
	j.update(func(s *jobStatus) { s.queueChanged = false })
	q, _, err := h.withdrawBlocked(h.lifetime, j, false)
	if err != nil {
		return false, err
	}
	call := j.status().request
	current, found := q[j.operationID]
	hasChanged := found && current.Status != call.Status // for example, another process has started it
	if hasChanged || findAwaited(j, h.jobsOf(j.caller), q) != nil {
		return false, nil
	}
	if blockers := q.blockersOf(call); len(blockers) > 0 && isDue(call) {
		blocker = &blockers[0]
	}
	return blocker == nil, nil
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

// endTurn releases the turn if j holds it, and wakes the caller's next job that is ready to run.
func (h *Holder) endTurn(j *job) {
	h.mu.Lock()
	if h.running[j.caller] == j {
		delete(h.running, j.caller)
	}
	h.mu.Unlock()
	jobs := h.jobsOf(j.caller)
	i := slices.IndexFunc(jobs, func(next *job) bool { return isDue(next.status().request) })
	if i >= 0 && jobs[i] != j {
		jobs[i].wakeUp()
	}
}
