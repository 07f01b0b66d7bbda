//go:build linux

package torture

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/wait"
)

// timeline records the faults of a run, as the test observed them.
type timeline struct {
	mu      sync.Mutex
	periods []period

	clockLag time.Duration // how much earlier than a request the time in its row can be

	lastWrite time.Time // of the test's own writes to PostgreSQL
	outage    bool      // An outage is in progress.
	sawOutage bool      // An outage was in progress at some time since lastWrite.
}

// period is the time of one harm. A kill has no length.
type period struct {
	what        doubtCause
	instance    string // empty for the store
	from, until time.Time
}

// add records a harm that ends now.
func (t *timeline) add(what doubtCause, instance string, from time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.periods = append(t.periods, period{what: what, instance: instance, from: from, until: time.Now()})
}

func (t *timeline) between(from, until time.Time) (found []period) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.periods {
		if !p.until.Before(from) && !p.from.After(until) {
			found = append(found, p)
		}
	}
	return found
}

func (t *timeline) has(what doubtCause, instance string, from, until time.Time) bool {
	return slices.ContainsFunc(t.between(from, until), func(p period) bool {
		return p.what == what && p.instance == instance
	})
}

func (t *timeline) setOutage(outage bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outage = outage
	t.sawOutage = t.sawOutage || outage
}

// recordWrite records that PostgreSQL confirmed one of the test's writes. Outside an injected outage, only a stall
// beyond the store's declared bounds counts as downtime, so that load and slow commits excuse nothing.
func (t *timeline) recordWrite() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	silence := now.Sub(t.lastWrite)
	if !t.lastWrite.IsZero() && (silence > slowestWrite || t.sawOutage && silence > time.Second) {
		t.periods = append(t.periods, period{what: storeDown, from: t.lastWrite, until: now})
	}
	t.lastWrite = now
	t.sawOutage = t.outage
}

// write tries one write without Pawl, and reports whether it is durable.
type write func(context.Context, *pgx.Conn) (bool, error)

func writeToWAL(ctx context.Context, conn *pgx.Conn) (bool, error) {
	_, err := conn.Exec(ctx, "SELECT pg_logical_emit_message(true, 'probe', '')")
	return err == nil, err
}

// watch writes to PostgreSQL's hosts until the run ends, to detect when the store is unavailable.
func (r *run) watch(try write, hosts ...string) {
	var running sync.WaitGroup
	r.Cleanup(running.Wait)
	for _, host := range hosts {
		running.Go(func() {
			for wait.Sleep(r.ctx, 100*time.Millisecond) {
				r.watchConnection(try, host)
			}
		})
	}
}

// watchConnection returns when its connection fails.
func (r *run) watchConnection(try write, host string) {
	connecting, cancel := context.WithTimeout(r.ctx, slowestWrite)
	defer cancel()
	conn, err := pgx.Connect(connecting, dsn(host))
	if err != nil {
		return
	}
	defer conn.Close(connecting)
	for wait.Sleep(r.ctx, 100*time.Millisecond) {
		writing, cancel := context.WithTimeout(r.ctx, slowestWrite)
		durable, err := try(writing, conn)
		cancel()
		if err != nil {
			return
		}
		if durable {
			r.faultLog.recordWrite()
		}
	}
}

// holdsSQLiteLock reports whether a process has SQLite's write lock, which is byte 120 of the log's index.
func holdsSQLiteLock(p *os.Process) bool {
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || p == nil {
		return false
	}
	return regexp.MustCompile(fmt.Sprintf(`WRITE +%d +\S+ +120 `, p.Pid)).Match(locks)
}
