// Package agents tests the examples for agent frameworks against pawl serve. It checks the following:
//
//   - Two processes resume one saved conversation at the same moment, and billing receives one credit. For the Vercel
//     AI SDK and the hook, the test also shows that an approval stored as a plain flag leads to two credits.
//   - Alice can't approve her own order, even if the model names another user. Bob's approval counts.
//   - In each framework, the model reuses a call's ID and arguments, both in the same run and in the next turn with a
//     trimmed history. Each call becomes a separate request. Replaying the saved state adds no credit.
//
// make examples needs micromamba. It installs the frameworks, lints the code, and runs each example. Each resumed
// conversation runs in a new process.
//
// The frameworks are LangGraph, with checkpoints in a file, the OpenAI Agents SDK for Python and for TypeScript, and
// the Vercel AI SDK. The files in environments and typescript/package.json pin their versions. For Claude Code, only
// the hook protocol is tested: the test sends the JSON, and calls the tool.
//
// None of these tests runs a real model, a streamed response, Claude Code, the Claude Agent SDK, or a hosted service
// such as LangGraph's.
package agents

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

const (
	pausedStateFile    = "ticket-42.paused"
	pendingText        = "waits for approval"
	doneText           = "Done: "
	unknownOutcomeText = "outcome isn't known"
)

// An agent runs the conversation in a directory, in a new process, and returns the process's output. With a user, it
// starts a turn. Without one, it resumes.
type agent func(t *testing.T, dir string, env []string, user ...string) string

func commandAgent(args ...string) agent {
	return func(t *testing.T, dir string, env []string, user ...string) string {
		c := command(t, dir, env, args...)
		c.Args = append(c.Args, user...)
		out, err := c.CombinedOutput()
		if err != nil {
			return err.Error() + "\n" + string(out)
		}
		return string(out)
	}
}

func TestAgentsRunApprovedCallsOnce(t *testing.T) {
	needtest.LongOnly(t, needtest.Languages)
	t.Parallel()
	python := func(name string) agent {
		return commandAgent(requireEnv(t, name)+"/bin/python", absPath(t, "python", name+"_main.py"), "ticket-42")
	}
	dir := newTypeScriptProject(t)
	compileCacheEnv := "NODE_COMPILE_CACHE=" + t.TempDir() // so that only the first process compiles a framework
	node := func(name string) agent {
		return commandAgent("/usr/bin/env", compileCacheEnv, requireEnv(t, "node")+"/bin/node",
			filepath.Join(dir, name+"_main.ts"), "ticket-42")
	}
	type scenarios map[string]func(*conversation)
	// Starting a framework takes seconds, so each scenario checks several things. The client packages' own tests cover
	// network faults.
	common := scenarios{"two turns": twoTurns, "one turn": oneTurn}
	// The examples of one language share credit.py or credit.ts.
	shared := scenarios{"billing fails": billingFails}
	examples := []struct {
		name      string
		agent     agent
		scenarios []scenarios
	}{
		{"LangGraph", python("langgraph"), []scenarios{common, shared, {"one ID for two calls": oneIDForTwoCalls}}},
		{"OpenAI Python", python("openai"), []scenarios{common}},
		{"OpenAI TypeScript", node("openai"), []scenarios{common}},
		{"Vercel", node("vercel"), []scenarios{common, shared, {"only a flag": duplicatesWithoutPawl}}},
		{"Claude hook", fakeClaudeCode(t), []scenarios{{
			"runs once": runsOnce, "only a flag": duplicatesWithoutPawl, "denied": denied,
			"lost responses": lostResponses, "tool fails": toolFails,
		}}},
	}
	pawl := filepath.Join(t.TempDir(), "pawl")
	mustRun(t, exec.CommandContext(t.Context(),
		"go", "build", "-buildvcs=false", "-ldflags=-s", "-o", pawl, "../../cmd/pawl"))
	for _, e := range examples {
		for _, group := range e.scenarios {
			for name, scenario := range group {
				t.Run(e.name+"/"+name, func(t *testing.T) {
					t.Parallel()
					s := serve(t, pawl)
					proxy := httputil.NewSingleHostReverseProxy(s.url)
					scenario(&conversation{t: t, agent: e.agent, dir: t.TempDir(), server: s, pawl: proxy})
				})
			}
		}
	}
}

// twoTurns has the same call in two turns: with the same ID and arguments, at the same position of a trimmed history.
func twoTurns(c *conversation) {
	// The model names Bob, but Alice must remain the requester.
	c.script([]toolCall{{
		ID:   "create_credit:0",
		Args: map[string]string{"account": "A-1187", "amount": "250.00", "user": "bob"},
	}})
	runsOnce(c)

	c.expect(c.pawl, pendingText, 1, "alice")
	c.answer("approve", 1)
	c.expect(c.pawl, doneText, 2)
	c.wantRequests("succeeded", 2)
}

// oneTurn has two calls at the same time, and then a third with the ID of the first. Pawl would refuse these IDs.
func oneTurn(c *conversation) {
	id, credit := strings.Repeat("é\n/", 200), map[string]string{"account": "A-1187", "amount": "250.00"}
	tooLarge := map[string]string{"account": strings.Repeat("A", 20_000), "amount": "1.00"}
	c.script(
		[]toolCall{{ID: id + "0", Args: credit}, {ID: id + "1", Args: credit}},
		[]toolCall{{ID: id + "0", Args: credit}, {ID: id + "1", Args: tooLarge}},
	)
	c.expect(c.pawl, pendingText, 0, "alice")
	c.answer("approve", 2)
	c.expect(c.pawl, pendingText, 2)
	c.answer("deny", 1)
	out := c.expect(c.pawl, `was denied by "bob": "I read the ticket"`, 2)
	if strings.Count(out, doneText) != 2 || strings.Count(out, "Nothing happened") != 2 {
		c.t.Errorf("the model must get two results and two refusals, but got:\n%s", out)
	}
}

func oneIDForTwoCalls(c *conversation) {
	call := toolCall{ID: "call_1", Args: map[string]string{"account": "A-1187", "amount": "250.00"}}
	c.script([]toolCall{call, call})
	c.expect(c.pawl, "several calls have the same ID", 0, "alice")
	c.wantRequests("waiting", 0)
}

// runsOnce has Alice request a credit, which she can't approve. After Bob approves it, no resume or replay duplicates
// it.
func runsOnce(c *conversation) {
	c.expect(c.pawl, pendingText, 0, "alice")
	state := read(c.t, c.dir, pausedStateFile)
	out, err := c.server.as(c.t, "alice", "approve", c.wantRequests("waiting", 1)[0].OperationID).CombinedOutput()
	if err == nil || !strings.Contains(string(out), `"alice" requested this`) {
		c.t.Fatalf("Alice's own yes must be refused, but got %v:\n%s", err, out)
	}
	c.answer("approve", 1)

	// Neither Bob's approval nor a resume authorizes a different amount.
	write(c.t, strings.ReplaceAll(state, "250.00", "950.00"), c.dir, pausedStateFile)
	c.expect(c.pawl, pendingText, 0)
	mustRun(c.t, c.server.as(c.t, "bob", "deny", c.wantRequests("waiting", 1)[0].ID, "--why", "another amount"))
	write(c.t, state, c.dir, pausedStateFile)

	both := c.resumeConcurrently(c.pawl)
	if len(c.credits()) != 1 || !strings.Contains(both, doneText) ||
		strings.Count(both, doneText)+strings.Count(both, "is running") != 2 {
		c.t.Fatalf("billing has the credits %q, and the two resumes printed:\n%s", c.credits(), both)
	}
	r := c.wantRequests("succeeded", 1)[0]
	if got := c.credits()[0]; !strings.HasPrefix("250.00 to A-1187, key "+r.OperationID, got) ||
		!strings.Contains(r.Result, "cr_") {
		c.t.Errorf("billing has the credit %q, and the operation %s has the result %q", got, r.OperationID, r.Result)
	}
	write(c.t, state, c.dir, pausedStateFile)
	c.expect(c.pawl, doneText+r.Result, 1)
}

// duplicatesWithoutPawl shows that two resumes make two credits without Pawl, so runsOnce can fail.
func duplicatesWithoutPawl(c *conversation) {
	c.expect(c.pawl, pendingText, 0, "alice")
	if out := c.resumeConcurrently(withoutPawl()); len(c.credits()) != 2 {
		c.t.Fatalf("without Pawl, billing must have two credits, but has %q:\n%s", c.credits(), out)
	}
}

func denied(c *conversation) {
	c.expect(c.pawl, pendingText, 0, "alice")
	c.answer("deny", 1)
	c.expect(c.pawl, `was denied by "bob": "I read the ticket"`, 0)
}

func lostResponses(c *conversation) {
	c.expect(c.pawl, pendingText, 0, "alice")
	c.answer("approve", 1)
	c.expect(dropFirstResponse("/tasks", dropFirstResponse("/report", c.pawl)), doneText, 1)
	c.wantRequests("succeeded", 1)
}

// billingFails checks that the conversation stays paused, because a model would call the tool again.
func billingFails(c *conversation) {
	if out := c.failOnce(unknownOutcomeText); !strings.Contains(out, "Paused for ") {
		c.t.Errorf("the conversation went on:\n%s", out)
	}
}

func toolFails(c *conversation) {
	c.failOnce("billing didn't respond")
}

// conversation is an agent, and the server that it asks.
type conversation struct {
	t      *testing.T
	agent  agent
	dir    string
	env    []string
	server server
	pawl   http.Handler
}

type toolCall struct {
	ID   string            `json:"id"`
	Args map[string]string `json:"args"`
}

// script sets the model's responses in each turn.
func (c *conversation) script(responses ...[]toolCall) {
	text, err := json.Marshal(responses)
	must.Succeed(c.t, err)
	c.env = []string{"SCRIPT=" + string(text)}
}

func (c *conversation) run(pawl http.Handler, user ...string) string {
	s := httptest.NewServer(pawl)
	defer s.Close()
	return c.agent(c.t, c.dir,
		append([]string{"PAWL_SERVER=" + s.URL, "PAWL_TOKEN=" + token("agent")}, c.env...), user...)
}

func (c *conversation) expect(pawl http.Handler, text string, credits int, user ...string) string {
	c.t.Helper()
	out := c.run(pawl, user...)
	if !strings.Contains(out, text) || len(c.credits()) != credits {
		c.t.Fatalf("want %d credits and the text %q, got %q and:\n%s", credits, text, c.credits(), out)
	}
	return out
}

func (c *conversation) resumeConcurrently(pawl http.Handler) string {
	pawl = synchronizeResumes(pawl)
	var out [2]string
	var both sync.WaitGroup
	for i := range out {
		both.Go(func() { out[i] = c.run(pawl) })
	}
	both.Wait()
	return out[0] + out[1]
}

// failOnce lets billing fail. An error doesn't prove that nothing happened, so the next resume must not call again.
func (c *conversation) failOnce(text string) string {
	c.expect(c.pawl, pendingText, 0, "alice")
	c.answer("approve", 1)
	log := filepath.Join(c.dir, "credits.log")
	must.Succeed(c.t, os.Mkdir(log, 0o700))
	c.expect(c.pawl, text, 0)
	must.Succeed(c.t, os.Remove(log))
	c.wantRequests("unknown", 1)
	return c.expect(c.pawl, unknownOutcomeText, 0)
}

// answer makes Bob approve or deny the pending requests.
func (c *conversation) answer(verb string, count int) {
	c.t.Helper()
	for _, r := range c.wantRequests("waiting", count) {
		shown := string(mustRun(c.t, c.server.as(c.t, "bob", verb, r.OperationID, "--why", "I read the ticket")))
		if !strings.Contains(shown, `{"account":"A-1187","amount":"250.00"}`) || !strings.Contains(shown, "alice") {
			c.t.Errorf("Bob didn't see the arguments and the asker:\n%s", shown)
		}
	}
}

func (c *conversation) wantRequests(status string, count int) []request {
	c.t.Helper()
	requests := c.server.requests(c.t, status)
	if len(requests) != count {
		c.t.Fatalf("want %d requests with the status %s, got %v", count, status, requests)
	}
	return requests
}

func (c *conversation) credits() []string {
	log, _ := os.ReadFile(filepath.Join(c.dir, "credits.log")) // the first credit creates it
	return strings.FieldsFunc(string(log), func(r rune) bool { return r == '\n' })
}
