package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/examples/handler/internal/queue"
	"github.com/pawl-go/pawl/pawltest"
)

// work is a job that runs a refund, and then updates the application's own records.
func work(ctx context.Context, gate *pawl.Gate, request pawl.Request, markRefunded func(id string) error) error {
	op, err := gate.Execute(ctx, request)
	if err == nil {
		return markRefunded(op.Result) // this can run more than once
	}
	switch driver.ClassOf(err) {
	case pawl.ErrPending, pawl.ErrNotConfirmed, pawl.ErrUnavailable:
		return queue.JobSnooze(time.Minute)
	case pawl.ErrFailed, pawl.ErrRefused, pawl.ErrExpired, pawl.ErrKeyReused, pawl.ErrInvalid:
		return queue.JobCancel(err)
	}
	return err // the queue retries the job
}

func TestJobFollowsTheRefundsStatus(t *testing.T) {
	results := map[string]error{
		"succeeded": nil, "failed": queue.ErrCanceled, "canceled": queue.ErrCanceled,
		"pending": queue.ErrSnoozed, "requires_action": queue.ErrSnoozed, "a new status": queue.ErrSnoozed,
	}
	for last := range results {
		for _, first := range []string{last, "pending"} {
			p, url := newProvider(t, first, last)
			gate := pawltest.NewGate(t, nil, pawl.Handle(Payments{client: newClient(url)}))
			request := pawl.Request{
				Under: pawl.Key("refund-17"), Caller: pawl.Caller{Principal: "shop"},
				Intent: Refund{Order: "17", Amount: "25.00"},
			}
			for _, status := range []string{first, last} {
				refunded := false
				err := work(t.Context(), gate.Gate, request, func(string) error {
					refunded = true
					return nil
				})
				if !errors.Is(err, results[status]) || refunded != (status == "succeeded") {
					t.Errorf("%s, then %s: at %s, got %v, and refunded is %t", first, last, status, err, refunded)
				}
				gate.Advance(5 * 24 * time.Hour)
			}
			if n, _ := p.count(); n != 1 {
				t.Errorf("%s, then %s: %d refunds", first, last, n)
			}
		}
	}
}
