//go:build linux

package torture

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// The verbs of an operator. They aren't part of an order's history.
const (
	pauseKind  verb = "pause"
	resumeKind verb = "resume"
)

// confirmed is the state in the answer to a pause or a resume.
const confirmed state = "done"

// A kindPause is the time from the confirmation of an operator's pause until the first attempt to resume.
type kindPause struct {
	kind  string
	since time.Time
}

// pauseFault returns a fault that pauses one kind for a few seconds, while the other faults continue.
func (r *run) pauseFault() fault {
	var oneAtATime sync.Mutex
	return fault{name: "kind paused", weight: 4, inject: func(rng *rand.Rand) bool {
		if !oneAtATime.TryLock() {
			return false
		}
		defer oneAtATime.Unlock()
		kind := oneOf(rng, dedupKind, noDedupKind, noFindKind, approvalKind)
		r.operate(pauseKind, kind)
		r.pause.Store(&kindPause{kind: kind, since: time.Now()})
		wait.Sleep(r.ctx, time.Duration(1+rng.IntN(10))*time.Second)
		r.pause.Store(nil)
		r.operate(resumeKind, kind)
		return true
	}}
}

// operate sends a command to each library in turn, until one confirms it.
func (r *run) operate(v verb, kind string) {
	command := Command{Verb: v, Ticket: orderSpec{Kind: kind}, Timeout: waitTimeout / 2}
	for turn := 0; r.ctx.Err() == nil; turn++ {
		a := r.instances[turn%2].ask(&order{}, command)
		if a.State == confirmed {
			return
		}
		if a.State != unanswered {
			r.violation("%s of %s: %s", v, kind, a.Text)
			return
		}
		wait.Sleep(r.ctx, 100*time.Millisecond)
	}
}

// checkNotPaused reports a provider call for an order that began during the current pause. An earlier order's call can
// have an earlier permit, and an instance can be stopped between its last check and the call.
func (r *run) checkNotPaused(o *order) {
	if p := r.pause.Load(); p != nil && p.kind == o.Kind && o.begun.After(p.since) { // [H1]
		r.violation("the bank was called for %s while its kind was paused", o.Name)
	}
}

func (d InstanceRPC) operate(ctx context.Context, v verb, kind string) (Answer, error) {
	if v == pauseKind {
		return Answer{State: confirmed}, admin.Pause(ctx, d.store, kind, "torture")
	}
	err := admin.Resume(ctx, d.store, kind)
	if errors.Is(err, driver.ErrNotFound) { // an unconfirmed attempt has resumed it
		err = nil
	}
	return Answer{State: confirmed}, err
}
