package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/creditdemo"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// A scriptedAgent simulates an AI agent. It is a minimal MCP client that runs pawl mcp as a child process.
type scriptedAgent struct {
	proxy  *exec.Cmd
	in     io.WriteCloser
	out    *json.Decoder
	lastID int // of the most recent JSON-RPC request
}

// A toolResult is the response to a tool call, including the metadata that Pawl adds.
type toolResult struct {
	Content []struct{ Text string }
	Meta    struct {
		Request string `json:"pawl/requestId"`
		Status  string `json:"pawl/status"`
	} `json:"_meta"`
}

// start launches pawl mcp in front of the demo's MCP server, and performs the MCP handshake.
func (a *scriptedAgent) start(ctx context.Context, s *creditdemo.Timeline, store, ledger string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	a.proxy = exec.CommandContext(ctx, binary, "mcp", "--store", "sqlite:"+store,
		"--forward-cancel", "--name", "billing", "--idempotent", "create_credit",
		"--wait", "300ms", "--timeout", "2s", "--", binary, "demo-tools", ledger)
	// Remove Pawl's variables, so that the demo never uses the user's own store.
	a.proxy.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(strings.ToUpper(v), "PAWL_")
	})
	a.proxy.Stderr = proxyLog{s}
	out, stdoutErr := a.proxy.StdoutPipe()
	a.in, err = a.proxy.StdinPipe()
	if err = cmp.Or(err, stdoutErr); err != nil {
		return err
	}
	if err := a.proxy.Start(); err != nil {
		return err
	}
	a.out = json.NewDecoder(out)
	_, err = a.send("initialize",
		`{"protocolVersion":"2025-11-25","capabilities":{},"clientInfo":{"name":"agent","version":"1"}}`)
	fmt.Fprintln(a.in, `{"jsonrpc":"2.0","method":"notifications/initialized"}`)
	return err
}

// kill kills the proxy. It also waits for the MCP server to exit, because that process shares the proxy's standard
// error.
func (a *scriptedAgent) kill() {
	if a.proxy != nil && a.proxy.Process != nil {
		_ = a.proxy.Process.Kill()
		_ = a.proxy.Wait()
	}
}

func (a *scriptedAgent) call(tool string, arguments any) (toolResult, error) {
	return a.send("tools/call", fmt.Sprintf(`{"name":%q,"arguments":%s}`, tool, toolcall.JSON(arguments)))
}

func (a *scriptedAgent) send(method, params string) (toolResult, error) {
	a.lastID++
	fmt.Fprintf(a.in, `{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`+"\n", a.lastID, method, params)
	var response struct {
		Result toolResult
		Error  struct{ Message string }
	}
	err := a.out.Decode(&response)
	if response.Error.Message != "" {
		err = errors.New(response.Error.Message)
	}
	return response.Result, err
}

// A proxyLog filters the proxy's standard error. It adds the MCP server's lines to the timeline, forwards the proxy's
// errors, and drops the rest.
type proxyLog struct{ timeline *creditdemo.Timeline }

func (p proxyLog) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		if text, ok := strings.CutPrefix(line, billingLogPrefix); ok {
			p.timeline.PrintEvent("billing", "%s", strings.TrimSpace(text))
		} else if strings.HasPrefix(line, "pawl: ") {
			fmt.Fprint(os.Stderr, line)
		}
	}
	return len(b), nil
}
