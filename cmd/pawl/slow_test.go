package main

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// TestSlowCommits runs each command once, with the default settings, on a PostgreSQL whose standby is far away.
func TestSlowCommits(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup // t.Parallel would run only as many cases as there are cores, and they mostly wait.
	defer running.Wait()
	for _, commitDelay := range []time.Duration{1100 * time.Millisecond, 3 * time.Second} {
		running.Go(func() {
			t.Run(commitDelay.String(), func(t *testing.T) { slowCommits(t, commitDelay) })
		})
	}
}

func slowCommits(t *testing.T, commitDelay time.Duration) {
	const token = "the-token-of-the-pipeline"
	database := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	link := database.StartSlowStandby(t)
	store := database.DSN("postgres", "postgres")
	server := &deployment{T: t, dir: t.TempDir()}
	server.write("ci.token", token)
	server.write("pawl.yaml", fmt.Sprintf(`{store: %q, listen: "127.0.0.1:0", kinds: {db.migrate: {call_timeout: 11m}},
  credentials: {ci: {token_file: ci.token, principal: ci, rights: [execute, on_behalf]}}}`, store))
	server.start()
	ways := map[string]string{
		"store":  fmt.Sprintf("export PAWL_STORE='%s'", store),
		"server": fmt.Sprintf("export PAWL_SERVER=%s PAWL_TOKEN=%s", server.url, token),
	}
	scripts := map[string]string{
		"run with a key": `
			pawl run --key "$NAME" --for ci --details {} --kind db.migrate -- sh -c 'echo ran >>calls'
			pawl run --key "$NAME" --for ci --details {} --kind db.migrate -- sh -c 'echo ran >>calls'`,
		"run with a grant": `
			pawl run --grant "$NAME" --for ci -- sh -c 'echo ran >>calls'
			pawl run --grant "$NAME" --for ci -- sh -c 'echo ran >>calls'`,
		"task": `
			PAWL_TASK=$(pawl task admit --grant "$NAME" --for ci)
			export PAWL_TASK
			echo ran >>calls
			pawl task report succeeded
			pawl status "$NAME" --for ci | grep succeeded`,
	}
	for way := range ways {
		for name := range scripts {
			server.run(fmt.Sprintf("pawl issue '%s, %s' --by bob --for ci --kind db.migrate --details {}", name, way))
		}
	}

	link.SetDelay(commitDelay)
	var running sync.WaitGroup
	defer running.Wait()
	for way, environment := range ways {
		for name, script := range scripts {
			name := name + ", " + way
			running.Go(func() {
				t.Run(name, func(t *testing.T) {
					d := &deployment{T: t, dir: t.TempDir()}
					d.run(fmt.Sprintf("unset PAWL_CONFIG; NAME='%s'; %s%s", name, environment, script))
					if calls := read(t, filepath.Join(d.dir, "calls")); calls != "ran\n" {
						t.Errorf("the calls are %q, want one", calls)
					}
				})
			})
		}
	}
}
