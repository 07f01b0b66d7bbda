package bench

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/sqlitestore"
)

// BenchmarkCommands starts a burst of commands on one busy core, while an application uses the same SQLite store.
func BenchmarkCommands(b *testing.B) {
	const commands, rounds = 40, 3
	binary := releasedtest.BuildCurrent(b)
	var total burstCounts
	for range rounds {
		runBurst(b, binary, commands, &total)
	}
	printLines([]string{
		"| Failed commands | Failed actions of the application |",
		"|---|---|",
		fmt.Sprintf("| %d of %d | %d of %d |",
			total.failedCommands, commands*rounds, total.failedActions, total.actions),
	})
}

type burstCounts struct{ failedCommands, actions, failedActions int }

// runBurst runs commands in parallel on a new store, and adds the results to total.
func runBurst(b *testing.B, binary string, commands int, total *burstCounts) {
	path := filepath.Join(b.TempDir(), "pawl.db")
	store := must.Value(sqlitestore.Create(b.Context(), path, nil))
	defer func() { must.Succeed(b, store.Close()) }()
	gate := must.Value(pawl.New(b.Context(), store, nil))
	defer func() { must.Succeed(b, gate.Close()) }()

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	onOneCore := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, "taskset", append([]string{"--cpu-list", "0"}, args...)...)
	}
	running.Go(func() { _ = onOneCore("sh", "-c", "while :; do :; done").Run() }) // stop kills it
	running.Go(func() {
		perform := func(context.Context, pawl.Call[bench.Credit]) (pawl.Outcome, error) {
			return pawl.Succeeded(""), nil
		}
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			total.actions++
			r := pawl.Request{Under: pawl.Key(keyOf(total.actions)), Caller: bench.Alice(), Intent: bench.NewCredit()}
			if _, err := pawl.ExecuteFunc(b.Context(), gate, r, perform); err != nil {
				total.failedActions++
			}
		}
	})
	var started []*exec.Cmd
	for n := range commands {
		c := onOneCore(binary, "run", "--store", "sqlite:"+path,
			"--kind", "report.send", "--for", "cron", "--details", "{}", "--key", strconv.Itoa(n), "--", "true")
		must.Succeed(b, c.Start())
		started = append(started, c)
	}
	for _, c := range started {
		if c.Wait() != nil {
			total.failedCommands++
		}
	}
}
