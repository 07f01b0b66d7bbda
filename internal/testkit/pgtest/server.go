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
)

// Server is one PostgreSQL server, a primary or a standby. Its connection strings stay valid when it
// stops and starts again.
type Server struct {
	major   int
	dir     string // its data, its log, and its socket
	process *process
	under   []string // a program and its arguments, which runs the server; optional
}

// Start runs a server that belongs to the test alone. config holds settings of postgresql.conf.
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
	dir, err := os.MkdirTemp(roomyDir(), "pawl-pg-")
	if err != nil {
		return nil, err
	}
	return &Server{major: major, dir: dir}, own(dir)
}

func (s *Server) data(file ...string) string {
	return filepath.Join(append([]string{s.dir, "data"}, file...)...)
}

func (s *Server) program(name string) string {
	return filepath.Join(Programs(s.major), name)
}

// initialize makes the data of a new server. initdb takes most of a start, so its result is kept and
// copied.
func (s *Server) initialize(config map[string]string) error {
	build, err := os.Stat(s.program("postgres"))
	if err != nil {
		return err
	}
	// Another build can have other collations, and another user can't read the files.
	kept := filepath.Join(cache(), fmt.Sprintf("initdb-%d-%d-%d", s.major, build.ModTime().Unix(), os.Geteuid()))
	if copyTree(kept, s.data()) != nil {
		_ = os.RemoveAll(s.data())
		initdb := exec.Command(s.program("initdb"), "--pgdata", s.data(), "--username", "postgres", "--auth", "trust",
			"--encoding", "UTF8", "--no-locale", "--wal-segsize", "1", "--no-sync")
		asServer(initdb)
		if out, err := initdb.CombinedOutput(); err != nil {
			return fmt.Errorf("initdb of PostgreSQL %d: %w: %s", s.major, err, out)
		}
		if half, err := os.MkdirTemp(cache(), ".data-"); err == nil { // if it can't be kept, that only costs time
			_ = copyTree(s.data(), filepath.Join(half, "data"))
			_ = os.Rename(filepath.Join(half, "data"), kept)
			_ = os.RemoveAll(half)
		}
	}
	return s.configure(config)
}

func copyTree(from, to string) error {
	if out, err := exec.Command("cp", "-r", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copying %s: %w: %s", from, err, out)
	}
	return errors.Join(os.Chmod(to, 0o700), own(to))
}

// configure adds settings to those of the server.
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
	conf, err := os.OpenFile(s.data("postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = conf.WriteString(text.String())
	return errors.Join(err, conf.Close())
}

// start starts the server on its data, and waits until it answers.
func (s *Server) start() (err error) {
	command := append(slices.Clone(s.under), s.program("postgres"), "-D", s.data())
	s.process, err = run(s.dir, command[0], command[1:]...)
	if err != nil {
		return err
	}
	err = await("PostgreSQL answers", func() bool { return s.process.ended() || s.exec("postgres", "SELECT") == nil })
	if err == nil && s.process.ended() {
		err = errors.New("the process ended")
	}
	if err != nil {
		return fmt.Errorf("PostgreSQL %d doesn't start: %w; its log:\n%s", s.major, err, logOf(s.dir))
	}
	return nil
}

// Restart starts the server again. If it runs, it is stopped first.
func (s *Server) Restart(tb testing.TB) {
	tb.Helper()
	s.Stop(tb)
	if err := s.start(); err != nil {
		tb.Fatal(err)
	}
}

// RestartUnder is Restart, but from now on a command such as valgrind runs the server, in the folder of the server's socket.
func (s *Server) RestartUnder(tb testing.TB, command ...string) {
	tb.Helper()
	s.under = command
	s.Restart(tb)
}

// Stop shuts the server down: it ends all sessions, and sends everything to its standbys.
func (s *Server) Stop(tb testing.TB) {
	tb.Helper()
	s.process.stop(syscall.SIGINT)
}

// Kill stops the server without a checkpoint or a word to its standbys. It must recover from its log.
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
		tb.Logf("the log of PostgreSQL %d:\n%s", s.major, logOf(s.dir))
	}
	s.remove()
}

// process is a running server, with a guard that stops it if the test process dies.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}
	guard  *exec.Cmd
	leash  io.WriteCloser // the guard's input; only the test process holds its other end
}

const guardScript = `read -r word && exit
kill -QUIT "$1"
while kill -0 "$1"; do sleep 0.05; done
rm -rf -- "$2"`

// run starts a server in a directory. Its output goes to the log there.
func run(dir, name string, args ...string) (*process, error) {
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{cmd: exec.Command(name, args...), exited: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Dir = log, log, dir
	asServer(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w; if the user postgres can't read that directory, set PAWL_CACHE to another one, and run make setup", err)
	}
	go func() { // stop waits for it
		defer close(p.exited)
		_ = p.cmd.Wait() // the log says why a server ended
	}()
	p.guard = exec.Command("/bin/sh", "-c", guardScript, "guard", fmt.Sprint(p.cmd.Process.Pid), dir)
	asServer(p.guard)
	p.leash, err = p.guard.StdinPipe()
	return p, errors.Join(err, p.guard.Start())
}

func (p *process) ended() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// stop ends the process, if it runs, and then its guard.
func (p *process) stop(how syscall.Signal) {
	if p == nil || p.ended() {
		return
	}
	_ = p.cmd.Process.Signal(how)
	<-p.exited
	_, _ = io.WriteString(p.leash, "done\n")
	_ = p.guard.Wait()
}

// logOf returns the end of a server's log.
func logOf(dir string) string {
	text, err := os.ReadFile(filepath.Join(dir, "log"))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4096):])
}
