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
// must hold its caller's turn, an in-process lock, to call a tool. It gets the turn only if no earlier job is ready to
// run, so a request that is still pending doesn't block later ones. Neither does a tool that has timed out, awaits the
// client's input, or runs in another process.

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

// blocksOthers reports whether later jobs must wait for this one. A job that can't run in this process doesn't block,
// because it would hold up the others until it expired.
func (s jobStatus) blocksOthers() bool {
	return isDue(s.request) && (s.lastErr == nil || rules.IsTemporary(s.lastErr) || rules.IsSetupError(s.lastErr))
}

func anyBlocks(jobs []*job) bool {
	return slices.ContainsFunc(jobs, func(j *job) bool { return j.status().blocksOthers() })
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
	queue := h.jobsOf(j.caller)
	earlier := queue[:slices.Index(queue, j)]
	if anyBlocks(earlier) {
		return false, nil
	}
	if !h.claimTurn(j) {
		return false, nil
	}
	first, err := h.confirmNoneDue(earlier)
	if !first {
		h.endTurn(j)
	}
	return first, err
}

// confirmNoneDue rereads the requests that appear to be pending, and reports whether none of the jobs blocks later
// ones. Jobs poll independently, so without this check a later job could see its approval first and run out of order.
func (h *Holder) confirmNoneDue(jobs []*job) (bool, error) {
	for _, earlier := range jobs {
		if earlier.status().request.Status != rules.RequestWaiting {
			continue
		}
		r, err := h.backend.Review(h.lifetime, earlier.operation, earlier.from.Caller)
		if isNotFound(err) {
			continue
		}
		if err != nil {
			return false, err
		}
		if isDue(r) {
			earlier.refreshRequest(r)
		}
	}
	// Check every job, because its own poll may have seen an approval in the meantime.
	return !anyBlocks(jobs), nil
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
		if !next.status().blocksOthers() {
			continue
		}
		if next != j {
			next.wakeUp()
		}
		return
	}
}
