//go:build unix

package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

const restartConfig = `
store: %q
listen: 127.0.0.1:0
shutdown_delay: 1ms
credentials: {app: {token_file: app.token, principal: alice, rights: [execute]}}
kinds: {refund: {}, mcp.tool: {}}
approvals: [{kind: refund, free: true}, {kind: mcp.tool}]
`

// The test is the supervisor: it starts the server again after the server has exited.
func TestServerAndProxyExitForANewPooler(t *testing.T) { // [A14]
	t.Parallel()
	for _, mode := range []string{"transaction", "session"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			testRestartBehindPooler(t, mode)
		})
	}
}

func testRestartBehindPooler(t *testing.T, mode string) {
	const token, sessions = "the-bearer-token-of-the-application", 20
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	direct := server.Database(t)
	pooled := server.Pooler(t, direct,
		"pool_mode = "+mode, "server_reset_query =", fmt.Sprint("default_pool_size = ", sessions))
	links := must.Value(os.MkdirTemp("", "pawl")) // a socket's path must be short
	defer os.RemoveAll(links)
	address := filepath.Join(links, "address")
	pointAddressAt := func(dsn string) {
		must.Succeed(t, os.Symlink(must.Value(pgx.ParseConfig(dsn)).Host, address+".new"))
		must.Succeed(t, os.Rename(address+".new", address))
	}
	pointAddressAt(direct)

	d := &deployment{T: t, dir: t.TempDir()}
	d.write("app.token", token)
	d.write("pawl.yaml", fmt.Sprintf(restartConfig, pgtest.EditDSN(direct, "", "host="+address)))
	d.start()
	asAlice := func(args ...string) {
		c := command(t, d.dir, args...)
		c.Env = append(c.Env, "PAWL_SERVER="+d.url, "PAWL_TOKEN="+token)
		if err := c.Run(); err != nil {
			t.Fatalf("%s: %v: %s", args[0], err, c.Stderr)
		}
	}
	asAlice("ask", "ticket-1", "--kind", "refund", "--details", "{}")
	proxy := command(t, d.dir, "mcp", "--config", filepath.Join(d.dir, "pawl.yaml"), "--kind", "tool=mcp.tool",
		"--listen", "127.0.0.1:0", "--", "cat")
	proxy.Stdout = nil
	printed := must.Value(proxy.StdoutPipe())
	must.Succeed(t, proxy.Start())
	if _, err := bufio.NewReader(printed).ReadString('\n'); err != nil {
		t.Fatalf("the proxy printed no URL: %v: %s", proxy.Wait(), proxy.Stderr)
	}

	pointAddressAt(pooled)
	server.Exec(t, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'pawl'")
	d.awaitLog("pawl: exiting, because only a restart")
	_, _ = d.Wait(), proxy.Wait()
	want := driver.ExitCode(driver.ErrUnavailable)
	if d.ProcessState.ExitCode() != want || proxy.ProcessState.ExitCode() != want {
		t.Fatalf("the server has %v, and the proxy %v: %s", d.ProcessState, proxy.ProcessState, proxy.Stderr)
	}

	d.start()
	asAlice("run", "--grant", "ticket-1", "--timeout", "10s", "--", "true")
	must.Succeed(t, d.Process.Kill())
	for range sessions { // each open transaction occupies another of the pooler's sessions
		neighbor := must.Value(pgx.Connect(t.Context(), pooled))
		defer neighbor.Close(t.Context())
		const sql = "BEGIN; SELECT string_agg(name, ' ') FROM pg_settings " +
			"WHERE source = 'session' AND name <> 'application_name'"
		if changed := must.Value(neighbor.PgConn().Exec(t.Context(), sql).ReadAll())[1].Rows[0][0]; changed != nil {
			t.Errorf("a neighbor's session has the settings %s", changed)
		}
	}
}
