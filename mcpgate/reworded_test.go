package mcpgate_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/mcpgate"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// RefundArguments are what the agent sends.
type RefundArguments struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
	Note   string `json:"note"`
}

// Refund is the intent, which leaves out the agent's note.
type Refund struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
}

func (Refund) Kind() string { return "refund.create" }

type payments struct{ calls *atomic.Int32 }

func (p payments) Perform(context.Context, pawl.Call[Refund]) (pawl.Outcome, error) {
	p.calls.Add(1)
	return pawl.Succeeded("re_1"), nil
}

// refundOrder is the tool that docs/reference/mcp-proxy.md links to.
func refundOrder(ctx context.Context, gate *pawl.Gate, args RefundArguments) (string, error) {
	op, err := gate.Execute(ctx, pawl.Request{
		Under:  pawl.Key("refund-" + args.Order),
		Caller: pawl.Caller{Principal: "shop"},
		Intent: Refund{Order: args.Order, Amount: args.Amount}, // without the agent's note
	})
	if errors.Is(err, pawl.ErrKeyReused) {
		return "", errors.New("this order already has a refund of another amount")
	}
	return op.Result, err // for the same amount, the first refund's result
}

func TestToolRefundsAnOrderOnceDespiteRewordedCalls(t *testing.T) {
	ctx := t.Context()
	var refunds, toolCalls atomic.Int32
	store := must.Value(memstore.New(&memstore.Options{Timings: timingstest.Generous(timings.Timings{})}))
	gate := must.Value(pawl.New(ctx, store, nil, pawl.Handle(payments{calls: &refunds})))
	defer gate.Close()
	server := mcp.NewServer(&mcp.Implementation{Name: "shop"}, nil)
	mcp.AddTool(server, &mcp.Tool{Name: "refund"},
		func(ctx context.Context, _ *mcp.CallToolRequest, args RefundArguments) (*mcp.CallToolResult, any, error) {
			toolCalls.Add(1)
			id, err := refundOrder(ctx, gate, args)
			return nil, map[string]string{"id": id}, err
		})
	desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "mcp.call", Free: true}))
	held := must.Value(mcpgate.New(ctx, server, gate, desk, mcpgate.Options{Name: "shop", Wait: time.Minute}))
	defer held.Close()
	ours, theirs := mcp.NewInMemoryTransports()
	must.Value(server.Connect(ctx, ours, nil))
	agent := must.Value(mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).Connect(ctx, theirs, nil))
	defer agent.Close()

	for _, args := range []RefundArguments{
		{Order: "17", Amount: "60.00", Note: "the parcel was lost"},
		{Order: "17", Amount: "60.00", Note: "lost parcel"},
		{Order: "17", Amount: "61.00", Note: "lost parcel"},
	} {
		result := must.Value(agent.CallTool(ctx, &mcp.CallToolParams{Name: "refund", Arguments: args}))
		if result.IsError != (args.Amount == "61.00") {
			t.Errorf("for %+v, the tool returns %+v", args, result)
		}
	}
	if toolCalls.Load() != 3 || refunds.Load() != 1 {
		t.Errorf("%d calls of the tool made %d refunds, want 3 and 1", toolCalls.Load(), refunds.Load())
	}
}
