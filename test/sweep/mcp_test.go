package sweep

import (
	"context"
	"net/http"
	"regexp"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func mcpFlows() []flow {
	return []flow{
		{name: "mcp", setup: startMCP, onPoll: (*run).approve, play: callTool, scans: true, want: ok, credits: 1},
		{name: "mcp-denied", setup: startMCP, onPoll: (*run).deny, play: callTool, scans: true, want: declined},
	}
}

// startMCP serves the run's tool. pawl mcp starts in the first call, so that faults also reach its first requests.
//
// The run gets its own server, because pawl mcp reads its caller's earlier requests at startup. On a shared server,
// other runs would determine how long that takes, and which request a planned fault hits.
func startMCP(r *run) {
	r.server = startServer(r.t, r.server.binary)
	tools := mcp.NewServer(&mcp.Implementation{Name: "billing"}, nil)
	tool := &mcp.Tool{Name: "create_credit", InputSchema: map[string]any{"type": "object"}}
	tools.AddTool(tool, func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		r.credit()
		return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: "cr_1"}}}, nil
	})
	options := &mcp.StreamableHTTPOptions{Stateless: true}
	url := r.listen(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return tools }, options))
	args := []string{"mcp", "--server", r.url, "--url", url, "--name", r.id, "--wait", r.wait.String()}
	r.session = &mcp.CommandTransport{Command: r.command(nil, r.server.binary, args...), TerminateDuration: time.Second}
}

var notFinalForAgent = regexp.MustCompile(`(?i)again with the same arguments|outcome .*(is unknown|isn't known)`)

func callTool(r *run) {
	// An agent doesn't retry a call whose result it has received.
	if r.last.code == ok {
		return
	}
	r.call(verdicts{ok: {"succeeded"}, declined: {"denied"}}, func() result {
		if transport, isNew := r.session.(*mcp.CommandTransport); isNew {
			session, err := mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).Connect(r.ctx, transport, nil)
			must.Succeed(r.t, err)
			r.t.Cleanup(func() { _ = session.Close() }) // the end of the run's context can have killed the process
			r.session = session
		}
		params := &mcp.CallToolParams{Name: "create_credit", Arguments: map[string]string{"run": r.id}}
		reply, err := r.session.(*mcp.ClientSession).CallTool(r.ctx, params)
		must.Succeed(r.t, err)
		var text string
		for _, content := range reply.Content {
			text += content.(*mcp.TextContent).Text + " "
		}
		switch {
		case !reply.IsError:
			if len(r.proxy.plan.faults) == 0 { // discovery must see the background request that records the delivery
				r.await(func() (sent bool) {
					r.proxy.update(func() { sent = r.proxy.counts["POST-approvals"] > 1 })
					return sent
				})
			}
			return result{ok, text}
		case reply.Meta["pawl/status"] == "denied":
			return result{declined, text}
		case notFinalForAgent.MatchString(text):
			return result{pending, text}
		}
		return result{agentError, text}
	})
}
