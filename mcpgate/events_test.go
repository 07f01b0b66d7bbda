package mcpgate_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/mcpgate"
	"github.com/pawl-go/pawl/memstore"
)

func TestFailingToolEmitsEachEventOnce(t *testing.T) {
	var mu sync.Mutex
	counts := map[pawl.EventType]int{}
	config := &pawl.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(_ context.Context, e pawl.Event) {
		mu.Lock()
		defer mu.Unlock()
		counts[e.Type]++
	}}
	fail := func(context.Context, *mcp.CallToolRequest, struct{}) (*mcp.CallToolResult, any, error) {
		return nil, nil, errors.New("status 500")
	}
	callOnce(t, config, mcpgate.Options{Name: "shop", Wait: time.Minute}, fail)
	for _, event := range []pawl.EventType{pawl.EventAsked, pawl.EventAdmission, pawl.EventCall, pawl.EventWaiting} {
		if counts[event] != 1 {
			t.Errorf("the event %s arrived %d times", event, counts[event])
		}
	}
}

func TestErrorAtTheDeadlineIsNotAFailure(t *testing.T) {
	config := &pawl.Config{Logger: slog.New(slog.DiscardHandler)}
	options := mcpgate.Options{Name: "shop", Wait: 1000 * time.Hour, ErrorMeansFailed: []string{"refund"}}
	timeOut := func(ctx context.Context, _ *mcp.CallToolRequest, _ struct{}) (*mcp.CallToolResult, any, error) {
		timingstest.SleepUntilDeadline(ctx)
		return nil, nil, errors.New("i/o timeout")
	}
	for range timingstest.DeadlineRaces {
		if status := callOnce(t, config, options, timeOut); status != "needs_reconciliation" {
			t.Fatalf("the status is %s", status)
		}
	}
}

// callOnce runs an auto-approved tool on a simulated clock, and returns the status that its request ends with.
func callOnce(
	t *testing.T, config *pawl.Config, options mcpgate.Options, tool mcp.ToolHandlerFor[struct{}, any],
) (status string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, server := t.Context(), mcp.NewServer(&mcp.Implementation{Name: "shop"}, nil)
		mcp.AddTool(server, &mcp.Tool{Name: "refund"}, tool)
		gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), config))
		desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "mcp.call", Free: true}))
		held := must.Value(mcpgate.New(ctx, server, gate, desk, options))
		serverSide, agentSide := mcp.NewInMemoryTransports()
		must.Value(server.Connect(ctx, serverSide, nil))
		agent := must.Value(mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).Connect(ctx, agentSide, nil))
		must.Value(agent.CallTool(ctx, &mcp.CallToolParams{Name: "refund", Arguments: struct{}{}}))
		must.Succeed(t, errors.Join(agent.Close(), held.Close()))
		operations, _, err := admin.List(ctx, gate.Store(), admin.Filter{})
		must.Succeed(t, err)
		status = operations[0].Status
		must.Succeed(t, gate.Close())
	})
	return status
}
