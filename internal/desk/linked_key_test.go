package desk_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

type refund struct{ Order int }

func (refund) Kind() string { return "refund" }

// linkedKey is a store in which alice uses one name as both a key and a request's ID. It reads the key separately from
// the request, and that read can fail.
type linkedKey struct {
	*memstore.Store
	t          *testing.T
	gate       *pawl.Gate
	request    approvals.Request
	unreadable atomic.Bool
}

func newLinkedKey(t *testing.T) *linkedKey {
	l := &linkedKey{Store: must.Value(memstore.New(nil)), t: t}
	l.request = approvals.Request{ID: "order-1", For: pawl.Caller{Principal: "alice"}, Intent: refund{Order: 1}}
	l.gate = must.Value(pawl.New(t.Context(), l, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(func() { must.Succeed(t, l.gate.Close()) })
	return l
}

func (l *linkedKey) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	key := rules.OperationID(l.Identity().Secret, driver.Use{Name: l.request.ID}, driver.Caller(l.request.For))
	if id == key && l.unreadable.Load() {
		return driver.Known{}, driver.Errorf(driver.ErrUnavailable, "the key can't be read")
	}
	return l.Store.Find(ctx, id)
}

func (l *linkedKey) Consider(
	ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error),
) (driver.Known, error) {
	return l.Store.Consider(ctx, id, func(known driver.Known) (driver.Step, error) {
		known.Key = nil
		return decide(known)
	})
}

func (l *linkedKey) enableRule(free bool) *approvals.Desk {
	return must.Value(approvals.New(l.t.Context(), l.gate, approvals.Rule{Kind: "refund", Free: free}))
}

// timeOutUnderKey runs the action under the key in a process without the rule, and leaves its outcome unknown.
func (l *linkedKey) timeOutUnderKey() {
	must.Succeed(l.t, approvals.Release(l.t.Context(), l.Store, "refund"))
	keyed := pawl.Request{Under: pawl.Key(l.request.ID), Caller: l.request.For, Intent: l.request.Intent}
	timeOut := func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) {
		return pawl.Outcome{}, errors.New("timeout")
	}
	other := must.Value(pawl.New(l.t.Context(), l, &pawl.Config{Passive: true}))
	defer other.Close()
	if op, err := pawl.ExecuteFunc(l.t.Context(), other, keyed, timeOut); op.Status != pawl.StatusUnknown {
		l.t.Fatalf("the key's operation is %v: %v", op.Status, err)
	}
}

func TestKeyWithUnknownOutcomeBlocksItsRequest(t *testing.T) { // [Q16]
	testBlockedRequest(t, false, rules.ReasonUsedAsKey)
}

func TestUnreadableKeyBlocksItsRequest(t *testing.T) { // [Q16]
	testBlockedRequest(t, true, string(driver.ErrUnavailable))
}

func testBlockedRequest(t *testing.T, unreadable bool, want string) {
	check := func(t *testing.T, err error) {
		if got := driver.ReasonOf(err); got != want {
			t.Errorf("the error is %v; want the reason %q", err, want)
		}
	}
	t.Run("auto-approval", func(t *testing.T) {
		l := newLinkedKey(t)
		l.enableRule(true)
		l.timeOutUnderKey()
		l.unreadable.Store(unreadable)
		_, err := l.enableRule(true).Ask(t.Context(), l.request)
		check(t, err)
	})
	t.Run("approval", func(t *testing.T) {
		l, bob := newLinkedKey(t), pawl.Caller{Principal: "bob"}
		desk := l.enableRule(false)
		if _, err := desk.Ask(t.Context(), l.request); !errors.Is(err, pawl.ErrPending) {
			t.Fatal(err)
		}
		l.timeOutUnderKey()
		seen := must.Value(desk.Get(t.Context(), bob, l.request.ID)).Seen
		l.unreadable.Store(unreadable)
		_, err := desk.Approve(t.Context(), bob, seen, "")
		check(t, err)
	})
	t.Run("withdrawal during a wait", func(t *testing.T) { // its own error would say that nothing ran
		synctest.Test(t, func(t *testing.T) {
			l := newLinkedKey(t)
			desk, waiting := l.enableRule(false), l.request
			waiting.Wait = time.Minute
			var asking sync.WaitGroup
			asking.Go(func() {
				_, err := desk.Ask(t.Context(), waiting)
				check(t, err)
			})
			synctest.Wait()
			l.timeOutUnderKey()
			l.unreadable.Store(unreadable)
			must.Value(desk.Withdraw(t.Context(), l.request.For, l.request.ID, ""))
			asking.Wait()
		})
	})
}
