package mcp_test

import (
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// TestSlowCommits runs an approved call once, on a PostgreSQL whose standby is far away.
func TestSlowCommits(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup
	defer running.Wait()
	for _, commit := range []time.Duration{1100 * time.Millisecond, 3 * time.Second} {
		running.Go(func() {
			t.Run(commit.String(), func(t *testing.T) { slowCommits(newFixture(t, proxyModes[0]), commit) })
		})
	}
}

func slowCommits(w *fixture, commit time.Duration) {
	database := pgtest.Start(w, pgtest.NewestVersion(w), nil)
	standbyProxy := database.StartSlowStandby(w)
	w.clearConfig()
	w.env = append(w.env, "PAWL_STORE="+database.DSN("postgres", "postgres"))
	w.runPawl(0, "migrate", "--create")
	a := w.agent()
	request := a.call("waiting", createTool, creditArgs)
	a.stop() // Otherwise, the proxy can start the call before the commits are slow.
	w.runPawl(0, "approve", request.id)

	standbyProxy.SetDelay(commit)
	w.agent().retryUntil("succeeded", createTool, creditArgs)
	w.wantCalls(1)
}
