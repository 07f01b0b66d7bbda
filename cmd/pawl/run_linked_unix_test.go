//go:build unix

package main

import (
	"os"
	"strings"
	"testing"
)

// A pipeline's token can only execute, which must be enough to find the other form of its run [Q16, Q20].
func TestRun_OneIDRunsOnceOnAServer(t *testing.T) {
	t.Parallel()
	const config = `store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  app: {token_file: app.token, rights: [execute, on_behalf]}
`
	d := startWithTokens(t, config)
	restartWith := func(rules string) {
		d.signal(os.Kill)
		d.write("pawl.yaml", config+rules)
		d.start()
	}
	run := func(flags string, wantRuns int) {
		t.Helper()
		server := "PAWL_TOKEN_FILE=app.token pawl run --server " + d.url
		out := wantShell(t, d.dir, server+" --kind deploy --timeout 15s "+flags+" -- expr 40 + 2", 0)
		if got := strings.Count("\n"+out, "\n42\n"); got != wantRuns {
			t.Errorf("%s: got %d runs, want %d:\n%s", flags, got, wantRuns, out)
		}
	}
	run("--for alice --key keyed", 1)

	restartWith("approvals: [{kind: deploy, free: true}]")
	run("--for alice --ask --grant keyed", 0)
	run("--for alice --ask --grant asked", 1)

	restartWith("")
	d.run("pawl release deploy")
	run("--for alice --key asked", 0)
	run("--for bob --key asked", 1)
}
