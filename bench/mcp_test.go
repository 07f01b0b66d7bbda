package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkFreeToolCall calls a tool that does nothing, over standard input and output: directly, and through pawl mcp.
func BenchmarkFreeToolCall(b *testing.B) {
	if os.Getenv("BENCH_MCP_SERVER") != "" {
		serveTool()
	}
	binary := releasedtest.BuildCurrent(b)
	server := []string{os.Args[0], "-test.run=^$", "-test.bench=FreeToolCall"}
	direct, _ := toolCaller(b, server)
	proxied, pid := toolCaller(b, append([]string{binary, "mcp", "--free", "list_credits", "--"}, server...))
	var times [2][]time.Duration
	for i := range 20_000 {
		way, start := i/500%2, time.Now() // in turns, so that both meet the same noise
		[]func(){direct, proxied}[way]()
		times[way] = append(times[way], time.Since(start))
	}
	lines := []string{"| way | median | 99th percentile |", "|---|--:|--:|"}
	for way, name := range []string{"direct", "through `pawl mcp`"} {
		t := slices.Sorted(slices.Values(times[way]))
		lines = append(lines, fmt.Sprintf("| %s | %.2f ms | %.2f ms |",
			name, t[len(t)/2].Seconds()*1000, t[len(t)*99/100].Seconds()*1000))
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must.Succeed(b, err)
	kib, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	must.Succeed(b, err)
	printLines(append(lines, "", fmt.Sprintf("The proxy needed at most %.0f MB of memory.", kib*1024/1e6)))
}

func serveTool() {
	s := mcp.NewServer(&mcp.Implementation{Name: "billing"}, nil)
	mcp.AddTool(s, &mcp.Tool{Name: "list_credits"}, func(
		_ context.Context, _ *mcp.CallToolRequest, in map[string]any,
	) (*mcp.CallToolResult, any, error) {
		return nil, in, nil
	})
	_ = s.Run(context.Background(), &mcp.StdioTransport{})
	os.Exit(0)
}

func toolCaller(b *testing.B, command []string) (call func(), pid int) {
	c := exec.Command(command[0], command[1:]...)
	c.Env = []string{"BENCH_MCP_SERVER=1", "XDG_DATA_HOME=" + b.TempDir()}
	session, err := mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).
		Connect(b.Context(), &mcp.CommandTransport{Command: c}, nil)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = session.Close() })
	return func() {
		r, err := session.CallTool(b.Context(),
			&mcp.CallToolParams{Name: "list_credits", Arguments: map[string]string{"account": "A-1187"}})
		if err != nil || r.IsError {
			b.Fatal(r, err)
		}
	}, c.Process.Pid
}
