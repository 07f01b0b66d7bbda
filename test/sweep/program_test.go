package sweep

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/agenttest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// fields is a line that the test writes to a program.
type fields = map[string]any

// message is a line that a program writes: a command's result, or a call to the provider.
type message struct {
	Number              int
	Status, Error, Text string

	Call     int
	Function string
	Details  struct{ Run string }
}

// program is a long-lived Python or Node.js process that speaks the protocol of test/sdk/programs.
type program struct {
	current atomic.Pointer[run] // for a program with a fixed server URL; see startAgent
	ended   chan struct{}
	log     strings.Builder // read it only after the process has ended

	mu      sync.Mutex
	input   io.Writer
	results []chan message // by the command's number
}

func (s *server) python(t *testing.T, environment string) string {
	return agenttest.RequireEnv(t, s.root, environment) + "/bin/python"
}

func (s *server) pythonEnv() []string {
	paths := filepath.Join(s.root, "sdk/python") + ":" + filepath.Join(s.root, "examples/agents/python")
	return []string{"PYTHONPATH=" + paths, "PYTHONDONTWRITEBYTECODE=1"}
}

// node returns the arguments that run a file of the TypeScript project.
func (s *server) node(t *testing.T, file string) []string {
	node := agenttest.RequireEnv(t, s.root, "node") + "/bin/node"
	agenttest.RequireEnv(t, s.root, "npm") // each flow must skip, not only the one that compiles
	s.compile.Do(func() {
		s.project = agenttest.TypeScript(t, s.root, s.dir)
		for _, name := range []string{"program.mjs", "declared.cjs"} {
			text, err := os.ReadFile(filepath.Join(s.root, "test/sdk/programs", name))
			must.Succeed(t, err)
			must.Succeed(t, os.WriteFile(filepath.Join(s.project, name), text, 0o600))
		}
	})
	return []string{node, filepath.Join(s.project, file)}
}

func (p *program) start(t *testing.T, s *server, env, args []string) *program {
	process := exec.Command(args[0], args[1:]...)
	process.Env = append(s.pythonEnv(), env...)
	process.Stderr = &p.log
	var err error
	p.input, err = process.StdinPipe()
	must.Succeed(t, err)
	output, err := process.StdoutPipe()
	must.Succeed(t, err)
	must.Succeed(t, process.Start())
	p.ended = make(chan struct{})
	t.Cleanup(func() { // after the cleanups that close its clients
		_ = process.Process.Kill()
		<-p.ended
	})
	go func() {
		defer close(p.ended)
		p.read(t, s, json.NewDecoder(output))
		_ = process.Wait() // send reports an early exit
	}()
	return p
}

func (p *program) read(t *testing.T, s *server, lines *json.Decoder) {
	for {
		var m message
		if lines.Decode(&m) != nil {
			return
		}
		if m.Call == 0 {
			p.mu.Lock()
			p.results[m.Number] <- m
			p.mu.Unlock()
			continue
		}
		dir := filepath.Join(s.dir, m.Details.Run)
		if m.Function == "perform" {
			credit(t, dir)
		}
		reply := fields{"reply": m.Call, "do": "return"}
		if countCredits(t, dir) > 0 {
			reply["value"] = fields{"run": m.Details.Run}
		}
		p.write(reply)
	}
}

func (p *program) write(line fields) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = json.NewEncoder(p.input).Encode(line) // send reports that the process has ended
}

// send returns the result of a command.
func (p *program) send(t *testing.T, command fields) message {
	result := make(chan message, 1)
	p.mu.Lock()
	command["number"] = len(p.results)
	p.results = append(p.results, result)
	p.mu.Unlock()
	p.write(command)
	select {
	case m := <-result:
		return m
	case <-p.ended:
		t.Fatalf("the program has ended:\n%s", &p.log)
	case <-time.After(hangTimeout):
		t.Fatalf("the command %v didn't end", command)
	}
	return message{}
}

// result translates a status or an error class of the packages.
func (m message) result() result {
	known := map[string]code{
		"done": ok, "waiting": pending, "unknown": pending, "refused": declined,
		"Unavailable": unconfirmed, "NotAllowed": refused, "Misconfigured": misconfigured, "Invalid": invalid,
	}
	name := cmp.Or(m.Error, m.Status, "not found")
	return result{cmp.Or(known[name], code(name)), m.Text}
}
