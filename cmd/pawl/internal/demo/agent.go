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

	"github.com/pawl-go/pawl/internal/toolcall"
)

// scriptedAgent is an MCP client with its process of pawl mcp.
type scriptedAgent struct {
	proxy *exec.Cmd
	in    io.WriteCloser
	out   *json.Decoder
	sent  int
}

// toolResult is what the agent reads.
type toolResult struct {
	Content []struct{ Text string }
	Meta    struct {
		Request string `json:"pawl/requestId"`
		Status  string `json:"pawl/status"`
	} `json:"_meta"`
}

func (a *scriptedAgent) start(ctx context.Context, s *story, store, ledger string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	a.proxy = exec.CommandContext(ctx, binary, "mcp", "--store", "sqlite:"+store, "--name", "billing", "--idempotent", "create_credit",
		"--wait", "300ms", "--timeout", "2s", "--", binary, "demo-tools", ledger)
	a.proxy.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PAWL_") }) // never the user's own store
	a.proxy.Stderr = proxyLog{s}
	out, noOutput := a.proxy.StdoutPipe()
	a.in, err = a.proxy.StdinPipe()
	if err = cmp.Or(err, noOutput); err != nil {
		return err
	}
	if err := a.proxy.Start(); err != nil {
		return err
	}
	a.out = json.NewDecoder(out)
	_, err = a.send("initialize", `{"protocolVersion":"2025-11-25","capabilities":{},"clientInfo":{"name":"agent","version":"1"}}`)
	fmt.Fprintln(a.in, `{"jsonrpc":"2.0","method":"notifications/initialized"}`)
	return err
}

// kill returns when the MCP server has ended too, because that shares the proxy's standard error.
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
	a.sent++
	fmt.Fprintf(a.in, `{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`+"\n", a.sent, method, params)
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

// proxyLog adds the lines of the MCP server to the story, and shows why the proxy ended.
type proxyLog struct{ story *story }

func (p proxyLog) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		if text, ok := strings.CutPrefix(line, billingSays); ok {
			p.story.tell("billing", "%s", strings.TrimSpace(text))
		} else if strings.HasPrefix(line, "pawl: ") {
			fmt.Fprint(os.Stderr, line)
		}
	}
	return len(b), nil
}
