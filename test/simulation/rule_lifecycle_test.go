package simulation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
)

// Some histories add and release one kind's rule in the documented order, while jobs are retried under the same names
// as keys and as approval requests. A job can have two operation IDs, so it isn't an order, and has its own invariants.

const (
	lifecycleEvery = 10 // each seed that is a multiple of this plays such a history
	jobKind        = "transfer"
	jobsPerHistory = 12
	ruleChanges    = 4
	lifecycleTime  = 10 * time.Minute // about how long the changes take
)

// A job is an action that is retried with the same name and details.
type job struct {
	order     // has only a name and an amount
	callers   []string
	hasEffect atomic.Bool
}

type transfer struct {
	Job    string `json:"job"`
	Amount string `json:"amount"`
}

func (transfer) Kind() string { return jobKind }

// An instance is one version of the application: with the rule and approval requests, or without it and with keys.
type instance struct {
	process
	hasRule bool
	gate    *pawl.Gate
	desk    *approvals.Desk
	jobs    map[string]*job
}

// Perform calls a provider that doesn't deduplicate. It implements pawl.Performer.
func (n *instance) Perform(ctx context.Context, c pawl.Call[transfer]) (pawl.Outcome, error) {
	w, j := n.sim, n.jobs[c.Intent.Job]
	outcome, arrived := exchange(ctx, &n.process, callFault{responseLost: w.faultChance(15)}, func() pawl.Outcome {
		if j.hasEffect.Load() { // [A19, Q16, Q20]
			w.violatef(&j.order, "a second call follows a change of the rule or the caller, as operation %s",
				c.OperationID)
		}
		if w.rng.chance(15) {
			w.logf(j.name, "LEDGER: operation %s is declined", c.OperationID)
			return pawl.Failed("declined")
		}
		w.logf(j.name, "LEDGER: operation %s succeeds", c.OperationID)
		j.hasEffect.Store(true)
		return pawl.Succeeded("paid")
	})
	if !arrived {
		return pawl.Outcome{}, errNoResponse
	}
	return outcome, nil
}

// A lifecycle is the state of one such history.
type lifecycle struct {
	*simulation
	jobs      map[string]*job
	instances [2]atomic.Pointer[instance]
}

func (w *simulation) playRuleLifecycle() {
	l := &lifecycle{simulation: w, jobs: map[string]*job{}}
	var jobs []*job // in a fixed order, unlike the map
	for i := range jobsPerHistory {
		j := &job{order: order{name: fmt.Sprint("job-", i), amount: pick(w.rng, smallAmount, largeAmount)}}
		j.callers = []string{j.name, "renamed", "colleague"}[:pick(w.rng, 1, 3)]
		l.jobs[j.name], jobs = j, append(jobs, j)
	}
	hasRule := w.rng.chance(50)
	for i := range l.instances {
		l.startInstance(i, hasRule)
	}
	for _, j := range jobs {
		for range j.callers { // so that callers also race
			w.users.Go(func() { l.retryJob(j) })
		}
	}
	for range ruleChanges {
		time.Sleep(w.rng.upTo(2 * time.Minute))
		hasRule = !hasRule
		l.deploy(hasRule)
	}
	w.users.Wait()
	for i := range l.instances {
		l.instances[i].Load().stop()
	}
	w.background.Wait()
}

// deploy replaces the instances one at a time. The first instance with the rule enables it. Without the rule, the kind
// is released only after the last instance with the rule has stopped, and its messages have arrived.
func (l *lifecycle) deploy(hasRule bool) {
	for i := range l.instances {
		l.instances[i].Load().exit()
		l.startInstance(i, hasRule)
		time.Sleep(l.rng.upTo(20 * time.Second))
	}
	if hasRule {
		return
	}
	time.Sleep(maxDelay + l.timings.RecoveryLease)
	l.logf(allOrders, "the kind is released")
	panicOnError(approvals.Release(context.Background(), l.store, jobKind))
}

func (l *lifecycle) startInstance(i int, hasRule bool) {
	n := &instance{process: process{sim: l.simulation, name: fmt.Sprint("node-", i)}, hasRule: hasRule, jobs: l.jobs}
	l.logf(allOrders, "%s starts; it has the rule: %t", n.name, hasRule)
	n.starting.Store(true)
	defer n.starting.Store(false)
	n.gate = n.openGate(l.scenario.passiveWorkers, pawl.Handle(n)) // without workers, approved requests stay open
	var rules []approvals.Rule
	if hasRule {
		rules = []approvals.Rule{
			{Kind: jobKind, UpTo: smallAmount, Free: true, StartWithin: 4 * time.Minute},
			{Kind: jobKind, Role: approverRole, StartWithin: 4 * time.Minute},
		}
	}
	var err error
	n.desk, err = approvals.New(context.Background(), n.gate, rules...)
	panicOnError(err)
	l.instances[i].Store(n)
}

// retryJob submits a job several times to any instance, and sometimes decides its request in between.
func (l *lifecycle) retryJob(j *job) {
	time.Sleep(l.rng.upTo(lifecycleTime / 2))
	for range 8 {
		time.Sleep(l.rng.upTo(2 * time.Minute))
		n := l.instances[l.rng.below(len(l.instances))].Load()
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		if l.rng.chance(80) {
			l.submitJob(ctx, n, j)
		}
		if l.rng.chance(50) {
			l.decideJob(ctx, n, j)
		}
		cancel()
	}
}

func (l *lifecycle) submitJob(ctx context.Context, n *instance, j *job) {
	caller, intent := pawl.Caller{Principal: pick(l.rng, j.callers...)}, transfer{Job: j.name, Amount: j.amount}
	hadEffect := j.hasEffect.Load()
	var err error
	if n.hasRule {
		_, err = n.desk.Run(ctx, approvals.Request{ID: j.name, For: caller, Intent: intent})
	} else {
		_, err = n.gate.Execute(ctx, pawl.Request{Under: pawl.Key(j.name), Caller: caller, Intent: intent})
	}
	l.logf(j.name, "%s returns %s", n.name, describeError(err))
	isFinal := errors.Is(err, pawl.ErrFailed) || errors.Is(err, pawl.ErrRefused) || errors.Is(err, pawl.ErrKeyReused)
	switch {
	case err == nil && !j.hasEffect.Load():
		l.violatef(&j.order, "a caller got a success without an effect")
	case len(j.callers) > 1: // only the holder learns the outcome
	case hadEffect && (isFinal || driver.ClassOf(err) != "" && nothingRan.MatchString(err.Error())):
		l.violatef(&j.order, "an error claims that nothing ran: %v", err)
	}
}

func (l *lifecycle) decideJob(ctx context.Context, n *instance, j *job) {
	lead := pawl.Caller{Principal: "bob", Scopes: []string{approverRole}}
	review, err := n.desk.Get(ctx, lead, j.name)
	if err != nil || review.Seen == "" {
		return
	}
	decide := pick(l.rng, n.desk.Approve, n.desk.Approve, n.desk.Approve, n.desk.Deny)
	review, err = decide(ctx, lead, review.Seen, "")
	l.logf(j.name, "a decision on %s returns %q, %s", n.name, review.Status, describeError(err))
}
