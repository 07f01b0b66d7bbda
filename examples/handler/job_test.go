package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/examples/handler/internal/queue"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/pawltest"
)

// Order is the application's own record.
type Order struct {
	MarkRefunded     func(id string) error
	StillNeedsRefund func() bool
}

// work is a job that runs a refund, and then updates the application's own records.
func work(ctx context.Context, gate *pawl.Gate, request pawl.Request, order Order) error {
	const maxRevisions = 3
	for request.Revision = 1; ; {
		op, err := gate.Execute(ctx, request)
		if n := pawl.RevisionInTheWay(err); n != 0 && n != request.Revision { // an earlier run got further
			request.Revision = n
			continue
		}
		step, err := pawl.StepOf(op, err)
		isSoftDecline := op.DeclineCode == "insufficient_funds"
		canRepeat := step == pawl.StepCorrect && (op.NeverStarted || op.NoEffect || isSoftDecline) &&
			request.Revision < op.NextRevision && op.NextRevision <= maxRevisions
		switch {
		case err != nil:
			return err // the queue retries the job, and then discards it
		case step == pawl.StepDone:
			return order.MarkRefunded(op.Result) // this can run more than once
		case step == pawl.StepRetry:
			return queue.JobSnooze(time.Minute)
		case step == pawl.StepInvestigate: // Pawl's alerts tell an operator
			return queue.JobSnooze(time.Hour)
		case !canRepeat || !order.StillNeedsRefund():
			return queue.JobCancel(fmt.Errorf("the refund has ended with the step %s", step))
		case isSoftDecline && time.Since(op.CreatedAt) < 24*time.Hour:
			return queue.JobSnooze(24 * time.Hour)
		}
		request.Revision = op.NextRevision
	}
}

// scripted is a handler that returns each of its outcomes once, and then repeats the last one.
type scripted struct {
	outcomes []pawl.Outcome
	calls    map[string]bool // the operations that it was called for
}

func (s *scripted) Perform(_ context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	s.calls[c.OperationID] = true
	return s.outcomes[min(len(s.calls), len(s.outcomes))-1], nil
}

func TestJobMovesOnToTheNextRevision(t *testing.T) {
	down, soft, paid := pawl.NotSent("down"), pawl.Failed("insufficient_funds"), pawl.Succeeded("re_1")
	for name, c := range map[string]struct {
		outcomes      []pawl.Outcome
		isUnwanted    bool
		want          error
		wantRevisions int
	}{
		"never started":   {outcomes: []pawl.Outcome{down, down, paid}, wantRevisions: 3},
		"soft decline":    {outcomes: []pawl.Outcome{soft, paid}, wantRevisions: 2},
		"hard decline":    {outcomes: []pawl.Outcome{pawl.Failed("closed")}, want: queue.ErrCanceled, wantRevisions: 1},
		"always declined": {outcomes: []pawl.Outcome{soft}, want: queue.ErrCanceled, wantRevisions: 3},
		"unwanted":        {outcomes: []pawl.Outcome{down}, isUnwanted: true, want: queue.ErrCanceled, wantRevisions: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &scripted{outcomes: c.outcomes, calls: map[string]bool{}}
			config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
			gate := must.Value(pawl.New(t.Context(), must.Value(memstore.New(nil)), config, pawl.Handle(h)))
			defer gate.Close()
			request := pawl.Request{
				Under: pawl.Key("refund-17"), Caller: pawl.Caller{Principal: "shop"}, Intent: Refund{Order: "17"},
			}
			order := Order{
				MarkRefunded:     func(string) error { return nil },
				StillNeedsRefund: func() bool { return !c.isUnwanted },
			}
			err := work(t.Context(), gate, request, order)
			for day := 0; errors.Is(err, queue.ErrSnoozed) && day < 10; day++ {
				<-time.After(25 * time.Hour) // on the simulated clock
				must.Succeed(t, gate.Recover(t.Context()))
				err = work(t.Context(), gate, request, order)
			}
			if !errors.Is(err, c.want) || len(h.calls) != c.wantRevisions {
				t.Errorf("%s: got %v after %d revisions", name, err, len(h.calls))
			}
		})
	}
}

func TestJobFollowsTheRefundsStatus(t *testing.T) {
	results := map[string]error{
		"succeeded": nil, "failed": queue.ErrCanceled, "canceled": queue.ErrCanceled,
		"pending": queue.ErrSnoozed, "requires_action": queue.ErrSnoozed, "a new status": queue.ErrSnoozed,
	}
	for last := range results {
		for _, first := range []string{last, "pending"} {
			p, url := newProvider(t, first, last)
			gate := pawltest.NewGate(t, nil, pawl.Handle(newPayments(url)))
			request := pawl.Request{
				Under: pawl.Key("refund-17"), Caller: pawl.Caller{Principal: "shop"},
				Intent: Refund{Order: "17", Amount: "25.00"},
			}
			for _, status := range []string{first, last} {
				refunded := false
				err := work(t.Context(), gate.Gate, request, Order{MarkRefunded: func(string) error {
					refunded = true
					return nil
				}})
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

func TestJobWaitsForAnInvestigationAndThenMovesOn(t *testing.T) {
	h := &scripted{outcomes: []pawl.Outcome{{}, pawl.Succeeded("re_1")}, calls: map[string]bool{}}
	gate := pawltest.NewGate(t, nil, pawl.Handle(h))
	request := pawl.Request{
		Under: pawl.Key("refund-17"), Caller: pawl.Caller{Principal: "shop"}, Intent: Refund{Order: "17"},
	}
	order := Order{MarkRefunded: func(string) error { return nil }, StillNeedsRefund: func() bool { return true }}
	for range 3 {
		if err := work(t.Context(), gate.Gate, request, order); !errors.Is(err, queue.ErrSnoozed) {
			t.Fatalf("during the investigation, got %v", err)
		}
		gate.Advance(time.Hour)
	}
	lost, _ := gate.Status(t.Context(), request)
	confirmation := admin.Resolution{NoEffect: true, By: "olga", Reason: "the provider's ticket 7"}
	must.Value(admin.Resolve(t.Context(), gate.Store(), lost.ID, confirmation))
	if err := work(t.Context(), gate.Gate, request, order); err != nil || len(h.calls) != 2 {
		t.Errorf("got %v after %d revisions", err, len(h.calls))
	}
}
