package pgtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// Pooler runs PgBouncer in transaction mode in front of the server, and returns dsnOfServer redirected through
// it. Two transactions of one client can run in different sessions, and a setting that one client changes stays
// in the session for the next. settings are extra lines of PgBouncer's configuration, such as
// "default_pool_size = 1".
func (s *Server) Pooler(tb testing.TB, dsnOfServer string, settings ...string) string {
	tb.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			needtest.Missing(tb, "pgbouncer isn't in PATH; see docs/internals/testing.md")
		}
	}
	dir, err := os.MkdirTemp(tempRoot(), "pawl-pg-")
	if err != nil {
		tb.Fatal(err)
	}
	config := fmt.Sprintf(`[databases]
* = host=%s auth_user=postgres
[pgbouncer]
listen_port = 5432
unix_socket_dir = %s
auth_type = trust
auth_file = %s/users
pool_mode = transaction
%s
`, s.dir, dir, dir, strings.Join(settings, "\n"))
	err = errors.Join(os.WriteFile(filepath.Join(dir, "users"), []byte("\"postgres\" \"\"\n"), 0o644),
		os.WriteFile(filepath.Join(dir, "ini"), []byte(config), 0o644), chownToServer(dir))
	if err != nil {
		tb.Fatal(err)
	}
	p, err := startProcess(dir, program, "--quiet", filepath.Join(dir, "ini"))
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("PgBouncer's log:\n%s", readLogTail(dir))
		}
		p.stop(syscall.SIGQUIT)
		_ = os.RemoveAll(dir)
	})
	if err != nil {
		tb.Fatal(err)
	}
	pooled := EditDSN(dsnOfServer, "", "host="+dir)
	err = waitUntil("PgBouncer accepts connections", func() bool {
		conn, err := pgx.Connect(tb.Context(), pooled)
		return err == nil && conn.Close(tb.Context()) == nil
	})
	if err != nil {
		tb.Fatalf("%v; its log:\n%s", err, readLogTail(dir))
	}
	return pooled
}
