package pgtest

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// Server is one PostgreSQL server, a primary or a standby. Its connection strings stay valid when it
// stops and starts again.
type Server struct {
	major   int
	dir     string // holds its data, log, and socket
	process *process
	wrapper []string // a command that runs the server, such as valgrind; optional
}

// Start runs a server for the exclusive use of one test. config holds settings for postgresql.conf.
func Start(tb testing.TB, major int, config map[string]string) *Server {
	tb.Helper()
	s, err := newServer(major)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { s.cleanUp(tb) })
	if err := errors.Join(s.initialize(config), s.start()); err != nil {
		tb.Fatal(err)
	}
	return s
}

func newServer(major int) (*Server, error) {
	dir, err := os.MkdirTemp(tempRoot(), "pawl-pg-")
	if err != nil {
		return nil, err
	}
	return &Server{major: major, dir: dir}, chownToServer(dir)
}

func (s *Server) dataPath(file ...string) string {
	return filepath.Join(append([]string{s.dir, "data"}, file...)...)
}

func (s *Server) programPath(name string) string {
	return filepath.Join(BinDir(s.major), name)
}

// initialize creates a new server's data directory. initdb takes most of the startup time, so its output is
// cached and copied.
func (s *Server) initialize(config map[string]string) error {
	build, err := os.Stat(s.programPath("postgres"))
	if err != nil {
		return err
	}
	// Another build can have other collations, and another user can't read the files.
	cached := filepath.Join(needtest.CacheDir(),
		fmt.Sprintf("initdb-%d-%d-%d", s.major, build.ModTime().Unix(), os.Geteuid()))
	if copyTree(cached, s.dataPath()) != nil {
		_ = os.RemoveAll(s.dataPath())
		initdb := exec.Command(s.programPath("initdb"), "--pgdata", s.dataPath(),
			"--username", "postgres", "--auth", "trust",
			"--encoding", "UTF8", "--no-locale", "--wal-segsize", "1", "--no-sync")
		runAsServerUser(initdb)
		if out, err := initdb.CombinedOutput(); err != nil {
			return fmt.Errorf("initdb of PostgreSQL %d: %w: %s", s.major, err, out)
		}
		// Errors are ignored, because a missing cache only costs time.
		if staging, err := os.MkdirTemp(needtest.CacheDir(), ".data-"); err == nil {
			_ = copyTree(s.dataPath(), filepath.Join(staging, "data"))
			_ = os.Rename(filepath.Join(staging, "data"), cached)
			_ = os.RemoveAll(staging)
		}
	}
	return s.configure(config)
}

func copyTree(from, to string) error {
	if out, err := exec.Command("cp", "-r", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copying %s: %w: %s", from, err, out)
	}
	return errors.Join(os.Chmod(to, 0o700), chownToServer(to))
}

// configure appends the test defaults and config to the server's postgresql.conf.
func (s *Server) configure(config map[string]string) error {
	all := map[string]string{
		"listen_addresses": "", "unix_socket_directories": s.dir,
		"max_connections": "200", "shared_buffers": "16MB", "max_wal_size": "256MB",
		"log_timezone": "UTC", "timezone": "UTC", "lc_messages": "C",
	}
	maps.Copy(all, config)
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&text, "%s = '%s'\n", name, strings.ReplaceAll(all[name], "'", "''"))
	}
	conf, err := os.OpenFile(s.dataPath("postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = conf.WriteString(text.String())
	return errors.Join(err, conf.Close())
}

// start starts the server on its data directory, and waits until it accepts queries.
func (s *Server) start() (err error) {
	command := append(slices.Clone(s.wrapper), s.programPath("postgres"), "-D", s.dataPath())
	s.process, err = startProcess(s.dir, command[0], command[1:]...)
	if err != nil {
		return err
	}
	err = waitUntil("PostgreSQL accepts queries", func() bool {
		return s.process.hasExited() || s.exec("postgres", "SELECT") == nil
	})
	if err == nil && s.process.hasExited() {
		err = errors.New("the process ended")
	}
	if err != nil {
		return fmt.Errorf("PostgreSQL %d doesn't start: %w; its log:\n%s", s.major, err, readLogTail(s.dir))
	}
	return nil
}

// Restart stops the server if it is running, and starts it again.
func (s *Server) Restart(tb testing.TB) {
	tb.Helper()
	s.Stop(tb)
	if err := s.start(); err != nil {
		tb.Fatal(err)
	}
}

// RestartUnder is like Restart, but from now on the server runs under a command such as valgrind. The command's
// working directory is that of the server's socket.
func (s *Server) RestartUnder(tb testing.TB, command ...string) {
	tb.Helper()
	s.wrapper = command
	s.Restart(tb)
}

// Stop shuts the server down cleanly: it ends all sessions, and sends all of its WAL to its standbys.
func (s *Server) Stop(tb testing.TB) {
	tb.Helper()
	s.process.stop(syscall.SIGINT)
}

// Kill simulates a crash. The server stops without a checkpoint or a final flush to its standbys, and must
// recover from its WAL when it restarts.
func (s *Server) Kill(tb testing.TB) {
	tb.Helper()
	s.process.stop(syscall.SIGQUIT)
}

func (s *Server) remove() {
	s.process.stop(syscall.SIGQUIT)
	_ = os.RemoveAll(s.dir)
}

func (s *Server) cleanUp(tb testing.TB) {
	if tb.Failed() {
		tb.Logf("the log of PostgreSQL %d:\n%s", s.major, readLogTail(s.dir))
	}
	s.remove()
}

// A process is a running server or pooler, with a guard process that stops it if the test process dies.
type process struct {
	cmd        *exec.Cmd
	exited     chan struct{}
	guard      *exec.Cmd
	guardStdin io.WriteCloser // only the test process holds this pipe open
}

// guardScript exits if it reads a line. If it reads EOF instead, the test process has died, so it stops the
// server $1 and removes the directory $2.
const guardScript = `read -r word && exit
kill -QUIT "$1"
while kill -0 "$1"; do sleep 0.05; done
rm -rf -- "$2"`

// startProcess starts a server and its guard in dir. The server's output goes to the file log in that
// directory.
func startProcess(dir, name string, args ...string) (*process, error) {
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{cmd: exec.Command(name, args...), exited: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Dir = log, log, dir
	runAsServerUser(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf(
			"%w; if the user postgres can't read that directory, set PAWL_CACHE to another one, and run make setup",
			err)
	}
	go func() { // stop waits for it
		defer close(p.exited)
		_ = p.cmd.Wait() // the log has the reason for the exit
	}()
	p.guard = exec.Command("/bin/sh", "-c", guardScript, "guard", fmt.Sprint(p.cmd.Process.Pid), dir)
	runAsServerUser(p.guard)
	p.guardStdin, err = p.guard.StdinPipe()
	return p, errors.Join(err, p.guard.Start())
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// stop signals the process, if it is running, and waits for it and its guard to exit.
func (p *process) stop(how syscall.Signal) {
	if p == nil {
		return
	}
	_ = p.cmd.Process.Signal(how) // fails if the process has exited
	<-p.exited
	_, _ = io.WriteString(p.guardStdin, "done\n")
	_ = p.guard.Wait()
}

// readLogTail returns the last 4 KiB of a server's log.
func readLogTail(dir string) string {
	text, err := os.ReadFile(filepath.Join(dir, "log"))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4096):])
}
