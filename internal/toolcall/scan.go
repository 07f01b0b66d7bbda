package toolcall

import (
	"context"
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

// callerScanPageSize is small, because scanCaller runs before every tool call.
const callerScanPageSize = 20

// scanCaller passes the newest requests of j's caller to adoptRequest, and returns them by operation ID. Calls run in
// order, so it stops at the first page that ends with a finished request. The periodic scan finds any older ones.
func (h *Holder) scanCaller(j *job) (map[string]approvals.Review, error) {
	read := map[string]approvals.Review{}
	f := approvals.Filter{Kinds: h.options.kinds(), For: j.caller.principal, Limit: callerScanPageSize}
	for {
		page, err := h.backend.Reviews(h.lifetime, f, nil)
		if driver.ClassOf(err) == driver.ErrInvalid && f.For != "" { // an older server lacks this filter
			f.For = ""
			continue
		}
		if err != nil {
			return nil, err
		}
		finished := false
		for _, r := range page.Approvals {
			finished = !inProgress(r)
			if identityOf(r) != j.caller {
				continue
			}
			read[r.OperationID] = r
			if (!finished || isOverdue(r)) && h.jobOf(r.OperationID) == nil {
				h.adoptRequest(r)
			}
		}
		if finished || page.Next == "" {
			return read, nil
		}
		f.Cursor = page.Next
	}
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
			h.recordIfOverdue(r)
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
