// Package creditdemo shows how a retry causes a duplicate credit, and how Pawl prevents it, with real processes, a
// temporary SQLite store, and a simulated billing provider. Both pawl-demo and pawl demo run it.
//
// pawl-demo is the first program that a new user compiles, so this package needs only the library and SQLite.
package creditdemo

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/wait"
)

// ticket is the ID of the supervisor's approval.
const ticket = "ticket-42"

func supportAgent() pawl.Caller { return pawl.Caller{Principal: "alice"} }

// ApprovedCredit returns the credit that the supervisor approves.
func ApprovedCredit() Credit { return Credit{Account: "A-1187", Amount: "250.00"} }

const intro = `A supervisor approves one credit of $250.00 for a customer, as ticket-42.
The support agent clicks "Apply credit", gets no response, and clicks again.
Two servers share the work, so the second click reaches the other one.
`

// clickTimeout is how long the support agent waits for a response before clicking again.
const clickTimeout = time.Second

// Play runs the duplicate credit scenario twice, without and with Pawl, and prints the events. The current executable
// must have a "demo-server" command that calls [Serve].
func Play(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // don't hang if a step gets stuck
	defer cancel()
	return playBoth(ctx, playWithPawl)
}

// A scenario runs one variant of the demo against its own billing provider.
type scenario func(context.Context, *Timeline, *billing) error

// playBoth runs both scenarios. It returns an error unless withPawl creates exactly one credit.
func playBoth(ctx context.Context, withPawl scenario) error {
	fmt.Print(intro)
	if _, err := playScenario(ctx, "1. Each server keeps a list of used approvals in its memory",
		playWithoutPawl); err != nil {
		return err
	}
	credits, err := playScenario(ctx, "2. With Pawl, even though the first server crashes", withPawl)
	if err == nil && credits != 1 {
		err = fmt.Errorf("the demo failed: with Pawl, billing has %d credits instead of one", credits)
	}
	return err
}

// playScenario starts a billing provider, runs the scenario, and returns the number of credits created.
func playScenario(ctx context.Context, title string, run scenario) (int, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	fmt.Printf("\n%s\n\n", title)
	s := &Timeline{}
	b := &billing{
		timeline: s,
		url:      "http://" + listener.Addr().String(),
		created:  make(chan struct{}),
		respond:  make(chan struct{}),
		credits:  map[string]creditRecord{},
	}
	server := http.Server{Handler: b}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	err = run(ctx, s, b)
	_ = server.Close()
	serving.Wait()
	if err == nil {
		fmt.Printf("\n  Approved: 1 × $%s. Credited: %d × $%s.\n",
			ApprovedCredit().Amount, len(b.credits), ApprovedCredit().Amount)
	}
	return len(b.credits), err
}

// A Timeline prints events with the time since the first one. It is safe for concurrent use.
type Timeline struct {
	mu    sync.Mutex
	start time.Time
}

// PrintEvent prints one line about what who has done.
func (s *Timeline) PrintEvent(who, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.start.IsZero() {
		s.start = time.Now()
	}
	fmt.Printf("  %4.1f s  %-8s  %s\n", time.Since(s.start).Seconds(), who, fmt.Sprintf(format, args...))
}

// A naiveServer tracks used approvals in its own memory, so it can't detect that another server has used one.
type naiveServer struct {
	name string
	used sync.Map
}

func (l *naiveServer) click(ctx context.Context, s *Timeline, b *billing) string {
	if _, alreadyUsed := l.used.LoadOrStore(ticket, true); alreadyUsed {
		return "an error: the approval is used"
	}
	s.PrintEvent(l.name, "%s isn't in its list: adds it, and calls billing", ticket)
	got, err := callBilling(ctx, http.MethodPost, b.url, uuid.NewString(), ApprovedCredit())
	if err != nil {
		return "an error"
	}
	return "credit " + got.ID
}

// playWithoutPawl sends each click to a different server, as a load balancer does.
func playWithoutPawl(ctx context.Context, s *Timeline, b *billing) error {
	first, second := &naiveServer{name: "server A"}, &naiveServer{name: "server B"}
	var running sync.WaitGroup
	defer running.Wait()
	defer close(b.respond)
	s.PrintEvent("agent", `clicks "Apply credit"`)
	running.Go(func() { first.click(ctx, s, b) })
	if err := b.awaitFirstCredit(ctx); err != nil {
		return err
	}
	if !wait.Sleep(ctx, clickTimeout) {
		return ctx.Err()
	}
	s.PrintEvent("agent", "sees a timeout, and clicks again")
	s.PrintEvent("agent", "sees %s", second.click(ctx, s, b))
	return nil
}

// playWithPawl sends the same clicks to two processes that share a store, and kills the first one during its call to
// billing.
func playWithPawl(ctx context.Context, s *Timeline, b *billing) error {
	dir, err := os.MkdirTemp("", "pawl-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "pawl.db")
	err = WithGate(ctx, path, func(gate *pawl.Gate) error {
		_, err := gate.Issue(ctx, pawl.Approval{ID: ticket, By: "bob", For: supportAgent(), Intent: ApprovedCredit()})
		return err
	})
	if err != nil {
		return err
	}
	first, err := startServer(ctx, s, "server A", path, b.url)
	if err != nil {
		return err
	}
	defer first.stop()
	second, err := startServer(ctx, s, "server B", path, b.url)
	if err != nil {
		return err
	}
	defer second.stop()

	s.PrintEvent("agent", `clicks "Apply credit"`)
	first.click()
	if err := b.awaitFirstCredit(ctx); err != nil {
		return err
	}
	s.PrintEvent("demo", "kills server A (kill -9 %d) before it gets billing's response", first.cmd.Process.Pid)
	_ = first.cmd.Process.Kill()
	s.PrintEvent("agent", "sees an error, and clicks again")
	second.click()
	return second.stop()
}

// A serverProcess is a child process that runs [Serve]. It reads clicks from standard input.
type serverProcess struct {
	cmd    *exec.Cmd
	clicks io.WriteCloser
	stop   func() error // closes standard input, and waits for the process to finish its clicks and exit
}

func startServer(ctx context.Context, s *Timeline, name, store, billing string) (*serverProcess, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &serverProcess{cmd: exec.CommandContext(ctx, binary, "demo-server", store, billing)}
	p.cmd.Stdout, p.cmd.Stderr = timelineWriter{s, name}, os.Stderr
	if p.clicks, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	p.stop = sync.OnceValue(func() error {
		_ = p.clicks.Close()
		return p.cmd.Wait()
	})
	return p, p.cmd.Start()
}

func (p *serverProcess) click() { _, _ = fmt.Fprintln(p.clicks, "click") }
