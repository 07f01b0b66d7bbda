package sweep

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

func agentFlows() []flow {
	python := func(name string) func(*testing.T, *server) *program {
		return func(t *testing.T, s *server) *program {
			return startAgent(t, s, s.python(t, name), filepath.Join(s.root, "test/sweep/programs/driver.py"), name)
		}
	}
	node := func(name string) func(*testing.T, *server) *program {
		return func(t *testing.T, s *server) *program {
			return startAgent(t, s, append(s.node(t, "driver.ts"), name)...)
		}
	}
	approved, denied := startTurn((*run).approve), startTurn((*run).deny)
	flows := []flow{
		{name: "agent-langgraph", start: python("langgraph"), setup: approved, want: ok, credits: 1},
		{name: "agent-openai-python", start: python("openai"), setup: approved, callsTwice: true, want: ok, credits: 1},
		{name: "agent-openai-typescript", start: node("openai"), setup: approved, callsTwice: true, want: ok, credits: 1},
		{name: "agent-vercel", start: node("vercel"), setup: approved, want: ok, credits: 1},
		{name: "agent-vercel-denied", start: node("vercel"), setup: denied, want: declined},
	}
	for i := range flows {
		flows[i].serial = true
		flows[i].play = resumeTurn
	}
	needsPython := func(t *testing.T, s *server) *program {
		s.python(t, "langgraph")
		return nil
	}
	approveHook := func(r *run) {
		runHook(r)
		r.approve()
	}
	return append(flows,
		flow{name: "claude-hook-waiting", start: needsPython, play: callHook, want: pending},
		flow{name: "claude-hook", start: needsPython, setup: approveHook, play: callHook, want: pending, credits: 1},
	)
}

// startAgent starts the driver of an example. The examples read PAWL_SERVER once, so that URL leads to the current run.
func startAgent(t *testing.T, s *server, args ...string) *program {
	p := new(program)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.current.Load().proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return p.start(t, s, []string{"PAWL_SERVER=" + front.URL, "PAWL_TOKEN=" + requesterToken}, args)
}

// startTurn runs the conversation until it pauses for approval, and decides the request.
func startTurn(decide func(*run)) func(*run) {
	return func(r *run) {
		r.program.current.Store(r)
		m := r.program.send(r.t, fields{"dir": r.dir, "args": []string{r.id, "alice"}})
		if !strings.HasPrefix(m.Text, "Paused") {
			r.t.Fatalf("the conversation didn't pause: %+v", m)
		}
		decide(r)
	}
}

func resumeTurn(r *run) {
	r.call(verdicts{ok: {"succeeded"}, declined: {"denied"}}, func() result {
		m := r.program.send(r.t, fields{"dir": r.dir, "args": []string{r.id}})
		switch {
		case m.Error != "":
			return m.result()
		case strings.HasPrefix(m.Text, "Paused"):
			return result{pending, m.Text}
		case strings.HasPrefix(m.Text, "Done"):
			return result{ok, m.Text}
		}
		return result{declined, m.Text} // the model received a final result that isn't a success
	})
}

func callHook(r *run) { r.call(executeVerdicts(), func() result { return runHook(r) }) }

// runHook plays Claude Code: it runs the hook, and if the hook allows the call, the tool and the hook again.
func runHook(r *run) result {
	use := rand.Text()
	hook := func(name string) (exit int, stdout, stderr string) {
		const event = `{"session_id": %q, "hook_event_name": %q, "tool_name": "credit", "tool_use_id": %q,
			"tool_input": %s, "tool_response": "cr_1"}`
		file := filepath.Join(r.server.root, "examples/agents/python/claude_hook.py")
		env := append(r.server.pythonEnv(),
			"CLAUDE_CODE_MCP_AUTO_BACKGROUND_MS=0", "CLAUDE_CODE_DISABLE_MCP_TASK_BACKGROUND=1")
		c := r.command(env, r.server.python(r.t, "langgraph"), file)
		return r.execute(c, fmt.Sprintf(event, r.id, name, use, r.details()))
	}
	exit, _, text := hook("PreToolUse")
	switch {
	case exit != 2: // only this exit code blocks the tool
		r.credit()
		_, _, text = hook("PostToolUse")
		return result{pending, text} // the hook makes no claim about the record
	case strings.Contains(text, "result: Done"):
		return result{ok, text}
	case notFinalForAgent.MatchString(text) || strings.Contains(text, "again with the same ID"):
		return result{pending, text}
	}
	return result{agentError, text}
}
