package gate_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// history is a random history of one world. Its choices come from a seed, but the order of goroutines
// doesn't, so a failed seed can pass when it runs again.
type history struct {
	*world
	handler  func(client) pawl.Performer[credit] // nil: the client itself
	careless bool                                // no operator invalidates the grants after a restore

	mu      sync.Mutex
	live    [3]*process
	rng     *rand.Rand
	healed  bool            // nothing goes wrong any more
	refused map[string]bool // what the bank refused
}

func (h *history) below(n int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rng.IntN(n)
}

// chance returns true with the given probability, and always false after heal.
func (h *history) chance(percent int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rng.IntN(100) < percent && !h.healed
}

func (h *history) randomDelay(seconds int) time.Duration {
	return time.Duration(h.below(seconds*1000)) * time.Millisecond
}

func (h *history) disturb(string) (f fault) {
	if h.chance(4) {
		f.before = h.randomDelay(100)
	}
	if h.chance(4) {
		f.after = h.randomDelay(100)
	}
	f.fail, f.lose = h.chance(6), h.chance(8)
	return f
}

// client calls the bank from one process.
type client struct {
	*history
	link *link
}

func (c client) Timings() (k timings.Kind) {
	if c.bank.keepsFor > 0 {
		k.Provider = deduplication
		k.Provider.KeepsKeysFor = c.bank.keepsFor
	}
	return k
}

func (c client) Perform(ctx context.Context, call pawl.Call[credit]) (pawl.Outcome, error) {
	if c.link.killed.Load() {
		return pawl.Outcome{}, errors.New("killed")
	}
	if c.chance(10) {
		return pawl.NotSent("connection refused"), nil
	}
	response := make(chan pawl.Outcome, 1)
	c.inFlight.Go(func() { // the call arrives, even if its caller doesn't wait any more
		way := c.randomDelay(5)
		if c.chance(15) && c.bank.keepsFor == 0 {
			way = c.randomDelay(200)
		}
		time.Sleep(way)
		out := pawl.Failed("declined")
		if !c.refuse(call.OperationID) {
			out = pawl.Succeeded(c.bank.create(call.OperationID, call.Intent))
		}
		if !c.chance(20) {
			response <- out
		}
		if c.chance(30) { // a webhook, which can be late
			time.Sleep(c.randomDelay(60))
			_ = c.pick().Observe(context.Background(), pawl.Observation{
				OperationID: call.OperationID, Intent: call.Intent, Outcome: out, Source: "webhook",
			})
		}
	})
	select {
	case out := <-response:
		return out, nil
	case <-ctx.Done():
		return pawl.Outcome{}, ctx.Err()
	}
}

// refuse decides whether the bank refuses a call. With keys, it forgets that it refused one.
func (h *history) refuse(key string) bool {
	_, done := h.bank.find(key)
	no := !done && h.chance(15)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refused[key] = no
	return no
}

func (c client) Find(_ context.Context, call pawl.Call[credit]) (credit, pawl.Outcome, error) {
	theirs, ok := c.bank.find(call.OperationID)
	c.history.mu.Lock()
	refused := c.refused[call.OperationID]
	c.history.mu.Unlock()
	switch {
	case c.chance(15):
		return theirs, pawl.Outcome{}, errors.New("no answer")
	case c.chance(15): // the records lag
		return theirs, pawl.Absent(), nil
	case ok:
		return theirs, pawl.Succeeded("cr_1"), nil
	case refused:
		return call.Intent, pawl.Failed("declined"), nil
	}
	return theirs, pawl.Absent(), nil
}

func (h *history) process() *process {
	c := client{h, &link{Store: h.store, world: h.world}}
	c.link.disturb(h.disturb)
	if h.handler == nil {
		return h.startOn(c.link, pawl.Handle[credit](c))
	}
	return h.startOn(c.link, pawl.Handle(h.handler(c)))
}

// play lets clients repeat requests to processes that are killed and replaced.
func (h *history) play(seed uint64) {
	h.rng, h.refused = rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
	if seed%2 == 0 {
		h.bank.keepsFor = 2 * time.Minute
	}
	for i := range h.live {
		h.replace(i)
	}
	var clients sync.WaitGroup
	for i := range 9 {
		r := h.request(i)
		for range 1 + h.below(3) {
			clients.Go(func() {
				for range 1 + h.below(4) {
					time.Sleep(h.randomDelay(60))
					h.execute(h.pick(), r)
				}
			})
		}
	}
	var backup map[driver.OperationID]driver.Operation
	for round := range 6 {
		time.Sleep(h.randomDelay(40))
		h.moveClock()
		switch {
		case round == 2 && !h.careless:
			backup = h.operations()
		case round == 4 && (seed%3 == 0 || h.careless):
			for _, p := range h.live {
				p.link.killed.Store(true)
			}
			synctest.Wait() // for what they were writing
			h.restore(backup)
			if !h.careless {
				h.ok(admin.InvalidateGrants(h.Context(), h.store))
			}
			h.replace(0)
			h.replace(1)
			h.replace(2)
		default:
			h.replace(round % 3)
		}
	}
	clients.Wait()
	h.heal()
}

// replace kills a process and starts another.
func (h *history) replace(i int) {
	if old := h.live[i]; old != nil {
		old.link.killed.Store(true)
		h.inFlight.Go(func() { _ = old.Close() })
	}
	p := h.process()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.live[i] = p
}

func (h *history) pick() *process {
	i := h.below(len(h.live))
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.live[i]
}

// moveClock moves the store's clock by up to five seconds.
func (h *history) moveClock() {
	step := h.randomDelay(10) - 5*time.Second
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.clock += step
}

// request returns a request under a stored grant, a signed one, or a key.
func (h *history) request(i int) pawl.Request {
	id := fmt.Sprint("ticket-", i)
	if i%3 == 0 {
		return under(id)
	}
	desk, err := pawl.New(h.Context(), h.store, &pawl.Config{Passive: true})
	h.ok(err)
	a := pawl.Approval{ID: id, By: "bob", For: ana, Intent: c250, Lifetime: time.Minute + h.randomDelay(600)}
	if i%3 == 1 {
		grant, err := desk.Issue(h.Context(), a)
		h.ok(err)
		return pawl.Request{Under: grant, Caller: ana}
	}
	token, err := desk.IssueToken(h.Context(), h.notary, a)
	h.ok(err)
	return pawl.Request{Under: token, Caller: ana}
}

// execute is one request of a client that can hang up. It checks the response.
func (h *history) execute(p *process, r pawl.Request) {
	ctx, cancel := context.WithTimeout(h.Context(), h.randomDelay(20))
	defer cancel()
	if _, ok := r.Under.(pawl.Key); ok && h.wasRestored() {
		return // the restore can have lost its operation, and the key would run again [A12]
	}
	op, err := p.Execute(ctx, r)
	credits := h.bank.count(op.ID)
	switch class := driver.ClassOf(err); {
	case err == nil && credits == 0:
		h.wrongf("Execute returned nil without a credit")
	case class == pawl.ErrFailed && credits > 0:
		h.wrongf("Execute returned %q, and there is a credit", err)
	case err != nil && class != pawl.ErrFailed && class != pawl.ErrPending && class != pawl.ErrNotConfirmed &&
		class != pawl.ErrExpired && class != pawl.ErrRefused:
		h.wrongf("Execute returned %q", err)
	}
}

// heal stops the faults, lets recovery finish, and resolves the rest as an operator would. Each operation must then
// agree with the bank's records.
func (h *history) heal() {
	h.mu.Lock()
	h.healed = true
	h.mu.Unlock()
	time.Sleep(20 * time.Minute) // after this, no call is in flight
	for id, o := range h.operations() {
		if o.Status.Open() {
			h.wrongf("operation %s is still %v after 20 minutes (%s)", id, o.Status, o.Reason)
		}
		if o.Status.Settled() {
			continue
		}
		credits := h.bank.count(id.String())
		_, err := admin.Resolve(h.Context(), h.store, id.String(), admin.Resolution{
			Succeeded: credits > 0, Result: "cr_1", By: "bob", Reason: "the bank's records", MayStillRun: true,
		})
		h.ok(err)
	}
	for id := range h.operations() {
		h.compare(id.String())
	}
}

func TestHistoriesWithRandomFaultsKeepGuarantees(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			scenario(t, func(w *world) { (&history{world: w}).play(seed) })
		})
	}
}
