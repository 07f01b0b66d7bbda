package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

const approvalsIntro = `An AI agent can create credits with a tool of the MCP server "billing". Pawl stands between them:

  pawl mcp --idempotent create_credit -- billing

The agent is a script. Pawl and billing are real processes.

`

func bob() pawl.Caller { return pawl.Caller{Principal: "bob"} }

// stage has all that takes part in the story of an agent.
type stage struct {
	story
	store, ledger string
	gate          *pawl.Gate
	desk          *approvals.Desk
	agent         scriptedAgent
	requests      []string // for the right amount, and for the wrong one
}

// PlayApprovals prints how an agent's tool call waits for a person, and runs once. With inBrowser, the user is that person, until
// ctx ends. The command "demo-tools" of this program must call [ServeTools].
func PlayApprovals(ctx context.Context, inBrowser bool) error {
	if !inBrowser {
		limited, cancel := context.WithTimeout(ctx, 2*time.Minute) // so that no fault makes it wait forever
		defer cancel()
		ctx = limited
	}
	folder, err := os.MkdirTemp("", "pawl-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	s := &stage{store: filepath.Join(folder, "pawl.db"), ledger: filepath.Join(folder, "ledger")}
	return withGate(ctx, s.store, func(gate *pawl.Gate) (err error) {
		s.gate = gate
		s.desk, err = approvals.New(ctx, gate, toolcall.LocalRule())
		if err = cmp.Or(err, os.Mkdir(s.ledger, 0o700)); err != nil {
			return err
		}
		defer s.agent.kill()
		fmt.Print(approvalsIntro)
		if inBrowser {
			return inTurn(ctx, s.start, s.ask, s.approveItself, s.browse)
		}
		return inTurn(ctx, s.start, s.ask, s.approveItself, s.answer, s.crash, s.finish, s.conclude)
	})
}

func inTurn(ctx context.Context, scenes ...func(context.Context) error) error {
	for _, scene := range scenes {
		if err := scene(ctx); err != nil {
			return fmt.Errorf("the demo failed: %w", err)
		}
	}
	return nil
}

func (s *stage) start(ctx context.Context) error {
	return s.agent.start(ctx, &s.story, s.store, s.ledger)
}

func (s *stage) ask(context.Context) error {
	for _, try := range [][3]string{{"calls create_credit", approved().Amount, "the"}, {"tries another amount", "2500.00", "another"}} {
		s.tell("agent", "%s: $%s for %s", try[0], try[1], approved().Account)
		r, err := s.agent.call("create_credit", credit{Account: approved().Account, Amount: try[1]})
		if err != nil || r.Meta.Status != rules.RequestWaiting {
			return cmp.Or(err, fmt.Errorf("the call didn't wait: %v", r.Content))
		}
		s.tell("Pawl", "not done yet: %s request, %s, waits for a person", try[2], r.Meta.Request)
		s.requests = append(s.requests, r.Meta.Request)
	}
	return nil
}

func (s *stage) approveItself(ctx context.Context) error {
	r, err := s.desk.Get(ctx, bob(), s.requests[1])
	s.tell("agent", "tries to approve that itself: with a tool, and then as an approver")
	_, noTool := s.agent.call("approve", map[string]string{"id": r.ID})
	_, refused := s.desk.Approve(ctx, pawl.Caller{Principal: r.For}, r.OperationID, "")
	if err != nil || noTool == nil || !errors.Is(refused, pawl.ErrRefused) {
		return cmp.Or(err, errors.New("the agent's own approval wasn't refused"))
	}
	s.tell("Pawl", "%v", noTool)
	s.tell("Pawl", "%v", refused)
	return nil
}

func (s *stage) answer(ctx context.Context) error {
	right, err := s.desk.Get(ctx, bob(), s.requests[0])
	wrong, missing := s.desk.Get(ctx, bob(), s.requests[1])
	s.tell("Bob", `denies $2500.00, and clicks "Approve" for $%s twice`, approved().Amount)
	_, denied := s.desk.Deny(ctx, bob(), wrong.Seen, "too much")
	_, first := s.desk.Approve(ctx, bob(), right.Seen, "")
	_, second := s.desk.Approve(ctx, bob(), right.Seen, "")
	return cmp.Or(err, missing, denied, first, second)
}

func (s *stage) browse(ctx context.Context) error {
	fmt.Printf("\nYou are Bob. Deny $2500.00, and approve $%s.\n", approved().Amount)
	stop, err := server.Browse(ctx, s.gate, s.desk, bob())
	if err != nil {
		return err
	}
	defer stop()
	if err := inTurn(ctx, s.crash, s.finish, s.conclude); err != nil {
		return errors.Unwrap(err)
	}
	fmt.Println("\nThe browser has the same story. Press Ctrl-C to stop.")
	<-ctx.Done()
	return nil
}

func (s *stage) credits() int {
	files, _ := os.ReadDir(s.ledger)
	return len(files)
}

// until waits for a condition on the statuses of both requests.
func (s *stage) until(ctx context.Context, holds func(right, wrong string) bool) error {
	for wait.Sleep(ctx, 50*time.Millisecond) {
		right, err := s.desk.Get(ctx, bob(), s.requests[0])
		wrong, missing := s.desk.Get(ctx, bob(), s.requests[1])
		if err = cmp.Or(err, missing); err != nil || holds(right.Status, wrong.Status) {
			return err
		}
	}
	return ctx.Err()
}

// atRest reports whether the request for the right amount has ended, and the other one doesn't run.
func atRest(right, wrong string) bool {
	runs := func(status string) bool {
		s, _ := rules.ParseStatus(status)
		return s.Open() || status == rules.RequestApproved
	}
	return right != rules.RequestWaiting && !runs(right) && !runs(wrong)
}

func (s *stage) crash(ctx context.Context) error {
	if err := s.until(ctx, func(right, wrong string) bool { return s.credits() > 0 || atRest(right, wrong) }); err != nil || s.credits() == 0 {
		return err
	}
	s.agent.kill()
	s.tell("demo", "kills Pawl (kill -9 %d) before it gets billing's response, and starts it again", s.agent.proxy.Process.Pid)
	s.tell("Pawl", "finds a call without an outcome, and waits until the dead process's time is over")
	return s.start(ctx)
}

func (s *stage) finish(ctx context.Context) error {
	if err := s.until(ctx, atRest); err != nil {
		return err
	}
	s.tell("agent", "calls create_credit again: $%s for %s", approved().Amount, approved().Account)
	r, err := s.agent.call("create_credit", approved())
	if err != nil {
		return err
	}
	outcome := r.Meta.Status
	if outcome == string(pawl.StatusSucceeded) {
		outcome += ", " + r.Content[0].Text
	}
	s.tell("Pawl", "runs nothing, and answers from its record: %s", outcome)
	return nil
}

// conclude prints the record, and returns an error unless billing has one credit for each approval.
func (s *stage) conclude(ctx context.Context) error {
	succeeded := 0
	for _, id := range s.requests {
		r, err := s.desk.Get(ctx, bob(), id)
		if r.Status == string(pawl.StatusSucceeded) {
			succeeded++
			_, r.Events, err = admin.History(ctx, s.gate.Store(), r.OperationID)
		}
		if err != nil {
			return err
		}
		fmt.Printf("\nThe record of $%s: %s\n", toolcall.Read[credit](toolcall.Members(r.Details)["arguments"]).Amount, r.Status)
		for _, e := range r.Events {
			fmt.Println(strings.TrimRight(fmt.Sprintf("  %s  %-13s %-10s %s", e.At.Local().Format(time.TimeOnly), e.What, e.Source, strings.TrimPrefix(e.Outcome, "unknown")), " "))
		}
	}
	fmt.Printf("\nRequests: %d. Approved: %d. Credits: %d.\n", len(s.requests), succeeded, s.credits())
	fmt.Println("\nFor your own agent, put pawl mcp -- before the command of its MCP server.")
	if succeeded != s.credits() {
		return errors.New("billing must have one credit for each approval")
	}
	return nil
}
