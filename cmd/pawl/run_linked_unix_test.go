//go:build unix

package main

import (
	"os"
	"regexp"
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

// The token's issuers hide the other form's operation, which must not look like a missing one [Q16, Q20].
func TestRun_OneIDRunsOnceWithALimitedToken(t *testing.T) {
	t.Parallel()
	const config = `store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  keys: {token_file: app.token, principal: ci, rights: [execute], issuers: [""]}
`
	d := startWithTokens(t, config)
	realm := regexp.MustCompile(`realm = (\S+)`).FindStringSubmatch(d.run("pawl check"))[1]
	grants := "  grants: {token_file: bob.token, principal: ci, rights: [execute], issuers: [" + realm + "]}\n"
	restartWith := func(rules string) {
		d.signal(os.Kill)
		d.write("pawl.yaml", config+grants+rules)
		d.start()
	}
	run := func(token, flags string, code int, words ...string) {
		t.Helper()
		server := "PAWL_TOKEN_FILE=" + token + " pawl run --server " + d.url
		wantShell(t, d.dir, server+" --kind deploy --timeout 15s "+flags+" -- true", code, words...)
	}
	run("app.token", "--key keyed", 0)

	restartWith("approvals: [{kind: deploy, free: true}]")
	run("bob.token", "--ask --grant keyed", 6, "started nothing", "issuers")
	run("bob.token", "--ask --grant asked", 0)

	restartWith("")
	d.run("pawl release deploy")
	run("app.token", "--key asked", 4, "started nothing", "issuers")
	run("app.token", "--key new", 0)
}
