package bench

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// startPostgres runs the newest PostgreSQL. Tests keep its data in memory, where a commit waits for nothing, so this
// moves them to the disk.
func startPostgres(tb testing.TB) *pgtest.Server {
	return startPostgresVersion(tb, pgtest.NewestVersion(tb))
}

func startPostgresVersion(tb testing.TB, major int) *pgtest.Server {
	tb.Helper()
	disk := diskTempDir(tb)
	s := pgtest.Start(tb, major, map[string]string{
		"shared_buffers": "2GB", "max_wal_size": "8GB", "min_wal_size": "2GB", "max_connections": "1200",
	})
	s.Stop(tb)
	move := exec.CommandContext(tb.Context(), "sh", "-ec",
		`cp -a "$1/data" "$2/data"; rm -rf "$1/data"; ln -s "$2/data" "$1/data"`, "move", socketDir(tb, s), disk)
	if out, err := move.CombinedOutput(); err != nil {
		tb.Fatalf("%v: %s", err, out)
	}
	s.Restart(tb)
	return s
}

// socketDir returns the directory with the server's socket.
func socketDir(tb testing.TB, s *pgtest.Server) string {
	tb.Helper()
	config, err := pgx.ParseConfig(s.DSN("postgres", "postgres"))
	must.Succeed(tb, err)
	return config.Host
}

// diskTempDir returns a new directory on the disk that has the temporary files. The server's user can enter it.
func diskTempDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "pawl-bench-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// countingProxy is a proxy to the server that counts round trips: how often a client waits for a response.
type countingProxy struct {
	dir   string // with its socket
	trips atomic.Int64
}

func newCountingProxy(tb testing.TB, server string) *countingProxy {
	tb.Helper()
	const socket = ".s.PGSQL.5432"
	w := &countingProxy{dir: diskTempDir(tb)}
	listener, err := new(net.ListenConfig).Listen(tb.Context(), "unix", filepath.Join(w.dir, socket))
	must.Succeed(tb, err)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := new(net.Dialer).DialContext(tb.Context(), "unix", filepath.Join(server, socket))
			if err != nil {
				_ = client.Close()
				continue
			}
			waiting := new(atomic.Bool)
			running.Go(func() { forward(server, client, func(int) { waiting.Store(true) }) })
			running.Go(func() {
				forward(client, server, func(int) {
					if waiting.Swap(false) {
						w.trips.Add(1)
					}
				})
			})
		}
	})
	tb.Cleanup(func() { _ = listener.Close(); running.Wait() })
	return w
}

// forward copies data until one side closes, and calls onData before each write.
func forward(to, from net.Conn, onData func(bytes int)) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			onData(n)
			_, writeErr := to.Write(buffer[:n])
			err = errors.Join(err, writeErr)
		}
		if err != nil {
			_, _ = to.Close(), from.Close()
			return
		}
	}
}
