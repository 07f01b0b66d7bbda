package toolcall

import (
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
func (h *Holder) scanning(s Server) {
	var newest time.Time
	tried := sync.OnceFunc(func() { close(h.scanned) })
	pauses := wait.Backoff{First: pauseWhileHeld, Longest: pauseAfterError} // calls fail until the first scan succeeds
	complete, failing := false, false
	for {
		found, err := h.scan(s, newest)
		if !complete {
			h.mu.Lock()
			h.unread = err
			h.mu.Unlock()
		}
		tried()
		pause := scanEvery
		if err == nil {
			newest = found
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

// scan adopts the requests that were asked since a time, and returns the time of the newest one.
func (h *Holder) scan(s Server, since time.Time) (newest time.Time, _ error) {
	newest, since = since, since.Add(-scanEvery) // requests don't commit in the order of their times
	for f := (approvals.Filter{Kinds: h.options.kinds()}); ; {
		page, err := h.backend.Reviews(h.open, f, nil)
		for _, r := range page.Approvals {
			if r.Status != rules.RequestWaiting && r.AskedAt.Before(since) {
				return newest, nil
			}
			if r.AskedAt.After(newest) {
				newest = r.AskedAt
			}
			h.adopt(s, r)
		}
		if f.Cursor = page.Next; err != nil || f.Cursor == "" {
			return newest, err
		}
	}
}

// adopt follows a request if this holder would have asked in exactly that way. Any other is for another server, or has a kind whose
// rules aren't those of its tool.
func (h *Holder) adopt(s Server, r approvals.Review) {
	d := Read[details](r.Details)
	name, number := splitRequestID(r.ID)
	theirs, _ := rules.NewIntent(r.Kind, r.Details) // a server can escape more characters
	for _, from := range []api.From{{}, api.By(pawl.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider})} {
		a, _, err := h.actionOf(from, d.Tool, d.Arguments)
		if err != nil || a.name != name || a.intent.Kind != theirs.Kind || string(a.intent.Details) != theirs.Details {
			continue
		}
		h.noteNumber(a, number)
		if inProgress(r) && isFrom(r, h.options.Origin) {
			h.follow(a, r, visit{server: s})
		}
		return
	}
}
