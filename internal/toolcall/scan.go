package toolcall

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file finds the approval requests that earlier or concurrent processes created, and adopts them, so that an
// approved call runs even if its requester has crashed [Q9].

const scanInterval = time.Minute

// runScanLoop scans all requests once, and then periodically scans the new ones, until Close.
func (h *Holder) runScanLoop() {
	tried := sync.OnceFunc(func() { close(h.scanned) })
	// Retry quickly, because calls fail until the first scan succeeds.
	backoff := wait.Backoff{First: heldPollInterval, Longest: errorRetryDelay}
	complete, failing := false, false
	for {
		err := h.scan(h.lifetime)
		if !complete {
			h.mu.Lock()
			h.initialScanErr = err
			h.mu.Unlock()
		}
		tried()
		delay := scanInterval
		if err == nil {
			complete = true
			backoff.Reset()
			h.pruneUnsuccessful()
		} else {
			delay = backoff.Next()
		}
		if err != nil && !failing && h.lifetime.Err() == nil {
			h.options.Logger.Warn("pawl: cannot read the approval requests", "error", err)
		}
		failing = err != nil
		if !wait.Sleep(h.lifetime, delay) {
			return
		}
	}
}

// awaitScan waits for the first scan attempt, and returns nil if any scan has succeeded.
func (h *Holder) awaitScan(ctx context.Context) error {
	select {
	case <-h.scanned:
	case <-ctx.Done():
		return api.Unavailable("the earlier requests are still being read")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.initialScanErr
}

// scan passes pending requests, and those created since the last scan, to adoptRequest.
func (h *Holder) scan(ctx context.Context) error {
	h.mu.Lock()
	newest := h.scannedUpTo
	h.mu.Unlock()
	since := newest.Add(-scanInterval) // overlap, because requests don't commit in timestamp order
	old := func(r approvals.Review) bool { return r.Status != rules.RequestWaiting && r.AskedAt.Before(since) }
	f := approvals.Filter{Kinds: h.options.kinds()}
	for {
		page, err := h.backend.Reviews(ctx, f, nil)
		if err != nil {
			return err
		}
		for _, r := range page.Approvals {
			if old(r) {
				break
			}
			if r.AskedAt.After(newest) {
				newest = r.AskedAt
			}
			h.adoptRequest(r)
		}
		if page.Next == "" || slices.ContainsFunc(page.Approvals, old) {
			break
		}
		f.Cursor = page.Next
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.scannedUpTo = newest
	return nil
}

// scanQueue returns the current state of the requests that can keep j from starting, and starts any missing jobs.
func (h *Holder) scanQueue(j *job) (queue, error) {
	call := j.status().request
	q, err := readQueue(h.lifetime, h.backend.Reviews, nil, call, h.options.kinds())
	if err != nil {
		return nil, err
	}
	// A request that was pending for a long time may no longer be among the newest.
	for _, known := range h.knownRequests(j.caller) {
		_, found := q[known.OperationID]
		if found || !inProgress(known) && !q.blocks(known, call) {
			continue
		}
		r, err := h.backend.Review(h.lifetime, known.OperationID, j.from.Caller)
		if isNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		q[r.OperationID] = r
	}
	for operation, r := range q {
		switch other := h.jobOf(operation); {
		case other == nil && inProgress(r):
			h.adoptRequest(r)
		case other != nil && other != j:
			other.refreshRequest(r)
		}
	}
	return q, nil
}

// knownRequests returns the last known state of a caller's requests that are in progress or were unsuccessful.
func (h *Holder) knownRequests(caller identity) (known []approvals.Review) {
	for _, j := range h.jobsOf(caller) {
		known = append(known, j.status().request)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.unsuccessful {
		if identityOf(r) == caller {
			known = append(known, r)
		}
	}
	return known
}

// recordIfUnsuccessful remembers an approved call that has ended without a success, and so has no job anymore.
func (h *Holder) recordIfUnsuccessful(r approvals.Review) {
	if inProgress(r) || !wasApproved(r) || statusOf(r) == driver.Succeeded {
		return
	}
	r.Details = nil // they can be large
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unsuccessful[r.OperationID] = r
}

// pruneUnsuccessful forgets the calls that ended before any request in progress was made. Call it after a scan.
func (h *Holder) pruneUnsuccessful() {
	h.mu.Lock()
	defer h.mu.Unlock()
	oldest := h.scannedUpTo.Add(-scanInterval)
	for _, j := range h.jobs {
		if askedAt := j.status().request.AskedAt; askedAt.Before(oldest) {
			oldest = askedAt
		}
	}
	maps.DeleteFunc(h.unsuccessful, func(_ string, r approvals.Review) bool {
		return !isOverdue(r) && endOf(r).Before(oldest)
	})
}

// adoptRequest starts a job for r if it is in progress, and this holder would have created an identical request. The
// job can run the call only if the origin is the same too. Any other request may be for another server, or have a kind
// whose approval rules aren't those of its tool, so it must not run here.
//
// adoptRequest also records request numbers, and identical calls to the same program in other directories.
func (h *Holder) adoptRequest(r approvals.Review) {
	d := Read[details](r.Details)
	ours := d
	ours.Server = h.options.Name
	ours.Meta, _ = h.splitMeta(d.Meta)
	name, number := splitRequestID(r.ID)
	named := api.By(pawl.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider})
	// The action's name covers the caller only if the call named one, so try both forms.
	for _, from := range []api.From{{}, named} {
		theirs, err := h.actionOf(from, d)
		if err != nil || theirs.name != name ||
			!sameIntent(theirs.intent, api.Intent{Kind: r.Kind, Details: []byte(r.Details)}) {
			continue
		}
		a := theirs
		if ours.Server != d.Server || len(ours.Meta) != len(d.Meta) {
			a, err = h.actionOf(from, ours)
		}
		switch {
		case err != nil:
		case a.name == name:
			h.recordNumber(name, number)
			h.recordIfUnsuccessful(r)
			var attempt clientAttempt
			if hasOrigin(r, h.options.Origin) && !matchesAny(a.tool, h.options.Refused...) {
				attempt.server = h.server
			}
			if inProgress(r) {
				h.ensureJob(a, r, attempt)
			}
		case h.options.Origin != "" && d.Server != ours.Server && programOf(d.Server) == programOf(ours.Server):
			h.recordForeignRequest(a.name, r)
		}
		return
	}
}

// programOf removes the hash of the directory and command from a generated server name.
func programOf(server string) string {
	return server[:max(0, strings.LastIndex(server, "-"))]
}

// A foreignRequest is a request for an identical call to the same program, run in another directory or with another
// command line. It isn't deduplicated, but the approver gets a warning.
type foreignRequest struct {
	operation string
	askedAt   time.Time
	started   bool
}

// recordForeignRequest keeps the most relevant foreign request for the named action: the newest that has started, or
// else the newest.
func (h *Holder) recordForeignRequest(name string, r approvals.Review) {
	s := foreignRequest{operation: r.OperationID, askedAt: r.AskedAt, started: statusOf(r) != 0}
	h.mu.Lock()
	defer h.mu.Unlock()
	kept := h.foreignRequests[name]
	if s.started && !kept.started || s.started == kept.started && s.askedAt.After(kept.askedAt) {
		h.foreignRequests[name] = s
	}
}

// findForeignRequest scans for new requests, and returns the action's foreign request, or the zero value.
func (h *Holder) findForeignRequest(ctx context.Context, a action) (approvals.Review, error) {
	if h.options.Origin == "" { // an explicitly named server has the same name in every directory
		return approvals.Review{}, nil
	}
	if err := h.scan(ctx); err != nil {
		return approvals.Review{}, err
	}
	h.mu.Lock()
	s, found := h.foreignRequests[a.name]
	h.mu.Unlock()
	if !found {
		return approvals.Review{}, nil
	}
	r, err := h.backend.Review(ctx, s.operation, a.from.Caller)
	if isNotFound(err) {
		return approvals.Review{}, nil
	}
	return r, err
}
