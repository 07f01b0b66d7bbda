package core

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file starts the approved actions that their requesters haven't started [Q9]. The grant that expires first goes first.

// headStart is how long only the requester starts an approved action. A waiting requester sees an approval within about a second.
func (g *Gate) headStart() time.Duration { return 2 * g.identity.Timings.RecoveryInterval }

// approvedAction is an action that was approved, and hadn't started when it was read.
type approvedAction struct {
	id      driver.OperationID
	kind    string
	request Request // without large details, which the execution then reads from the grant
	expires time.Time
}

// keptDetails is the size of the largest details that stay in memory while all approved actions are sorted.
const keptDetails = 1024

// readApproved returns all actions within some limits that were approved at least headStart ago, the first to expire first. No
// index has that order. But a grant expires within minutes, so the number of these actions doesn't grow with the history.
func (g *Gate) readApproved(ctx context.Context, limits rules.Limits, headStart time.Duration) (all []approvedAction, _ error) {
	filter := driver.RequestFilter{Stage: driver.StageApproved, Kinds: limits.Kinds, Tenants: limits.Tenants}
	for more := g.approver != nil && !limits.AllowsNothing(); more; more = filter.Cursor != "" {
		reading, cancel := context.WithTimeout(ctx, g.identity.Timings.StoreCallTimeout)
		page, err := g.approver.Requests(reading, filter)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, k := range page.Items {
			q := k.Request
			if k.Now.Sub(q.ApprovedAt) < headStart {
				continue
			}
			r := Request{Under: Under{Type: UnderGrant, Name: q.Use.Name}, Caller: q.For}
			if len(q.Intent.Details) <= keptDetails {
				r.Intent = q.Intent
			}
			_, expires := k.Stage()
			all = append(all, approvedAction{id: q.ID, kind: q.Intent.Kind, request: r, expires: expires})
		}
		filter.Cursor = page.Next
	}
	slices.Reverse(all) // of two grants that expire together, the earlier request goes first
	slices.SortStableFunc(all, func(a, b approvedAction) int { return a.expires.Compare(b.expires) })
	return all, nil
}

// readAhead keeps the next part of a backlog of approved actions. Otherwise, each batch would read the whole backlog again.
// An action in it may have started elsewhere meanwhile. That costs only a read or a rejected admission.
type readAhead struct {
	mu   sync.Mutex
	next []approvedAction
}

// readAheadShare is the part of a backlog that is kept: a tenth. A more urgent action waits for no more than that.
const readAheadShare = 10

// take returns the limit most urgent actions within some limits, or all of them if there are fewer. It calls read unless it
// has that many.
func (r *readAhead) take(limits rules.Limits, limit int, read func() ([]approvedAction, error)) (taken []approvedAction, _ error) {
	r.mu.Lock()
	r.next = slices.DeleteFunc(r.next, func(a approvedAction) bool {
		take := len(taken) < limit && rules.Includes(limits.Kinds, a.kind) && rules.Includes(limits.Tenants, a.request.Caller.Tenant)
		if take {
			taken = append(taken, a)
		}
		return take
	})
	r.mu.Unlock()
	if len(taken) == limit {
		return taken, nil
	}
	all, err := read()
	if err != nil || len(all) <= limit {
		return all, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next = append(r.next, all[limit:max(limit, len(all)/readAheadShare)]...)
	return all[:limit], nil
}

// approvedLimits returns the gate's limits for the approved actions of some kinds.
func (g *Gate) approvedLimits(kinds []string) rules.Limits {
	return g.limits.Within(rules.Limits{Kinds: append([]string{}, kinds...), Issuers: []string{g.identity.Realm}})
}

// starting starts approved actions until the gate closes. It has slots of its own, so that no backlog of recovery lets a
// grant expire [G4].
func (e *engine) starting() {
	g := &Gate{engine: e}
	var running sync.WaitGroup
	defer running.Wait()
	start := g.starter(e.background, g.headStart(), &running)
	g.starts.Keep(e.background, e.identity.Timings.RecoveryInterval, g.Kinds(), start, e.tellRound)
}

// starter returns what starts the approved actions that have a handler here, in case their requesters crashed. A Precheck
// can reject an action for a long time. So those that it has tried come last, and only after a pause.
func (g *Gate) starter(ctx context.Context, headStart time.Duration, running *sync.WaitGroup) Starter {
	var backlog readAhead
	tried := map[driver.OperationID]wait.Stopwatch{}
	return func(kinds []string, limit int) (int, error) {
		limits := g.approvedLimits(kinds)
		next, err := backlog.take(limits, limit, func() ([]approvedAction, error) {
			maps.DeleteFunc(tried, func(_ driver.OperationID, since wait.Stopwatch) bool { return since.Elapsed() > time.Hour })
			all, err := g.readApproved(ctx, limits, headStart)
			return untriedFirst(all, tried, 5*headStart), err
		})
		for _, a := range next {
			tried[a.id] = wait.Start()
			freeSlot := g.starts.Take(a.kind)
			running.Go(func() {
				defer freeSlot()
				g.startApproved(ctx, a)
			})
		}
		return len(next), err
	}
}

// untriedFirst returns the actions that weren't tried, and then those that were last tried more than pause ago, the least recent
// first. If pause is zero, no action is tried again.
func untriedFirst(all []approvedAction, tried map[driver.OperationID]wait.Stopwatch, pause time.Duration) []approvedAction {
	var untried, again []approvedAction
	idle := map[driver.OperationID]time.Duration{}
	for _, a := range all {
		since, before := tried[a.id]
		switch {
		case !before:
			untried = append(untried, a)
		case pause > 0 && since.Elapsed() > pause:
			idle[a.id] = since.Elapsed()
			again = append(again, a)
		}
	}
	slices.SortStableFunc(again, func(a, b approvedAction) int { return cmp.Compare(idle[b.id], idle[a.id]) })
	return append(untried, again...)
}

func (g *Gate) startApproved(ctx context.Context, a approvedAction) {
	ctx, cancel := context.WithTimeout(ctx, g.handlers[a.kind].timings.ExecutionLease)
	defer cancel()
	x := &execution{g: g, urgent: true, longest: g.writeBound()}
	_, _ = x.request(ctx, a.request, g.handlerOf) // its event has the error
}

// admitApproved returns up to limit approved actions that haven't started, as the tasks of a worker. It moves past those that
// are rejected, or that another process has started.
func (g *Gate) admitApproved(ctx context.Context, kinds []string, limit int) (tasks []Task, _ error) {
	limits := g.approvedLimits(kinds)
	if limits.AllowsNothing() {
		return nil, nil
	}
	tried := map[driver.OperationID]bool{}
	read := func() ([]approvedAction, error) {
		all, err := g.readApproved(ctx, limits, g.headStart())
		return slices.DeleteFunc(all, func(a approvedAction) bool { return tried[a.id] }), err
	}
	for begun := wait.Start(); ; {
		wanted := limit - len(tasks)
		next, err := g.tasksAhead.take(limits, wanted, read)
		for _, a := range next {
			tried[a.id] = true
		}
		admitted, storeFailed := g.admitAll(ctx, next)
		tasks = append(tasks, admitted...)
		leasesRun := len(tasks) > 0 && begun.Elapsed() > g.identity.Timings.StoreCallTimeout/10
		if err != nil || storeFailed || len(next) < wanted || len(tasks) == limit || leasesRun {
			return tasks, err
		}
	}
}

// admitAll admits actions at the same time, so that they share the store's commits, and no lease runs out while the others are
// admitted. It returns the new tasks.
func (g *Gate) admitAll(ctx context.Context, actions []approvedAction) (tasks []Task, storeFailed bool) {
	tasks = make([]Task, len(actions))
	errs := make([]error, len(actions))
	var admitting sync.WaitGroup
	for i, a := range actions {
		admitting.Go(func() {
			x := &execution{g: g, again: true, urgent: true}
			t, fresh, err := x.task(ctx, a.request, false) // its event has the error
			if fresh {
				tasks[i] = t
			}
			errs[i] = err
		})
	}
	admitting.Wait()
	storeFailed = slices.ContainsFunc(errs, func(err error) bool { return rules.IsTemporary(err) || rules.IsSetupError(err) })
	return slices.DeleteFunc(tasks, func(t Task) bool { return t.Token == "" }), storeFailed
}
