package toolcall

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file finds the requests of earlier and other processes, so that an approved call runs also if its asker died [Q9].

const scanEvery = time.Minute

// scanning reads all requests once, and from then on the new ones.
func (h *Holder) scanning() {
	tried := sync.OnceFunc(func() { close(h.scanned) })
	pauses := wait.Backoff{First: pauseWhileHeld, Longest: pauseAfterError} // calls fail until the first scan succeeds
	complete, failing := false, false
	for {
		err := h.scan(h.open)
		if !complete {
			h.mu.Lock()
			h.unread = err
			h.mu.Unlock()
		}
		tried()
		pause := scanEvery
		if err == nil {
			complete = true
			pauses.Reset()
		} else {
			pause = pauses.Next()
		}
		if err != nil && !failing && h.open.Err() == nil {
			h.options.Logger.Warn("pawl: cannot read the requests for approval", "error", err)
		}
		failing = err != nil
		if !wait.Sleep(h.open, pause) {
			return
		}
	}
}

// awaitScan returns nil if the holder has read the earlier requests.
func (h *Holder) awaitScan(ctx context.Context) error {
	select {
	case <-h.scanned:
	case <-ctx.Done():
		return api.Unavailable("the earlier requests are still being read")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.unread
}

// scan adopts the requests that were asked since the last scan.
func (h *Holder) scan(ctx context.Context) error {
	h.mu.Lock()
	newest := h.scannedUpTo
	h.mu.Unlock()
	since := newest.Add(-scanEvery) // requests don't commit in the order of their times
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
			h.adopt(r)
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

// adopt follows a request if this holder would have asked in exactly that way. Any other is for another server, or has a
// kind whose rules aren't those of its tool.
func (h *Holder) adopt(r approvals.Review) {
	d := Read[details](r.Details)
	ours := d
	ours.Server = h.options.Name
	ours.Meta, _ = h.splitMeta(d.Meta)
	name, number := splitRequestID(r.ID)
	named := api.By(pawl.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider})
	for _, from := range []api.From{{}, named} {
		theirs, err := h.actionOf(from, d)
		if err != nil || theirs.name != name || !sameIntent(theirs.intent, api.Intent{Kind: r.Kind, Details: []byte(r.Details)}) {
			continue
		}
		a := theirs
		if ours.Server != d.Server || len(ours.Meta) != len(d.Meta) {
			a, err = h.actionOf(from, ours)
		}
		switch {
		case err != nil:
		case a.name == name:
			h.noteNumber(name, number)
			if inProgress(r) && isFrom(r, h.options.Origin) && !matches(a.tool, h.options.Refused...) {
				h.follow(a, r, visit{server: h.server})
			}
		case h.options.Origin != "" && d.Server != ours.Server && programOf(d.Server) == programOf(ours.Server):
			h.noteElsewhere(a.name, r)
		}
		return
	}
}

// programOf returns a computed name of a server without its hash of the folder and the command.
func programOf(server string) string {
	return server[:max(0, strings.LastIndex(server, "-"))]
}

// sighting is a request for the same call to the same program in another folder.
type sighting struct {
	operation string
	askedAt   time.Time
	started   bool
}

// noteElsewhere keeps the request that an approver most needs to know: the newest one that has started, or else the newest.
func (h *Holder) noteElsewhere(name string, r approvals.Review) {
	s := sighting{operation: r.OperationID, askedAt: r.AskedAt, started: statusOf(r) != 0}
	h.mu.Lock()
	defer h.mu.Unlock()
	kept := h.elsewhere[name]
	if s.started && !kept.started || s.started == kept.started && s.askedAt.After(kept.askedAt) {
		h.elsewhere[name] = s
	}
}

// askedElsewhere returns the request for an action from another folder, or the zero value.
func (h *Holder) askedElsewhere(ctx context.Context, a action) (approvals.Review, error) {
	if h.options.Origin == "" { // a server that the operator named has one name in all folders
		return approvals.Review{}, nil
	}
	if err := h.scan(ctx); err != nil {
		return approvals.Review{}, err
	}
	h.mu.Lock()
	s, found := h.elsewhere[a.name]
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
