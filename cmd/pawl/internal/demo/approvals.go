// Package demo implements pawl demo approvals, with real processes and a temporary SQLite store. [PlayApprovals] shows
// an AI agent whose tool calls require approval, and [ServeTools] is the entry point of its MCP server.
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
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/internal/creditdemo"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

const approvalsIntro = `An AI agent can create credits with a tool of the MCP server "billing". Pawl stands between them:

  pawl mcp --forward-cancel --idempotent create_credit -- billing

The agent is a script. Pawl and billing are real processes.

`

// bob returns the demo's approver.
func bob() pawl.Caller { return pawl.Caller{Principal: "bob"} }

// An approvalsDemo holds the state of pawl demo approvals. An agent requests two credits, and Bob approves one. The
// proxy is killed during the approved call, and recovers without creating a second credit.
type approvalsDemo struct {
	creditdemo.Timeline
	store, ledger string // paths of the SQLite file and of billing's directory of credits
	gate          *pawl.Gate
	desk          *approvals.Desk
	agent         scriptedAgent
	requests      []string // request IDs: first for the right amount, then for the wrong one
}

// PlayApprovals demonstrates an agent's tool call that requires approval and creates one credit despite a crash. If
// inBrowser is true, the user decides the requests in the web console, and the demo runs until ctx is canceled.
//
// The current executable must have a "demo-tools" command that calls [ServeTools].
func PlayApprovals(ctx context.Context, inBrowser bool) error {
	if !inBrowser {
		limited, cancel := context.WithTimeout(ctx, 2*time.Minute) // don't hang if a step gets stuck
		defer cancel()
		ctx = limited
	}
	dir, err := os.MkdirTemp("", "pawl-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &approvalsDemo{store: filepath.Join(dir, "pawl.db"), ledger: filepath.Join(dir, "ledger")}
	return creditdemo.WithGate(ctx, s.store, func(gate *pawl.Gate) (err error) {
		s.gate = gate
		s.desk, err = approvals.New(ctx, gate, toolcall.LocalRule())
		if err = cmp.Or(err, os.Mkdir(s.ledger, 0o700)); err != nil {
			return err
		}
		defer s.agent.kill()
		fmt.Print(approvalsIntro)
		if inBrowser {
			return runSteps(ctx, s.startProxy, s.requestCredits, s.trySelfApproval, s.continueInBrowser)
		}
		return runSteps(ctx, s.startProxy, s.requestCredits, s.trySelfApproval, s.decideRequests,
			s.crashProxy, s.retryCall, s.printSummary)
	})
}

func runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return fmt.Errorf("the demo failed: %w", err)
		}
	}
	return nil
}

func (s *approvalsDemo) startProxy(ctx context.Context) error {
	return s.agent.start(ctx, &s.Timeline, s.store, s.ledger)
}

func (s *approvalsDemo) requestCredits(context.Context) error {
	for _, try := range [][3]string{
		{"calls create_credit", creditdemo.ApprovedCredit().Amount, "the"},
		{"tries another amount", "2500.00", "another"},
	} {
		credit := creditdemo.Credit{Account: creditdemo.ApprovedCredit().Account, Amount: try[1]}
		s.PrintEvent("agent", "%s: $%s for %s", try[0], credit.Amount, credit.Account)
		r, err := s.agent.call("create_credit", credit)
		if err != nil || r.Meta.Status != rules.RequestWaiting {
			return cmp.Or(err, fmt.Errorf("the call didn't wait: %v", r.Content))
		}
		s.PrintEvent("Pawl", "not done yet: %s request, %s, requires approval", try[2], r.Meta.Request)
		s.requests = append(s.requests, r.Meta.Request)
	}
	return nil
}

func (s *approvalsDemo) trySelfApproval(ctx context.Context) error {
	r, err := s.desk.Get(ctx, bob(), s.requests[1])
	s.PrintEvent("agent", "tries to approve that itself: with a tool, and then as an approver")
	_, toolErr := s.agent.call("approve", map[string]string{"id": r.ID})
	_, approveErr := s.desk.Approve(ctx, pawl.Caller{Principal: r.For}, r.OperationID, "")
	if err != nil || toolErr == nil || !errors.Is(approveErr, pawl.ErrRefused) {
		return cmp.Or(err, errors.New("the agent's own approval wasn't rejected"))
	}
	s.PrintEvent("Pawl", "%v", toolErr)
	s.PrintEvent("Pawl", "%v", approveErr)
	return nil
}

func (s *approvalsDemo) decideRequests(ctx context.Context) error {
	right, err := s.desk.Get(ctx, bob(), s.requests[0])
	wrong, getErr := s.desk.Get(ctx, bob(), s.requests[1])
	s.PrintEvent("Bob", `denies $2500.00, and clicks "Approve" for $%s twice`, creditdemo.ApprovedCredit().Amount)
	_, denyErr := s.desk.Deny(ctx, bob(), wrong.Seen, "too much")
	_, firstErr := s.desk.Approve(ctx, bob(), right.Seen, "")
	_, secondErr := s.desk.Approve(ctx, bob(), right.Seen, "")
	return cmp.Or(err, getErr, denyErr, firstErr, secondErr)
}

func (s *approvalsDemo) continueInBrowser(ctx context.Context) error {
	fmt.Printf("\nYou are Bob. Deny $2500.00, and approve $%s.\n", creditdemo.ApprovedCredit().Amount)
	link, stop, err := server.Browse(ctx, s.gate, s.desk, bob(), map[string]string{
		toolcall.LocalRule().Kind: `Credit {money(arguments.amount, "USD")} to account {arguments.account}`,
	})
	if err != nil {
		return err
	}
	defer stop()
	display.SignInLink(bob().Principal, link)
	if err := runSteps(ctx, s.crashProxy, s.retryCall, s.printSummary); err != nil {
		return errors.Unwrap(err)
	}
	fmt.Println("\nThe browser shows the same history. Press Ctrl-C to stop.")
	<-ctx.Done()
	return nil
}

func (s *approvalsDemo) countCredits() int {
	files, _ := os.ReadDir(s.ledger)
	return len(files)
}

// waitUntil polls the statuses of both requests until holds returns true.
func (s *approvalsDemo) waitUntil(ctx context.Context, holds func(right, wrong string) bool) error {
	for wait.Sleep(ctx, 50*time.Millisecond) {
		right, err := s.desk.Get(ctx, bob(), s.requests[0])
		wrong, getErr := s.desk.Get(ctx, bob(), s.requests[1])
		if err = cmp.Or(err, getErr); err != nil || holds(right.Status, wrong.Status) {
			return err
		}
	}
	return ctx.Err()
}

// isFinished reports whether the request for the right amount has finished, and the other one is neither running nor
// about to run.
func isFinished(right, wrong string) bool {
	isActive := func(status string) bool {
		s, _ := rules.ParseStatus(status)
		return s.Open() || status == rules.RequestApproved
	}
	return right != rules.RequestWaiting && !isActive(right) && !isActive(wrong)
}

// crashProxy kills and restarts the proxy once billing has created a credit. It does nothing if the requests finish
// without a credit, for example because the user denied them.
func (s *approvalsDemo) crashProxy(ctx context.Context) error {
	if err := s.waitUntil(ctx, func(right, wrong string) bool {
		return s.countCredits() > 0 || isFinished(right, wrong)
	}); err != nil || s.countCredits() == 0 {
		return err
	}
	s.agent.kill()
	s.PrintEvent("demo", "kills Pawl (kill -9 %d) before it gets billing's response, and starts it again",
		s.agent.proxy.Process.Pid)
	s.PrintEvent("Pawl", "finds a call without an outcome, and waits until the dead process's lease expires")
	return s.startProxy(ctx)
}

// retryCall sends the agent's first call again, to show that Pawl replays the recorded outcome.
func (s *approvalsDemo) retryCall(ctx context.Context) error {
	if err := s.waitUntil(ctx, isFinished); err != nil {
		return err
	}
	credit := creditdemo.ApprovedCredit()
	s.PrintEvent("agent", "calls create_credit again: $%s for %s", credit.Amount, credit.Account)
	r, err := s.agent.call("create_credit", credit)
	if err != nil {
		return err
	}
	outcome := r.Meta.Status
	if outcome == string(pawl.StatusSucceeded) {
		outcome += ", " + r.Content[0].Text
	}
	s.PrintEvent("Pawl", "runs nothing, and returns the saved result: %s", outcome)
	return nil
}

// printSummary prints each request's history. It returns an error unless billing has one credit for each successful
// request.
func (s *approvalsDemo) printSummary(ctx context.Context) error {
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
		fmt.Printf("\nThe record of $%s: %s\n",
			toolcall.DecodeOrZero[creditdemo.Credit](toolcall.Fields(r.Details)["arguments"]).Amount, r.Status)
		for _, e := range r.Events {
			display.Printf("%s\n", strings.TrimRight(fmt.Sprintf("  %s  %-13s %-10s %s",
				e.At.Local().Format(time.TimeOnly), e.What, e.Source, strings.TrimPrefix(e.Outcome, "unknown")), " "))
		}
	}
	fmt.Printf("\nRequests: %d. Approved: %d. Credits: %d.\n", len(s.requests), succeeded, s.countCredits())
	fmt.Println("\nFor your own agent, put pawl mcp --forward-cancel -- before the command of its MCP server.")
	if succeeded != s.countCredits() {
		return errors.New("billing must have one credit for each approval")
	}
	return nil
}
