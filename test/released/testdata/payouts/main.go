// Command payouts approves or runs an action whose intent is a Go struct, in the store pawl.db. The tests build it with
// different versions of Pawl and of Go.
//
//	payouts approve|run ID
//
// The action's result is random, so an identical result proves a replay.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/sqlitestore"
)

type payout struct {
	Amount   json.Number    `json:"amount"`
	Metadata map[string]any `json:"metadata"`
}

func (payout) Kind() string { return "payout.create" }

func perform(_ context.Context, c pawl.Call[payout]) (pawl.Outcome, error) {
	return pawl.Succeeded(fmt.Sprint("paid ", c.Intent.Amount, " ", rand.Text())), nil
}

func main() {
	ctx, step, id := context.Background(), os.Args[1], os.Args[2]
	store, err := sqlitestore.Open(ctx, "pawl.db", nil)
	check(err)
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true})
	check(err)
	defer gate.Close()
	desk, err := approvals.New(ctx, gate, approvals.Rule{Kind: "payout.create"})
	check(err)

	alice, bob := pawl.Caller{Principal: "alice"}, pawl.Caller{Principal: "bob"}
	intent := payout{Amount: "250.00", Metadata: map[string]any{"fee": json.Number("2"), "note": "<é>" + id}}
	grant, err := desk.Ask(ctx, approvals.Request{ID: id, For: alice, Intent: intent})
	if step == "approve" && errors.Is(err, pawl.ErrPending) {
		review, err := desk.Get(ctx, bob, id)
		check(err)
		_, err = desk.Approve(ctx, bob, review.Seen, "")
		check(err)
		return
	}
	check(err)
	op, err := pawl.ExecuteFunc(ctx, gate, pawl.Request{Under: grant, Caller: alice, Intent: intent}, perform)
	check(err)
	fmt.Print(op.Result)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
