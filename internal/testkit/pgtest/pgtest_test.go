package pgtest_test

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

func query(t *testing.T, dsn, sql string) (value string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	if err := conn.QueryRow(t.Context(), sql).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

// TestSharedServerRunsForEachVersion also names each missing version as skipped, because other tests leave it
// out silently.
func TestSharedServerRunsForEachVersion(t *testing.T) {
	for major := 15; major <= 18; major++ {
		version := strconv.Itoa(major)
		t.Run(version, func(t *testing.T) {
			if !slices.Contains(pgtest.Versions(t), major) {
				t.Skipf("no test runs on PostgreSQL %d; run make setup, and unset PAWL_POSTGRES", major)
			}
			s := pgtest.SharedServer(t, major)
			dsn := pgtest.EditDSN(s.Database(t), s.Role(t), "options=-c jit=on")
			if got := query(t, dsn, "SELECT left(current_setting('server_version'), 2) || current_setting('jit') "+
				"|| current_setting('fsync')"); got != version+"onon" {
				t.Errorf("the version, jit, and fsync are %s", got)
			}
		})
	}
}

func TestStandbyAndPooler(t *testing.T) {
	primary := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	standby := primary.Standby(t)
	pooled := primary.Pooler(t, primary.DSN("postgres", "postgres"))
	if query(t, standby.DSN("postgres", "postgres"), "SELECT pg_is_in_recovery()::text") != "true" {
		t.Error("the standby isn't in recovery")
	}
	query(t, pooled+"&default_query_exec_mode=exec", "SELECT pg_advisory_lock(1)::text")
	primary.Kill(t)
	standby.Promote(t)
	primary.Restart(t)
}

func TestNetworkInterceptsAndCutsConnections(t *testing.T) {
	config, err := pgx.ParseConfig(pgtest.SharedServer(t, pgtest.NewestVersion(t)).DSN("postgres", "postgres"))
	if err != nil {
		t.Fatal(err)
	}
	var network pgtest.Network
	config.DialFunc = network.Dial
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	requests, responses := 0, 0
	network.SetHooks(func([]byte) error { requests++; return nil }, func([]byte) error { responses++; return nil })
	for range 3 {
		if _, err := conn.Exec(t.Context(), "SELECT 1", pgx.QueryExecModeExec); err != nil {
			t.Fatal(err)
		}
	}
	if requests != 3 || responses != 3 {
		t.Errorf("%d requests and %d responses, want 3 of each", requests, responses)
	}
	network.SetHooks(nil, func([]byte) error { return pgtest.ErrCut })
	if _, err := conn.Exec(t.Context(), "SELECT 1", pgx.QueryExecModeExec); err == nil || !conn.IsClosed() {
		t.Errorf("a lost response: %v", err)
	}
	network.SetDown(true)
	if _, err := pgx.ConnectConfig(t.Context(), config); !errors.Is(err, pgtest.ErrCut) {
		t.Errorf("a connection while the network is down: %v", err)
	}
}

// TestServersStopWhenTestProcessDies kills a test process, and waits until its servers and their directories are gone.
func TestServersStopWhenTestProcessDies(t *testing.T) {
	const variable = "PAWL_PGTEST_ABANDON"
	major := pgtest.NewestVersion(t)
	if needtest.Getenv(variable) != "" {
		dir := query(t, pgtest.Start(t, major, nil).DSN("postgres", "postgres"),
			"SELECT current_setting('unix_socket_directories')")
		_, _ = os.Stdout.WriteString("\n" + dir + "\n")
		select {}
	}
	child := exec.Command(os.Args[0], "-test.run=^TestServersStopWhenTestProcessDies$")
	child.Env = append(os.Environ(), variable+"=1")
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	dir := ""
	for lines := bufio.NewScanner(out); dir == "" && lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "/") {
			dir = lines.Text()
		}
	}
	_ = child.Process.Kill()
	_ = child.Wait()
	if dir == "" {
		t.Fatal("the child process started no server")
	}
	for {
		if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
