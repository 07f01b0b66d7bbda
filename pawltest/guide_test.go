package pawltest_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/pawltest"
)

func TestPaymentsHandlesFaults(t *testing.T) {
	pawltest.Run(t, func(t *testing.T) pawltest.Subject {
		fake := &Fake{}
		server := httptest.NewServer(fake)
		t.Cleanup(server.Close)
		return pawltest.Subject{
			Handler: func(network *pawltest.Network) pawl.Handler {
				return pawl.Handle(Payments{client: HTTPClient{URL: network.URL(server.URL)}})
			},
			Intent:  Refund{Order: "17", Amount: "25.00"},
			Refused: Refund{Order: "17", Amount: "0.00"},
			Count:   func() (int, error) { return fake.Refunds(), nil },
			Advance: fake.Advance,
		}
	})
}

type overNetwork struct {
	network *pawltest.Network
	fake    *Fake
}

func (c overNetwork) CreateRefund(ctx context.Context, key string, r Refund) (Receipt, error) {
	return pawltest.Call(ctx, c.network, func(ctx context.Context) (Receipt, error) {
		return c.fake.CreateRefund(ctx, key, r)
	})
}

func (c overNetwork) RefundByKey(ctx context.Context, key string) (Receipt, error) {
	return pawltest.Call(ctx, c.network, func(ctx context.Context) (Receipt, error) {
		return c.fake.RefundByKey(ctx, key)
	})
}

func TestApprovalExpires(t *testing.T) {
	gate := pawltest.NewGate(t, nil, pawl.Handle(Payments{client: &Fake{}}))
	alice := pawl.Caller{Principal: "alice"}
	grant, err := gate.Issue(t.Context(), pawl.Approval{
		ID: "ticket-42", By: "bob", For: alice, Intent: Refund{Order: "17", Amount: "25.00"},
	})
	if err != nil {
		t.Fatal(err)
	}
	gate.Advance(16 * time.Minute)
	if _, err := gate.Execute(t.Context(), pawl.Request{
		Under: grant, Caller: alice,
	}); !errors.Is(err, pawl.ErrExpired) {
		t.Errorf("got %v, want ErrExpired", err)
	}
}

// The example can't run under go test, because it starts a test of its own.
func TestExamplePasses(t *testing.T) { testTransfers(t) }
