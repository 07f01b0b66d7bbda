//go:build linux

package torture

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file has the faults that break nothing. The store stays within its declared bounds, so they excuse no doubt.

const (
	fastestSlowCommit = 1100 * time.Millisecond
	slowestCommit     = 3 * time.Second
	slowestWrite      = slowestCommit + time.Second
)

// slowCommits returns a fault that makes commits slow for longer than a lease. hold keeps all commits from ending
// for a time, and reports whether it did.
func (r *run) slowCommits(hold func(time.Duration) bool) fault {
	return fault{name: "commits slow", weight: 2, inject: func(rng *rand.Rand) (hit bool) {
		commit := oneOf(rng, fastestSlowCommit, 2*time.Second, slowestCommit)
		period := r.timings.RecoveryLease + commit
		if faultDuration(r.T) == 0 {
			period = 2 * commit
		}
		r.logLine("each commit takes %v", commit)
		for end := time.Now().Add(period); time.Now().Before(end) && r.ctx.Err() == nil; {
			hit = hold(commit) || hit
		}
		return hit
	}}
}

// betweenHolds is the time in which the commits that waited can end.
const betweenHolds = 100 * time.Millisecond

// holdWriteLock takes SQLite's write lock, as another program's long transaction does.
func (r *run) holdWriteLock(path string, d time.Duration) bool {
	defer wait.Sleep(r.ctx, betweenHolds)
	db, err := sql.Open("sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(1000)")
	must.Succeed(r, err)
	defer db.Close()
	tx, err := db.Begin()
	if err != nil { // A suspended instance can have the lock.
		return false
	}
	locked := time.Now()
	wait.Sleep(r.ctx, d)
	err = tx.Rollback()
	if time.Since(locked) > slowestWrite { // The test itself got no CPU, and broke the store's declared bounds.
		r.faultLog.add(storeDown, "", locked)
	}
	return err == nil
}

// holdCommits delays each confirmation of a commit by d, for the time d.
func (p *proxy) holdCommits(d time.Duration) bool {
	before := p.slowed.Load()
	p.commitDelay.Store(int64(d))
	defer p.commitDelay.Store(0)
	time.Sleep(d)
	return p.slowed.Load() > before
}

// holdStandbys stops the processes that receive the primary's log. Commits then keep their locks while they wait.
func (c *cluster) holdStandbys(d time.Duration) bool {
	defer wait.Sleep(c.ctx, betweenHolds)
	receivers := map[*machine]int{}
	for _, z := range c.zones {
		pid, err := z.receiver()
		if err == nil {
			receivers[z] = pid
		}
	}
	signal := func(name string) {
		for z, pid := range receivers { // A receiver can end at any time.
			shell(c.T, `nsenter --target $1 --pid sh -c "kill -$2 $3" || true`,
				fmt.Sprint(z.initCmd.Process.Pid), name, fmt.Sprint(pid))
		}
	}
	end := time.Now().Add(d)
	signal("STOP")
	wait.Sleep(c.ctx, time.Until(end))
	signal("CONT")
	return len(receivers) == len(c.zones)-1
}

// receiver returns the ID of a standby's process that receives the log.
func (m *machine) receiver() (pid int, _ error) {
	conn, err := pgx.Connect(m.Context(), dsn(m.address)+"&connect_timeout=5")
	if err != nil {
		return 0, err
	}
	defer conn.Close(m.Context())
	err = conn.QueryRow(m.Context(), "SELECT pid FROM pg_stat_wal_receiver").Scan(&pid)
	return pid, err
}

// holdSecondaries stops replication in all shards, so that no write reaches a majority.
func (c *mongoCluster) holdSecondaries(d time.Duration) bool {
	defer wait.Sleep(c.ctx, betweenHolds)
	var secondaries []*mongotest.Server
	for _, shard := range c.shards {
		primary := shard.AwaitHealthy()
		isPrimary := func(s *mongotest.Server) bool { return s == primary }
		secondaries = append(secondaries, slices.DeleteFunc(slices.Clone(shard.Members), isPrimary)...)
	}
	// A secondary checks stopReplProducer only once per second, so with that fail point, it would miss the gap between
	// two holds.
	const failPoint = `{"configureFailPoint": "rsSyncApplyStop", "mode": %q}`
	var holding sync.WaitGroup
	for _, s := range secondaries {
		holding.Go(func() {
			end := time.Now().Add(d)
			s.RetryCommand(failPoint, "alwaysOn")
			wait.Sleep(c.ctx, time.Until(end))
			s.RetryCommand(failPoint, "off")
		})
	}
	holding.Wait()
	for _, p := range c.probes { // Otherwise, a commit could wait through several holds, which would be an outage.
		_ = p.write(c.ctx) // watchShard notes a silence.
	}
	return true
}

// loadFaults returns the faults that callers cause.
func (r *run) loadFaults(s faultPlan) []fault {
	runCallers := func(callers int, call func()) func(*rand.Rand) bool {
		return func(*rand.Rand) bool {
			var calling sync.WaitGroup
			for range callers {
				calling.Go(call)
			}
			calling.Wait()
			return true
		}
	}
	once := func() { r.begin(r.nextOrder()) }
	transactions := func() {
		for end := time.Now().Add(5 * time.Second); time.Now().Before(end) && r.ctx.Err() == nil; {
			o := r.nextOrder()
			o.Kind, o.Key, o.Hold = ledgerKind, true, s.hold
			o.bank = performs
			o.steps = [][]verb{{execute}}
			r.begin(o)
		}
	}
	const busyCallers = 2 * 24 // for two libraries
	return []fault{
		{name: "burst of orders", weight: 1, inject: runCallers(max(16*s.callers, 600), once)},
		{name: "pool held by transactions", weight: 1, inject: runCallers(busyCallers, transactions)},
	}
}
