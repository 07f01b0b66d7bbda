package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// Serve is one server of the demo. It performs the clicks that come on standard input, as any program with Pawl does,
// and prints what it does.
func Serve(ctx context.Context, path, billingURL string) error {
	return withGate(ctx, path, func(gate *pawl.Gate) error {
		for clicks := bufio.NewScanner(os.Stdin); clicks.Scan(); {
			request := pawl.Request{Under: pawl.Grant{ID: ticket}, Caller: agent()}
			op, err := gate.Execute(ctx, request)
			if errors.Is(err, pawl.ErrPending) {
				fmt.Println(ticket, "is already used: doesn't call billing, and waits for the outcome")
				op, err = gate.Wait(ctx, request)
			}
			if err != nil {
				return err
			}
			fmt.Println("tells the agent: credit", op.Result)
		}
		return nil
	}, pawl.Handle(handler{billingURL}))
}

// withGate calls do with a gate on the shared store. Its timings are short, so that the second server takes over soon.
func withGate(ctx context.Context, path string, do func(*pawl.Gate) error, handlers ...pawl.Handler) error {
	store, err := sqlitestore.Open(ctx, path, &sqlitestore.Options{Timings: timings.Timings{
		CallTimeout: time.Second, StoreCallTimeout: time.Second, LeaseMargin: 200 * time.Millisecond,
		AdmissionBound: 500 * time.Millisecond, ReplicationWaitBound: timings.None, ClockStepBound: timings.None,
		RecoveryInterval: 100 * time.Millisecond,
	}})
	if err != nil {
		return err
	}
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: handlers == nil, Logger: slog.New(slog.DiscardHandler)}, handlers...)
	if err != nil {
		return err
	}
	defer gate.Close()
	return do(gate)
}

// handler performs credits at the billing provider with this URL.
type handler struct{ billing string }

// Perform implements pawl.Performer.
func (h handler) Perform(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
	fmt.Println(ticket, "is unused: records its use in the shared store, and calls billing")
	got, err := callBilling(ctx, http.MethodPost, h.billing, c.OperationID, c.Intent)
	return pawl.Succeeded(got.ID), err
}

// Find implements pawl.Finder.
func (h handler) Find(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	fmt.Println("takes over from the dead server, and asks billing whether the credit exists")
	got, err := callBilling(ctx, http.MethodGet, h.billing, c.OperationID, nil)
	if err == nil && got.ID == "" {
		return credit{}, pawl.Absent(), nil
	}
	return got.credit, pawl.Succeeded(got.ID), err
}

// teller adds what a server prints to the story.
type teller struct {
	story *story
	name  string
}

// Write implements io.Writer. A server prints whole lines.
func (t teller) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		t.story.tell(t.name, "%s", strings.TrimSpace(line))
	}
	return len(b), nil
}
