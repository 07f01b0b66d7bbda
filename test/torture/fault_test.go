//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/wait"
)

// A fault breaks something and then repairs it. It counts only if inject reports that it took effect.
type fault struct {
	name   string
	weight int
	inject func(*rand.Rand) bool
}

// faultPlan lists a store's faults, which are injected along with those of the instances.
type faultPlan struct {
	small     []fault // They overlap with each other and with outages.
	outages   []fault // They happen one at a time.
	outageGap time.Duration
	clocks    []clock
	callers   int           // the default is maxCallers
	slowdowns []fault       // They add latency within the store's bounds, and take turns with the outages.
	hold      time.Duration // how long a busy transaction keeps its connection; the default is half a second
}

// injectFaults causes faults for a time, and until each kind has hit once.
func (r *run) injectFaults(s faultPlan, length time.Duration) {
	small := slices.Concat(r.instanceFaults(), s.small)
	load := r.loadFaults(s)
	large := slices.Concat(s.outages, s.slowdowns)
	small = append(small, r.clockFault(s.clocks), r.pauseFault())
	await(r, "pawl serve admits", func() error { return errUnless(r.ctx.Err() != nil || r.count(servedCalls, 0) > 0) })
	ctx, cancel := context.WithCancel(r.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		for n := uint64(0); ctx.Err() == nil; n++ {
			rng := rand.New(rand.NewPCG(r.seed+1, n))
			f := r.choose(rng, small)
			wait.Sleep(ctx, time.Duration(rng.IntN(1300))*time.Millisecond)
			running.Go(func() { r.injectFault(f, rng) })
		}
	})
	running.Go(func() { // One at a time, so that the orders in flight stay bounded.
		rng := rand.New(rand.NewPCG(r.seed+3, 0))
		for delay := 3 * time.Second; wait.Sleep(ctx, delay); {
			r.injectFault(r.choose(rng, load), rng)
			if r.firstUninjected(load) < 0 {
				delay = time.Duration(20+rng.IntN(40)) * time.Second
			}
		}
	})
	running.Go(func() {
		for wait.Sleep(ctx, 30*time.Second); ctx.Err() == nil; wait.Sleep(ctx, 30*time.Second) {
			r.logLine("%d orders, %d faults, %d violations, %d in false doubt",
				r.count(ordersPlaced, 0), r.count(faults, 0), r.count(violations, 0), r.count(string(noKnownCause), 0))
		}
	})
	rng := rand.New(rand.NewPCG(r.seed+2, 0))
	for end := time.Now().Add(length); ctx.Err() == nil && (time.Now().Before(end) || r.firstUninjected(large) >= 0); {
		if time.Since(end) > 3*waitTimeout {
			r.Fatalf("the fault %q never hit", large[r.firstUninjected(large)].name)
		}
		wait.Sleep(ctx, min(s.outageGap, max(time.Second, time.Until(end))))
		if len(large) > 0 {
			f := r.choose(rng, large)
			r.logLine("%s", f.name)
			r.faultLog.setOutage(slices.ContainsFunc(s.outages, func(outage fault) bool {
				return outage.name == f.name
			}))
			r.injectFault(f, rng)
			r.faultLog.setOutage(false)
		}
		await(r, "callers get answers again", r.progress())
	}
	await(r, "each fault has hit", func() error {
		return errUnless(ctx.Err() != nil || r.firstUninjected(slices.Concat(small, load)) < 0)
	})
}

// progress returns a condition that holds after callers have placed many more orders.
func (r *run) progress() func() error {
	enough := r.count(ordersPlaced, 0) + 2*maxCallers
	return func() error { return errUnless(r.ctx.Err() != nil || r.count(ordersPlaced, 0) > enough) }
}

// firstUninjected returns the index of a fault that hasn't hit yet, or -1.
func (r *run) firstUninjected(all []fault) int {
	return slices.IndexFunc(all, func(f fault) bool { return r.count(faults+": "+f.name, 0) == 0 })
}

func (r *run) choose(rng *rand.Rand, all []fault) fault {
	var weighted, missing []fault
	for _, f := range all {
		weighted = append(weighted, slices.Repeat([]fault{f}, f.weight)...)
		if r.firstUninjected([]fault{f}) == 0 {
			missing = append(missing, f)
		}
	}
	if missing != nil {
		return oneOf(rng, missing...)
	}
	return oneOf(rng, weighted...)
}

func (r *run) injectFault(f fault, rng *rand.Rand) {
	begun := time.Now()
	if f.inject(rng) {
		if time.Since(begun) > time.Second { // only for the reader of a false doubt
			r.faultLog.add(doubtCause("fault: "+f.name), "", begun)
		}
		r.count(faults, 1)
		r.count(faults+": "+f.name, 1)
	}
}

// A clock is a file that holds the offset of a store's clock from the host's clock, which the test never changes.
// PostgreSQL reads the file through libfaketime. For SQLite, see build.
type clock string

const clockVariable = "FAKETIME_TIMESTAMP_FILE"

func (c clock) set(ahead time.Duration) error {
	next := fmt.Sprint(c, ahead)
	return errors.Join(os.WriteFile(next, fmt.Appendf(nil, "%+f", ahead.Seconds()), 0o644),
		os.Chmod(next, 0o644), os.Rename(next, string(c)))
}

// clockFault first makes sure that the store follows the clocks.
func (r *run) clockFault(clocks []clock) fault {
	for _, c := range clocks {
		must.Succeed(r, c.set(clockStep))
	}
	await(r, "the store's clock is ahead", func() error {
		a := r.instances[0].ask(&order{}, Command{Verb: readStore, Timeout: time.Second})
		return errUnless(a.Now > time.Now().UnixMicro())
	})
	return fault{"clock stepped", 35, func(rng *rand.Rand) bool {
		return oneOf(rng, clocks...).set(time.Duration(rng.Int64N(int64(clockStep)))) == nil
	}}
}
