// Package demo shows a double credit, and how Pawl prevents it.
package demo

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
)

// What the supervisor approves in the demo, and for whom.
const ticket = "ticket-42"

func agent() pawl.Caller { return pawl.Caller{Principal: "alice"} }

func approved() credit { return credit{Account: "A-1187", Amount: "250.00"} }

const intro = `A supervisor approves one credit of $250.00 for a customer, as ticket-42.
The support agent clicks "Apply credit", gets no response, and clicks again.
Two servers share the work, so the second click reaches the other one.
`

// patience is how long the agent waits for a response.
const patience = time.Second

// Play prints the incident without and with Pawl. The command "demo-server" of this program must call [Serve].
func Play(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // so that no fault makes it wait forever
	defer cancel()
	return playBoth(ctx, playPawl)
}

// incident is one version of the story, told at a billing provider of its own.
type incident func(context.Context, *story, *billing) error

// playBoth returns an error unless the second version ends with one credit.
func playBoth(ctx context.Context, withPawl incident) error {
	fmt.Print(intro)
	if _, err := play(ctx, "1. Each server keeps a list of used approvals in its memory", playLists); err != nil {
		return err
	}
	credits, err := play(ctx, "2. With Pawl, and the first server even dies", withPawl)
	if err == nil && credits != 1 {
		err = fmt.Errorf("the demo failed: with Pawl, billing has %d credits instead of one", credits)
	}
	return err
}

// play returns how many credits the customer got.
func play(ctx context.Context, title string, happen incident) (int, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	fmt.Printf("\n%s\n\n", title)
	s := &story{}
	b := &billing{story: s, url: "http://" + listener.Addr().String(), created: make(chan struct{}), credits: map[string]billed{}}
	server := http.Server{Handler: b}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	err = happen(ctx, s, b)
	_ = server.Close()
	serving.Wait()
	if err == nil {
		fmt.Printf("\n  Approved: 1 × $%s. Credited: %d × $%s.\n", approved().Amount, len(b.credits), approved().Amount)
	}
	return len(b.credits), err
}

// story prints what happens, with the time since the first event.
type story struct {
	mu    sync.Mutex
	start time.Time
}

func (s *story) tell(who, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.start.IsZero() {
		s.start = time.Now()
	}
	fmt.Printf("  %4.1f s  %-8s  %s\n", time.Since(s.start).Seconds(), who, fmt.Sprintf(format, args...))
}

// listServer is a typical server. Its list of used approvals is correct, but no other server has it.
type listServer struct {
	name string
	used sync.Map
}

func (l *listServer) click(ctx context.Context, s *story, b *billing) string {
	if _, before := l.used.LoadOrStore(ticket, true); before {
		return "an error: the approval is used"
	}
	s.tell(l.name, "%s isn't in its list: adds it, and calls billing", ticket)
	got, err := callBilling(ctx, http.MethodPost, b.url, uuid.NewString(), approved())
	if err != nil {
		return "an error"
	}
	return "credit " + got.ID
}

// playLists sends each click to another server, as a load balancer does.
func playLists(ctx context.Context, s *story, b *billing) error {
	var running sync.WaitGroup
	defer running.Wait()
	s.tell("agent", `clicks "Apply credit"`)
	for _, server := range []*listServer{{name: "server A"}, {name: "server B"}} {
		response := make(chan string, 1)
		running.Go(func() { response <- server.click(ctx, s, b) })
		select {
		case r := <-response:
			s.tell("agent", "sees %s", r)
		case <-time.After(patience):
			s.tell("agent", "sees a timeout, and clicks again")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// playPawl sends the same clicks to two processes that share a store, and kills the first one during its call.
func playPawl(ctx context.Context, s *story, b *billing) error {
	folder, err := os.MkdirTemp("", "pawl-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "pawl.db")
	err = withGate(ctx, path, func(gate *pawl.Gate) error {
		_, err := gate.Issue(ctx, pawl.Approval{ID: ticket, By: "bob", For: agent(), Intent: approved()})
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

	s.tell("agent", `clicks "Apply credit"`)
	first.click()
	select {
	case <-b.created:
	case <-ctx.Done():
		return fmt.Errorf("server A didn't call billing: %w", ctx.Err())
	}
	s.tell("demo", "kills server A (kill -9 %d) before it gets billing's response", first.cmd.Process.Pid)
	_ = first.cmd.Process.Kill()
	s.tell("agent", "sees an error, and clicks again")
	second.click()
	return second.stop()
}

// process is a server of the demo in a process of its own. It gets clicks on standard input.
type process struct {
	cmd    *exec.Cmd
	clicks io.WriteCloser
	stop   func() error // lets it finish its clicks, and waits for its end
}

func startServer(ctx context.Context, s *story, name, store, billing string) (*process, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{cmd: exec.CommandContext(ctx, binary, "demo-server", store, billing)}
	p.cmd.Stdout, p.cmd.Stderr = teller{s, name}, os.Stderr
	if p.clicks, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	p.stop = sync.OnceValue(func() error {
		_ = p.clicks.Close()
		return p.cmd.Wait()
	})
	return p, p.cmd.Start()
}

func (p *process) click() { _, _ = fmt.Fprintln(p.clicks, "click") }
