package idempotency_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/pawltest"
)

// This file has the recipe for queue consumers in docs/guides/queues.md.

type Receipt struct {
	Order string `json:"order"`
}

func (Receipt) Kind() string { return "receipt.send" }

type Sender = func(context.Context, pawl.Call[Receipt]) (pawl.Outcome, error)

// Message is what the consumer needs of a queue's message.
type Message struct {
	EventID string
	Receipt Receipt
	ended   string
}

func (m *Message) Ack()        { m.ended = "ack" }
func (m *Message) RetryLater() { m.ended = "retry" }
func (m *Message) DeadLetter() { m.ended = "dead letter" }

func consume(ctx context.Context, gate *pawl.Gate, m *Message, send Sender) {
	request := pawl.Request{Under: pawl.Key(m.EventID), Caller: pawl.Caller{Principal: "receipts"}, Intent: m.Receipt}
	op, err := pawl.ExecuteFunc(ctx, gate, request, send)
	switch step, err := pawl.StepOf(op, err); {
	case step == pawl.StepDone: // it was sent, now or earlier
		m.Ack()
	case step == pawl.StepCorrect, step == pawl.StepStop,
		errors.Is(err, pawl.ErrKeyReused), errors.Is(err, pawl.ErrInvalid):
		m.DeadLetter() // another delivery would end in the same way
	default: // it still runs, an operator must check it, or the store is down
		m.RetryLater()
	}
}

func TestQueueConsumer(t *testing.T) {
	gate := pawltest.NewGate(t, nil)
	var calls int
	var lastID string
	deliver := func(id, order string, outcome pawl.Outcome, err error, want string, wantCalls int) {
		t.Helper()
		m := &Message{EventID: id, Receipt: Receipt{Order: order}}
		consume(t.Context(), gate.Gate, m, func(_ context.Context, c pawl.Call[Receipt]) (pawl.Outcome, error) {
			calls++
			lastID = c.OperationID
			return outcome, err
		})
		if m.ended != want || calls != wantCalls {
			t.Errorf("%q ended with %q after %d calls, want %q after %d", id, m.ended, calls, want, wantCalls)
		}
		gate.Advance(time.Minute)
	}
	sent := pawl.Succeeded("mail-1")
	deliver("twice", "1", sent, nil, "ack", 1)
	deliver("twice", "1", sent, nil, "ack", 1)
	deliver("twice", "2", sent, nil, "dead letter", 1)
	deliver("", "2", sent, nil, "dead letter", 1)
	deliver("refused", "3", pawl.Failed("no such address"), nil, "dead letter", 2)
	deliver("provider is down", "4", pawl.NotSent("no connection"), nil, "retry", 3)
	deliver("provider is down", "4", sent, nil, "ack", 4)

	deliver("response is lost", "5", pawl.Outcome{}, io.ErrUnexpectedEOF, "retry", 5)
	deliver("response is lost", "5", sent, nil, "retry", 5)
	_, err := admin.Resolve(t.Context(), gate.Store(), lastID,
		admin.Resolution{Succeeded: true, By: "bob", Reason: "it was sent"})
	check(err)
	deliver("response is lost", "5", sent, nil, "ack", 5)
}
