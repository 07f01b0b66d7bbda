package pawltest_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/pawltest"
)

type losesResponses struct{ *Fake }

func (c losesResponses) CreateRefund(ctx context.Context, key string, r Refund) (Receipt, error) {
	_, _ = c.Fake.CreateRefund(ctx, key, r)
	return Receipt{}, io.EOF
}

func TestAdvanceRecoversAndPurges(t *testing.T) {
	gate := pawltest.NewGate(t, &pawl.Config{}, pawl.Handle(Payments{losesResponses{&Fake{}}}))
	r := pawl.Request{
		Under: pawl.Key("order-17"), Caller: pawl.Caller{Principal: "alice"}, Intent: Refund{"17", "25.00"},
	}
	_, _ = gate.Execute(t.Context(), r)
	for _, step := range []struct {
		by   time.Duration
		want error
	}{{0, pawl.ErrPending}, {time.Second, nil}, {89 * 24 * time.Hour, nil}, {48 * time.Hour, pawl.ErrNotFound}} {
		gate.Advance(step.by)
		if _, err := gate.Status(t.Context(), r); !errors.Is(err, step.want) {
			t.Errorf("after %v more: got %v, want %v", step.by, err, step.want)
		}
	}
	r.Under = pawl.Key("order-18 ")
	if _, err := gate.Execute(t.Context(), r); !errors.Is(err, pawl.ErrInvalid) {
		t.Errorf("with an unclean key: %v", err)
	}
}
