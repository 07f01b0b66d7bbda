package bench

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// This file measures a database with network latency.

const addedLatency = 2 * time.Millisecond

// delayed is a chunk of a response that hasn't been delivered to the client yet.
type delayed struct {
	to   net.Conn
	data []byte // nil closes the connection
	due  time.Time
}

// startLatencyProxy starts a proxy that adds distance to each round trip, and returns its socket directory. It delays
// only responses, all in one queue, so that it needs little CPU.
func startLatencyProxy(tb testing.TB, server *pgtest.Server) string {
	const socket = ".s.PGSQL.5432"
	dir, target := diskTempDir(tb), filepath.Join(socketDir(tb, server), socket)
	listener, err := new(net.ListenConfig).Listen(tb.Context(), "unix", filepath.Join(dir, socket))
	must.Succeed(tb, err)
	sleep := newAlarm(tb)
	responses := make(chan delayed, 4096)
	var delivering, running sync.WaitGroup
	delivering.Go(func() {
		for r := range responses {
			sleep(r.due)
			if r.data == nil {
				_ = r.to.Close()
			} else {
				_, _ = r.to.Write(r.data) // if the client disconnected, forward closes both connections
			}
		}
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			database, err := new(net.Dialer).DialContext(tb.Context(), "unix", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			running.Go(func() { forward(database, client, func(int) {}) })
			running.Go(func() { delay(responses, client, database) })
		}
	})
	tb.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
		close(responses)
		delivering.Wait()
	})
	return dir
}

// delay queues what the database sends, until one side closes.
func delay(responses chan<- delayed, client, database net.Conn) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := database.Read(buffer)
		due := time.Now().Add(addedLatency)
		if n > 0 {
			responses <- delayed{to: client, data: bytes.Clone(buffer[:n]), due: due}
		}
		if err != nil {
			responses <- delayed{to: client, due: due}
			return
		}
	}
}

// latencyGroup opens some of the systems behind one link. The first one is the reference.
func latencyGroup(tb testing.TB, server *pgtest.Server) *group {
	proxyHost := "host=" + startLatencyProxy(tb, server)
	peers := []string{
		"Two statements by hand", "The same, batched by hand", "Pawl, with a key", "River, only the insert", "DBOS Transact",
		"Fiber's middleware, a lock in PostgreSQL",
	}
	g := &group{title: "PostgreSQL, 2 ms away", ratiosOnly: true}
	for _, system := range systems() {
		if slices.Contains(peers, system.name) {
			g.subjects = append(g.subjects,
				withName(system.name, system.open(tb, pgtest.EditDSN(database(tb, server), "", proxyHost))))
		}
	}
	near := server.Database(tb)
	direct, far := connect(tb, near), connect(tb, pgtest.EditDSN(near, "", proxyHost))
	g.note = func() string {
		var took [2][]time.Duration
		for range 200 {
			begun := time.Now()
			must.Succeed(tb, direct.Ping(tb.Context()))
			between := time.Now()
			must.Succeed(tb, far.Ping(tb.Context()))
			took[0] = append(took[0], between.Sub(begun))
			took[1] = append(took[1], time.Since(between))
		}
		return fmt.Sprintf("An empty round trip takes %.2f · %.2f ms through the proxy, and %.2f · %.2f ms without it.",
			quantile(took[1], 0.5), quantile(took[1], 0.99), quantile(took[0], 0.5), quantile(took[0], 0.99))
	}
	return g
}

// quantile is in milliseconds.
func quantile(took []time.Duration, share float64) float64 {
	return bench.Quantile(took, share).Seconds() * 1000
}

// arrivals is an open-loop load generator: requests start at random times, whether or not earlier ones have finished.
type arrivals struct {
	sleep func(until time.Time)
	rate  float64 // per second
	last  int     // the numbers of the operations are negative, so that they are new to each subject
}

// offer returns how long the requests took, each from the time when it was due. The first quarter is only a warm-up.
func (a *arrivals) offer(tb testing.TB, s *bench.Workload, length time.Duration) []time.Duration {
	type request struct {
		n   int
		due time.Time
	}
	var (
		mu       sync.Mutex
		took     []time.Duration
		failures error
		callers  sync.WaitGroup
	)
	start := time.Now()
	idle := make(chan request)
	call := func(r request) { // like a server's connections, each caller makes many requests
		for more := true; more; r, more = <-idle {
			err := s.Do(tb.Context(), r.n)
			elapsed := time.Since(r.due)
			mu.Lock()
			if r.due.Sub(start) >= length/4 {
				took = append(took, elapsed)
			}
			failures = errors.Join(failures, err)
			mu.Unlock()
		}
	}
	for due := start; due.Sub(start) < length; due = due.Add(
		time.Duration(rand.ExpFloat64() / a.rate * float64(time.Second))) {
		a.sleep(due)
		a.last--
		r := request{n: a.last, due: due}
		select {
		case idle <- r:
		default:
			callers.Go(func() { call(r) })
		}
	}
	close(idle)
	callers.Wait()
	must.Succeed(tb, failures)
	return took
}

// openLoopTable returns the table for open-loop load at half of the reference's peak rate. For a subject that can't
// reach that rate, the latency would only reflect the length of the slices.
func openLoopTable(tb testing.TB, g *group, passes int, slice time.Duration) []string {
	progress("%s, independent arrivals", g.title)
	capacities := make([]float64, len(g.subjects))
	for _, results := range g.results {
		for i, r := range results {
			capacities[i] = max(capacities[i], bench.Quantile(r.Rates, 0.5))
		}
	}
	a := &arrivals{sleep: newAlarm(tb), rate: max(1, capacities[0]/2)}
	medians, tails := make([]bench.Result, len(g.subjects)), make([]bench.Result, len(g.subjects))
	for range passes {
		for _, i := range rand.Perm(len(g.subjects)) {
			if capacities[i] > a.rate {
				took := a.offer(tb, g.subjects[i], slice)
				medians[i].Rates = append(medians[i].Rates, quantile(took, 0.5))
				tails[i].Rates = append(tails[i].Rates, quantile(took, 0.99))
			}
		}
	}
	lines := []string{fmt.Sprintf("| %.0f requests a second | median | 99th percentile |", a.rate), "|---|---|---|"}
	for i, s := range g.subjects {
		line := "| " + s.Name + " |"
		for _, times := range [][]bench.Result{medians, tails} {
			if len(times[i].Rates) == 0 {
				line += " can't keep up |"
				continue
			}
			line += fmt.Sprintf(" %s<br>%.2f ms |", formatRatio(times, i), bench.Quantile(times[i].Rates, 0.5))
		}
		lines = append(lines, line)
	}
	return lines
}

// BenchmarkDistance measures a database that is 2 ms away.
func BenchmarkDistance(b *testing.B) {
	g := latencyGroup(b, startPostgres(b))
	g.perCaller = 2 * time.Millisecond
	g.measure(b, 15, 150*time.Millisecond)
	printLines(slices.Concat(g.table(), []string{"", g.note()}))
	printLines(openLoopTable(b, g, 15, 600*time.Millisecond))
}

// TestDistantSubjectsRun runs each subject for a moment. It checks no times.
func TestDistantSubjectsRun(t *testing.T) {
	g := latencyGroup(t, startPostgres(t))
	g.measure(t, 1, 50*time.Millisecond)
	t.Log(openLoopTable(t, g, 1, 50*time.Millisecond))
}
