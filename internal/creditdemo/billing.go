package creditdemo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"

	"github.com/pawl-go/pawl/internal/httpclient"
)

// A Credit describes the action that the supervisor approves.
type Credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

// Kind implements pawl.Intent.
func (Credit) Kind() string { return "credit.create" }

// A creditRecord is a credit that billing has created.
type creditRecord struct {
	ID string `json:"id"`
	Credit
}

// billing simulates the external provider. It creates one credit per idempotency key, and supports lookups by key. It
// withholds its first response, which provokes the retry.
type billing struct {
	timeline *Timeline
	url      string
	created  chan struct{} // closed when the first credit exists
	respond  chan struct{} // closed to send the first response

	mu      sync.Mutex
	credits map[string]creditRecord // by idempotency key
}

// ServeHTTP implements http.Handler: POST creates a credit, and GET finds it.
func (b *billing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	got, first := b.findOrCreateCredit(r)
	if first {
		close(b.created)
		select {
		case <-b.respond:
		case <-r.Context().Done():
		}
	}
	if got.ID == "" {
		w.WriteHeader(http.StatusNotFound)
	}
	_ = json.NewEncoder(w).Encode(got)
}

// awaitFirstCredit waits until billing has created a credit.
func (b *billing) awaitFirstCredit(ctx context.Context) error {
	select {
	case <-b.created:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("server A didn't call billing: %w", ctx.Err())
	}
}

// findOrCreateCredit returns the credit for r's idempotency key, which a POST creates if necessary. first reports
// whether this request created billing's very first credit.
func (b *billing) findOrCreateCredit(r *http.Request) (got creditRecord, first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := r.Header.Get("Idempotency-Key")
	got, known := b.credits[key]
	if known || r.Method != http.MethodPost || json.NewDecoder(r.Body).Decode(&got.Credit) != nil {
		return got, false
	}
	got.ID = fmt.Sprintf("cr_%d", len(b.credits)+1)
	b.credits[key] = got
	b.timeline.PrintEvent("billing", "creates credit %s: $%s for customer %s", got.ID, got.Amount, got.Account)
	return got, len(b.credits) == 1
}

// callBilling sends one request to billing. The result has no ID if billing doesn't have the credit.
func callBilling(ctx context.Context, method, url, key string, body any) (got creditRecord, err error) {
	raw, err := json.Marshal(body)
	if err != nil {
		return got, err
	}
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(raw))
	if err != nil {
		return got, err
	}
	request.Header.Set("Idempotency-Key", key)
	client := httpclient.New()
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		return got, err
	}
	defer response.Body.Close()
	return got, json.NewDecoder(response.Body).Decode(&got)
}
