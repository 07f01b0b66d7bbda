package mcpgate_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/mcpgate"
	"github.com/pawl-go/pawl/memstore"
)

type Credit struct {
	Amount string `json:"amount"`
}

func createCredit(_ context.Context, _ *mcp.CallToolRequest, c Credit) (*mcp.CallToolResult, any, error) {
	// Call your provider here, with the request's Params.Meta["pawl/operationId"] as the idempotency key.
	fmt.Println("billing: credit", c.Amount)
	return nil, map[string]string{"id": "cr_8812"}, nil
}

func Example() {
	ctx := context.Background()
	store, err := memstore.New(nil) // use sqlitestore or pgstore, so that requests outlast a restart
	check(err)
	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()
	server := mcp.NewServer(&mcp.Implementation{Name: "billing"}, nil)
	mcp.AddTool(server, &mcp.Tool{Name: "create_credit"}, createCredit)

	desk, err := approvals.New(ctx, gate, approvals.Rule{Kind: "mcp.call"})
	check(err)
	held, err := mcpgate.New(ctx, server, gate, desk, mcpgate.Options{
		Name:          "billing",
		ForwardCancel: true,
		Wait:          100 * time.Millisecond,
	})
	check(err)
	defer held.Close()

	// An agent calls the tool.
	ours, theirs := mcp.NewInMemoryTransports()
	_, err = server.Connect(ctx, ours, nil)
	check(err)
	agent, err := mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).Connect(ctx, theirs, nil)
	check(err)
	defer agent.Close()
	call := func() any {
		result, err := agent.CallTool(ctx, &mcp.CallToolParams{Name: "create_credit", Arguments: Credit{"250.00"}})
		check(err)
		return result.Meta["pawl/status"]
	}
	fmt.Println(call())

	// Bob approves, and the agent calls again and again.
	bob := pawl.Caller{Principal: "bob"}
	waiting, _, err := desk.List(ctx, bob, approvals.Filter{Waiting: true})
	check(err)
	_, err = desk.Approve(ctx, bob, waiting[0].Seen, "")
	check(err)
	for call() != "succeeded" {
	}
	fmt.Println(call())
	// Output:
	// waiting
	// billing: credit 250.00
	// succeeded
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
