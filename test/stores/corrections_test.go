package stores_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// A correction is one user's version of an order's refund.
type correction struct {
	Order int `json:"order"`
	User  int `json:"user"`
}

func (correction) Kind() string { return "refund.create" }

// The ways in which an order's first accepted call ends. Each pays.
const (
	endsNormally = iota
	losesResponse
	crashes
	isOverridden
	numEndings
)

const (
	correctedOrders = 12 * numEndings
	maxDeclines     = 2
)

// A correctingShop has several instances, whose users correct each refund as the quickstarts show.
type correctingShop struct {
	t           *testing.T
	store       driver.Store
	gates       []*pawl.Gate
	calls, paid [correctedOrders]atomic.Int32
}

func declinesOf(order int) int { return order / numEndings % (maxDeclines + 1) }

func (s *correctingShop) Perform(ctx context.Context, c pawl.Call[correction]) (pawl.Outcome, error) {
	order := c.Intent.Order
	call := int(s.calls[order].Add(1))
	if call <= declinesOf(order) {
		return pawl.Failed("declined"), nil
	}
	if order%numEndings == isOverridden && call == declinesOf(order)+1 {
		s.override(context.WithoutCancel(ctx), c.OperationID)
		s.submit(s.gates[0], correction{Order: order, User: -1})
	}
	s.paid[order].Add(1)
	switch order % numEndings {
	case losesResponse:
		return pawl.Outcome{}, errors.New("connection reset")
	case crashes:
		runtime.Goexit()
	}
	return pawl.Succeeded("re_1"), nil
}

// override ends a call's lease, and records a failure although the call is in flight.
func (s *correctingShop) override(ctx context.Context, id string) {
	err := s.store.Change(ctx, uuid.MustParse(id), func(op driver.Operation, now time.Time) (driver.Change, error) {
		op.LeaseUntil, op.RecoverAt = now, now
		return driver.Change{Write: true, Next: op}, nil
	})
	if err == nil {
		_, err = admin.Resolve(ctx, s.store, id, admin.Resolution{By: "nina", Reason: "not found", MayStillRun: true})
	}
	if err != nil {
		s.t.Errorf("the override failed: %v", err)
	}
}

func attemptOf(order, n int, intent pawl.Intent) pawl.Request {
	key := pawl.Key(fmt.Sprintf("refund-%d/%d", order, n))
	return pawl.Request{Under: key, Caller: pawl.Caller{Principal: "shop"}, Intent: intent}
}

// submit runs the first attempt after which a new ID isn't safe.
func (s *correctingShop) submit(gate *pawl.Gate, refund correction) {
	for n := 1; ; n++ {
		if op, _ := gate.Status(s.t.Context(), attemptOf(refund.Order, n, nil)); !op.NewIDSafe {
			_, _ = gate.Execute(s.t.Context(), attemptOf(refund.Order, n, refund)) // the provider's records are checked
			return
		}
	}
}

func TestRacingCorrectionsPayEachOrderOnce(t *testing.T) { // [X4]
	enginetest.RunParallel(t, enginetest.Durable(), func(t *testing.T, url string) {
		s := &correctingShop{t: t, store: enginetest.Open(t, url)}
		for range 2 {
			config := &pawl.Config{Passive: true, Logger: discardLogger()}
			gate := must.Value(pawl.New(t.Context(), s.store, config, pawl.Handle(s)))
			defer gate.Close()
			s.gates = append(s.gates, gate)
		}
		for order := range correctedOrders {
			var users sync.WaitGroup
			for user := range 4 {
				users.Go(func() {
					for range maxDeclines + 2 {
						s.submit(s.gates[user%2], correction{Order: order, User: user})
					}
				})
			}
			users.Wait()
			// The racing users can all have finished during the first call.
			for range maxDeclines + 2 {
				s.submit(s.gates[0], correction{Order: order})
			}
			calls, paid := int(s.calls[order].Load()), s.paid[order].Load()
			if paid != 1 || calls != declinesOf(order)+1 {
				t.Errorf("order %d has %d calls and %d payments after %d declines",
					order, calls, paid, declinesOf(order))
			}
		}
	})
}
