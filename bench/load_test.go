package bench

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"net"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/memstore"
)

// This file has the load generator for the overload benchmark, and the throttles that make a store the bottleneck.

const (
	saturatingCallers = 256

	// maxCallers exceeds the 2,048 requests that a gate runs or queues, so a request never waits for another one's
	// response. More callers would only wait for a CPU, and the garbage collector would spend its time on their stacks.
	maxCallers = 2560
	maxIdle    = 256 // Their stacks would count as Pawl's memory.
)

// load is a gate and its callers. Each request has a new key, and is never repeated.
type load struct {
	store   driver.Store
	gate    *pawl.Gate
	intent  pawl.Intent
	running sync.WaitGroup

	offered, finished, refused, failed atomic.Int64
}

type counts struct{ offered, finished, refused, failed int64 }

type instantProvider struct{}

func (instantProvider) Perform(context.Context, pawl.Call[bench.Credit]) (pawl.Outcome, error) {
	return pawl.Succeeded("cr_1"), nil
}

func newLoad(tb testing.TB, store driver.Store) *load {
	l := &load{store: store, intent: bench.NewCredit()}
	onEvent := func(_ context.Context, e pawl.Event) { // An operation can finish after its caller has returned.
		if e.Type == pawl.EventReport && e.Err == nil && e.Status == pawl.StatusSucceeded {
			l.finished.Add(1)
		}
	}
	var err error
	l.gate, err = pawl.New(tb.Context(), store,
		&pawl.Config{Logger: nopLogger(), OnEvent: onEvent}, pawl.Handle(instantProvider{}))
	must.Succeed(tb, err)
	return l
}

func (l *load) counts() counts {
	return counts{
		offered: l.offered.Load(), finished: l.finished.Load(), refused: l.refused.Load(), failed: l.failed.Load(),
	}
}

// request reports whether the caller got a success.
func (l *load) request() bool {
	key := pawl.Key(strconv.FormatInt(l.offered.Add(1), 10))
	_, err := l.gate.Execute(context.Background(), pawl.Request{Under: key, Caller: bench.Alice(), Intent: l.intent})
	switch {
	case err == nil:
	case driver.ReasonOf(err) == rules.ReasonOverloaded:
		l.refused.Add(1)
	default:
		l.failed.Add(1)
	}
	return err == nil
}

// saturate returns how many operations a second finish if callers work continuously.
func (l *load) saturate(length time.Duration) float64 {
	var ended atomic.Bool
	for range saturatingCallers {
		l.running.Go(func() {
			for !ended.Load() {
				l.request()
			}
		})
	}
	defer l.running.Wait()
	defer ended.Store(true)
	begun := time.Now()
	time.Sleep(length)
	return float64(l.finished.Load()) / time.Since(begun).Seconds()
}

// offer starts requests at a fixed rate without waiting for responses. If the generator is starved of CPU, it skips
// requests instead of sending a burst. took can be nil.
//
// Like those of saturate, and like a server's connections, each caller makes many requests. Growing the stack of a new
// goroutine would cost more than a refusal.
func (l *load) offer(rate float64, length time.Duration, took *latencies) {
	const longestCatchUp = 50 * time.Millisecond
	requests := make(chan time.Time, 1+int(rate*longestCatchUp.Seconds())) // with the times when they were due
	defer close(requests)
	var callers, inFlight atomic.Int64
	call := func() {
		defer callers.Add(-1)
		for due := range requests {
			if l.request() {
				took.add(time.Since(due))
			}
			if callers.Load()-inFlight.Add(-1) > maxIdle {
				return
			}
		}
	}
	due := 0.0
	last := time.Now()
	for end := last.Add(length); last.Before(end); {
		time.Sleep(time.Millisecond)
		now := time.Now()
		due += rate * min(now.Sub(last), longestCatchUp).Seconds()
		last = now
		for ; due >= 1; due-- {
			if len(requests) == cap(requests) {
				continue
			}
			if inFlight.Add(1) > callers.Load() && callers.Load() < maxCallers {
				callers.Add(1)
				l.running.Go(call)
			}
			took.begin()
			requests <- now
		}
	}
}

// latencies are those of the requests of one period. Nil records nothing.
type latencies struct {
	begun     atomic.Int64
	mu        sync.Mutex
	succeeded []time.Duration
}

func (l *latencies) begin() {
	if l != nil {
		l.begun.Add(1)
	}
}

func (l *latencies) add(d time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.succeeded = append(l.succeeded, d)
}

// p90 returns the 90th percentile. A request that didn't succeed counts as infinitely slow.
func (l *latencies) p90() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	share := 0.9 * float64(l.begun.Load()) / float64(len(l.succeeded))
	if len(l.succeeded) == 0 || share > 1 {
		return math.MaxInt64
	}
	return bench.Quantile(l.succeeded, share)
}

func (l *load) usualLatency(rate float64, length time.Duration) time.Duration {
	var took latencies
	l.offer(rate, length, &took)
	l.running.Wait()
	return took.p90()
}

// measureRecovery offers a rate, and returns the start of the first two seconds in a row whose latency is normal: at
// most twice the usual one, plus 10 ms. It returns limit if there are none.
func (l *load) measureRecovery(rate float64, usual, limit time.Duration) time.Duration {
	normal := 2*min(usual, time.Second) + 10*time.Millisecond
	var seconds []*latencies
	for {
		took := &latencies{}
		l.offer(rate, time.Second, took)
		seconds = append(seconds, took)
		first := len(seconds) - 3 // The requests of the last second are still in flight.
		switch start := time.Duration(first) * time.Second; {
		case first < 0:
		case start >= limit:
			return limit
		case seconds[first].p90() <= normal && seconds[first+1].p90() <= normal:
			return start
		}
	}
}

// peakMemory returns the most memory that the process has during do.
func peakMemory(do func()) (peak float64) {
	debug.FreeOSMemory()
	ctx, cancel := context.WithCancel(context.Background())
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for wait.Sleep(ctx, 50*time.Millisecond) {
			peak = max(peak, residentMemory())
		}
	})
	do()
	cancel()
	sampling.Wait()
	return peak
}

// residentMemory includes SQLite's memory only on Linux. Elsewhere, it is what Go's runtime holds.
func residentMemory() float64 {
	var size, resident float64
	pages, _ := os.ReadFile("/proc/self/statm")
	if _, err := fmt.Sscan(string(pages), &size, &resident); err == nil {
		return resident * float64(os.Getpagesize())
	}
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return float64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

// bottleneck serves one user at a time, in the order of arrival, and needs no CPU.
type bottleneck struct {
	mu        sync.Mutex
	busyUntil time.Time
}

// occupy returns when all earlier users and this one have had their time.
func (b *bottleneck) occupy(d time.Duration) {
	b.mu.Lock()
	if now := time.Now(); b.busyUntil.Before(now) {
		b.busyUntil = now
	}
	b.busyUntil = b.busyUntil.Add(d)
	end := b.busyUntil
	b.mu.Unlock()
	time.Sleep(time.Until(end))
}

// slowMemory is a memory store that takes 10,000 writes a second. A normal operation needs two.
type slowMemory struct {
	*memstore.Store
	writer bottleneck
}

const perWrite = time.Second / 10_000

func (s *slowMemory) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	s.writer.occupy(perWrite)
	return s.Store.Admit(ctx, n)
}

func (s *slowMemory) Report(ctx context.Context, r driver.Report) (bool, error) {
	s.writer.occupy(perWrite)
	return s.Store.Report(ctx, r)
}

// throttledProxy returns an address that leads to a server. All of its connections together send 500 kB a second there.
func throttledProxy(tb testing.TB, network, address, server string) string {
	const perByte = time.Second / 500_000
	listener, err := new(net.ListenConfig).Listen(tb.Context(), network, address)
	must.Succeed(tb, err)
	var link bottleneck
	occupy := func(bytes int) { link.occupy(time.Duration(bytes) * perByte) }
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			database, err := new(net.Dialer).DialContext(tb.Context(), network, server)
			if err != nil {
				_ = client.Close()
				continue
			}
			running.Go(func() { forward(database, client, occupy) })
			running.Go(func() { forward(client, database, func(int) {}) })
		}
	})
	tb.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

// contendForWriteLock is another program that takes SQLite's write lock for 90 ms, after each 10 ms without it.
func contendForWriteLock(tb testing.TB, path string) {
	db, err := sql.Open("sqlite", path+"?_txlock=immediate")
	must.Succeed(tb, err)
	var running sync.WaitGroup
	running.Go(func() {
		for wait.Sleep(tb.Context(), 100*time.Microsecond) {
			tx, err := db.Begin()
			if err != nil { // Pawl has the lock.
				continue
			}
			time.Sleep(90 * time.Millisecond)
			_ = tx.Rollback()
			time.Sleep(10 * time.Millisecond)
		}
	})
	tb.Cleanup(func() {
		running.Wait()
		must.Succeed(tb, db.Close())
	})
}
