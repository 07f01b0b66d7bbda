package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/examples/handler/internal/payments"
	"github.com/pawl-go/pawl/pawltest"
)

// provider performs one refund for each key, and declines refunds of nothing.
type provider struct {
	firstStatus, laterStatus string // in the response to a call, and to a lookup

	mu      sync.Mutex
	refunds map[string]payments.Refund
}

func newProvider(t *testing.T, firstStatus, laterStatus string) (p *provider, url string) {
	p = &provider{firstStatus: firstStatus, laterStatus: laterStatus, refunds: map[string]payments.Refund{}}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	return p, server.URL
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := r.Header.Get("Idempotency-Key")
	refund, known := p.refunds[key]
	if !known && r.Method == http.MethodGet {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	if !known {
		err := json.NewDecoder(r.Body).Decode(&refund)
		if err != nil || refund.Amount == "0.00" {
			w.WriteHeader(http.StatusPaymentRequired)
			return
		}
		refund.ID = fmt.Sprint("re_", len(p.refunds)+1)
		p.refunds[key] = refund
	}
	refund.Status = p.firstStatus
	if r.Method == http.MethodGet {
		refund.Status = p.laterStatus
	}
	_ = json.NewEncoder(w).Encode(refund)
}

func (p *provider) count() (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.refunds), nil
}

func TestHandlerConformance(t *testing.T) {
	t.Run("immediate", func(t *testing.T) { runSuite(t, "succeeded", "succeeded") })
	t.Run("pending at first", func(t *testing.T) { runSuite(t, "pending", "succeeded") })
	t.Run("pending for days", func(t *testing.T) { runSuite(t, "pending", "pending") })
}

func runSuite(t *testing.T, firstStatus, laterStatus string) {
	pawltest.Run(t, func(t *testing.T) pawltest.Subject {
		p, url := newProvider(t, firstStatus, laterStatus)
		return pawltest.Subject{
			Handler: func(network *pawltest.Network) pawl.Handler {
				return pawl.Handle(newPayments(network.URL(url)))
			},
			Intent:  Refund{Order: "17", Amount: "25.00"},
			Refused: Refund{Order: "17", Amount: "0.00"},
			Count:   p.count,
		}
	})
}

func TestWrongKeyOrRateLimitLeavesTheRefundUnsent(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusTooManyRequests} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
		}))
		t.Cleanup(server.Close)
		op, err := run(t.Context(), server.URL, Refund{Order: "17", Amount: "25.00"})
		if !errors.Is(err, pawl.ErrPending) || op.Status != pawl.StatusAdmitted {
			t.Errorf("after %d, got %+v, %v", status, op, err)
		}
	}
}

func TestRunRefundsOnlyValidOrders(t *testing.T) {
	_, url := newProvider(t, "succeeded", "succeeded")
	_, err := run(t.Context(), url, Refund{Amount: "25.00"})
	if !errors.Is(err, pawl.ErrRefused) {
		t.Errorf("without an order: got %v", err)
	}
	op, err := run(t.Context(), url, Refund{Order: "17", Amount: "25.00"})
	if err != nil || op.Result != "re_1" {
		t.Errorf("got %+v, %v", op, err)
	}
}

func TestDelayedRefundIsSentOnlyIfItIsStillWanted(t *testing.T) {
	p, url := newProvider(t, "succeeded", "succeeded")
	handler := newPayments(url)
	handler.isWanted = func(context.Context, Refund) (bool, error) { return false, nil }
	gate := pawltest.NewGate(t, nil, pawl.Handle(handler))
	request := pawl.Request{
		Under: pawl.Key("refund-17"), Caller: pawl.Caller{Principal: "shop"},
		Intent: Refund{Order: "17", Amount: "25.00"},
	}
	_, _ = gate.Execute(t.Context(), request)
	gate.Advance(25 * time.Hour)
	op, _ := gate.Status(t.Context(), request)
	if n, _ := p.count(); n != 0 || !op.NeverStarted {
		t.Errorf("got %+v after %d refunds", op, n)
	}
}
