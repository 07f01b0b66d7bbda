// Command handler refunds one order with the handler from docs/guides/write-a-handler.md. Its argument is the
// provider's URL.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/examples/handler/internal/payments"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// Refund is the intent: the description of the action.
type Refund struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
}

// Kind names the type of action. It selects the handler.
func (Refund) Kind() string { return "refund.create" }

// Payments is the handler: the code that performs a refund.
type Payments struct {
	client payments.Client
	// isWanted reads your own records. It reports whether the order still needs a refund of this amount.
	isWanted func(context.Context, Refund) (bool, error)
}

func newPayments(url string) Payments {
	always := func(context.Context, Refund) (bool, error) { return true, nil }
	return Payments{client: newClient(url), isWanted: always}
}

// newClient returns a client that never resends a refund. The default http.Client does, which can pay twice.
func newClient(url string) payments.Client {
	return payments.Client{URL: url, HTTP: &http.Client{
		Transport:     idempotency.Transport(nil),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Perform makes one call to the provider.
func (p Payments) Perform(ctx context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	// After a rate limit or a pause, this can run a day after the request.
	wanted, err := p.isWanted(ctx, c.Intent)
	if err != nil {
		return pawl.NotSent("couldn't read the order"), nil
	}
	if !wanted {
		// Return Failed instead, unless Timings declares that the provider deduplicates.
		return pawl.NotSent("the refund is no longer wanted"), nil
	}
	r, err := p.client.CreateRefund(ctx, c.OperationID, c.Intent.Order, c.Intent.Amount)
	if errors.Is(err, payments.ErrDeclined) {
		return pawl.Failed("declined"), nil
	}
	// The next errors describe only one request, so they need a client that never retries.
	if errors.Is(err, idempotency.ErrNotSent) {
		return pawl.NotSent("no connection"), nil
	}
	// Keep the next two checks only if the provider documents 401 and 429 as not processed.
	if errors.Is(err, payments.ErrUnauthorized) {
		return pawl.NotSent("the API key was rejected"), nil
	}
	if limit, ok := errors.AsType[payments.RateLimitError](err); ok {
		return pawl.TryLater("rate limit", limit.RetryAfter), nil
	}
	if err != nil {
		return pawl.Outcome{}, err
	}
	return outcomeOf(r), nil
}

// outcomeOf translates the statuses in the provider's documentation.
func outcomeOf(r payments.Refund) pawl.Outcome {
	switch r.Status {
	case "succeeded":
		return pawl.Succeeded(r.ID)
	case "failed", "canceled":
		return pawl.FailedRecord(r.ID, r.Status)
	case "pending", "requires_action":
		return pawl.Pending(r.ID)
	}
	return pawl.Outcome{} // any other status leaves the outcome unknown
}

// Find looks up the outcome of an earlier call by its idempotency key, which is the operation ID.
func (p Payments) Find(ctx context.Context, c pawl.Call[Refund]) (Refund, pawl.Outcome, error) {
	r, err := p.client.RefundByKey(ctx, c.OperationID)
	if errors.Is(err, payments.ErrNotFound) {
		return Refund{}, pawl.Absent(), nil
	}
	if err != nil {
		return Refund{}, pawl.Outcome{}, err // Pawl retries the lookup later
	}
	return Refund{Order: r.Order, Amount: r.Amount}, outcomeOf(r), nil
}

// Timings sets the call timeout, and declares how the provider deduplicates calls by idempotency key.
func (p Payments) Timings() timings.Kind {
	return timings.Kind{CallTimeout: 20 * time.Second, Provider: timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
	}}
}

// Precheck rejects an invalid request before its grant or key is used.
func (p Payments) Precheck(ctx context.Context, c pawl.Call[Refund]) error {
	if c.Intent.Order == "" {
		return errors.New("the order is missing")
	}
	return nil
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: handler PROVIDER_URL")
	}
	op, err := run(context.Background(), os.Args[1], Refund{Order: "17", Amount: "25.00"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(op.Status, op.Result)
}

func run(ctx context.Context, url string, refund Refund) (pawl.Operation, error) {
	store, err := memstore.New(nil)
	if err != nil {
		return pawl.Operation{}, err
	}
	defer store.Close()
	logErrors := func(_ context.Context, e pawl.Event) {
		if e.Err != nil && (e.Type == pawl.EventCall || e.Type == pawl.EventLookup) {
			log.Printf("operation %s: the %s failed: %v", e.Operation, e.Type, e.Err)
		}
	}
	payer := pawl.Handle(newPayments(url))
	gate, err := pawl.New(ctx, store, &pawl.Config{OnEvent: logErrors}, payer)
	if err != nil {
		return pawl.Operation{}, err
	}
	defer gate.Close()
	shop := pawl.Caller{Principal: "shop"} // one caller for all users, so that each of them gets the outcome
	return gate.Execute(ctx, pawl.Request{Under: pawl.Key("refund-" + refund.Order), Caller: shop, Intent: refund})
}
