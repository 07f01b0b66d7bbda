package stores_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

type orderPayment struct {
	Order string `json:"order"`
}

func (orderPayment) Kind() string { return "payout" }

// An orderGate is a gate whose provider declines the orders that start with "declined".
type orderGate struct {
	*pawl.Gate
	calls atomic.Int32
}

func newOrderGate(t *testing.T, store driver.Store) *orderGate {
	p := &orderGate{}
	p.Gate = must.Value(pawl.New(t.Context(), store, &pawl.Config{Logger: discardLogger()}, pawl.Handle(p)))
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func (p *orderGate) Perform(_ context.Context, c pawl.Call[orderPayment]) (pawl.Outcome, error) {
	p.calls.Add(1)
	if strings.HasPrefix(c.Intent.Order, "declined") {
		return pawl.Failed("card_declined"), nil
	}
	return pawl.Succeeded("paid"), nil
}

func keyOf(principal, order string) pawl.Request {
	caller := pawl.Caller{Principal: principal}
	return pawl.Request{Under: pawl.Key(order), Caller: caller, Intent: orderPayment{Order: order}}
}

func (p *orderGate) wantUsedByOther(t *testing.T, principal, order string) {
	t.Helper()
	op, err := p.Execute(t.Context(), keyOf(principal, order))
	wantUsedByOther(t, err)
	if op.ID != "" {
		t.Errorf("%s got the operation %+v", principal, op)
	}
}

func wantUsedByOther(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, pawl.ErrKeyReused) || driver.ReasonOf(err) != "used_by_other" {
		t.Errorf("got the error %v, want used_by_other", err)
	}
}

func declare(ctx context.Context, url string, kinds ...string) error {
	return declareInMode(ctx, url, storekit.Mode{}, kinds...)
}

func declareInMode(ctx context.Context, url string, mode storekit.Mode, kinds ...string) error {
	if path, isSQLite := strings.CutPrefix(url, "sqlite:"); isSQLite {
		return sqlitestore.Migrate(ctx, path, storekit.WithMode(&sqlitestore.Options{KeysPerCaller: kinds}, mode))
	}
	if strings.HasPrefix(url, "mongodb") {
		options := &mongostore.Options{KeysPerCaller: kinds, Logger: discardLogger()}
		return mongostore.Migrate(ctx, url, storekit.WithMode(options, mode))
	}
	return pgstore.Migrate(ctx, url, storekit.WithMode(&pgstore.Options{KeysPerCaller: kinds}, mode))
}

func everyEngine() []enginetest.Engine { return append(enginetest.Durable(), enginetest.Memory) }

func TestAnotherCallerStartsNothingUnderAUsedName(t *testing.T) { // [A19, Q16]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		store := enginetest.Open(t, url)
		p := newOrderGate(t, store)
		first := must.Value(p.Execute(t.Context(), keyOf("shop", "17")))
		p.wantUsedByOther(t, "renamed", "17")

		withoutHandler := must.Value(pawl.New(t.Context(), store, &pawl.Config{Logger: discardLogger()}))
		defer withoutHandler.Close()
		_, err := withoutHandler.Execute(t.Context(), keyOf("renamed", "17"))
		wantUsedByOther(t, err)

		must.Succeed(t, admin.Erase(t.Context(), store, first.ID))
		p.wantUsedByOther(t, "renamed", "17")

		desk := must.Value(approvals.New(t.Context(), p.Gate, approvals.Rule{Kind: "payout"}))
		_, err = desk.Ask(t.Context(), approvals.Request{
			ID: "17", For: pawl.Caller{Principal: "alice"}, Intent: orderPayment{Order: "17"},
		})
		wantUsedByOther(t, err)
		if again, err := p.Execute(t.Context(), keyOf("shop", "17")); again.ID != first.ID || p.calls.Load() != 1 {
			t.Errorf("after %d calls, the first caller gets %+v, %v", p.calls.Load(), again, err)
		}
	})
}

func TestWaitingRequestSeesAnotherCallersKey(t *testing.T) { // [Q16, X4]
	enginetest.RunParallel(t, everyEngine(), func(t *testing.T, url string) {
		store := enginetest.Open(t, url)
		p := newOrderGate(t, store)
		alice, bob := pawl.Caller{Principal: "alice"}, pawl.Caller{Principal: "bob"}
		desk := must.Value(approvals.New(t.Context(), p.Gate, approvals.Rule{Kind: "payout"}))
		_, err := desk.Ask(t.Context(), approvals.Request{ID: "17", For: alice, Intent: orderPayment{Order: "17"}})
		if !errors.Is(err, pawl.ErrPending) {
			t.Fatal(err)
		}
		must.Succeed(t, approvals.Release(t.Context(), store, "payout"))
		core.Unwrap(p.Gate).SetHasRule("payout", false) // as in another instance
		must.Value(p.Execute(t.Context(), keyOf("shop", "17")))

		review := must.Value(desk.Get(t.Context(), bob, "17"))
		if _, err := desk.Approve(t.Context(), bob, review.Seen, ""); !errors.Is(err, pawl.ErrRefused) {
			t.Errorf("the approval returns %v", err)
		}
		if withdrawn := must.Value(desk.Withdraw(t.Context(), alice, "17", "")); withdrawn.NewIDSafe {
			t.Error("the withdrawal says that a new ID is safe")
		}
		listed, _, err := admin.List(t.Context(), store, admin.Filter{})
		must.Succeed(t, err)
		for _, op := range listed {
			if op.NewIDSafe {
				t.Errorf("the list says that a new ID is safe after %+v", op)
			}
		}
	})
}

func TestCallersRaceForANameInTransactions(t *testing.T) { // [A19]
	enginetest.RunParallel(t, enginetest.Durable(), func(t *testing.T, url string) {
		if strings.HasPrefix(url, "postgres") { // a snapshot hides the first holder
			url += "&default_transaction_isolation=repeatable%20read"
		}
		p := newOrderGate(t, enginetest.Open(t, url))
		execute := executeInTx[*sql.Tx]
		if strings.HasPrefix(url, "mongodb") {
			execute = executeInTx[*mongo.Database]
		}
		for order := range 5 {
			var paid atomic.Int32
			var callers sync.WaitGroup
			for caller := range 4 {
				callers.Go(func() {
					r := keyOf(fmt.Sprint("user-", caller), fmt.Sprint(order))
					err := execute(t.Context(), p.Gate, r)
					for rules.IsTemporary(err) {
						err = execute(t.Context(), p.Gate, r)
					}
					if err == nil {
						paid.Add(1)
						return
					}
					wantUsedByOther(t, err)
				})
			}
			callers.Wait()
			if paid.Load() != 1 {
				t.Errorf("%d callers have paid order %d", paid.Load(), order)
			}
		}
	})
}

func executeInTx[T any](ctx context.Context, gate *pawl.Gate, r pawl.Request) error {
	_, err := pawl.ExecuteTx(ctx, gate, r, func(context.Context, T, pawl.Call[orderPayment]) (any, error) {
		return "paid", nil
	})
	return err
}

func TestRunningInstanceFollowsADeclarationAndItsUndo(t *testing.T) { // [A19, A20, X4]
	enginetest.RunParallel(t, enginetest.Durable(), func(t *testing.T, url string) {
		store := enginetest.Open(t, url)
		p := newOrderGate(t, store)
		must.Value(p.Execute(t.Context(), keyOf("email", "before")))
		must.Succeed(t, declare(t.Context(), url, "payout", "none"))
		must.Value(p.Execute(t.Context(), keyOf("sms", "before")))
		for _, group := range []string{"email", "sms"} {
			must.Value(p.Execute(t.Context(), keyOf(group, "during")))
			if op, _ := p.Execute(t.Context(), keyOf(group, "declined")); !op.NewIDSafe {
				t.Errorf("with keys per caller, %s gets %+v", group, op)
			}
		}
		erased := must.Value(p.Execute(t.Context(), keyOf("email", "erased")))
		must.Succeed(t, admin.Erase(t.Context(), store, erased.ID))
		must.Succeed(t, declare(t.Context(), url)) // removes nothing
		if kinds := must.Value(store.Check(t.Context())).KeysPerCaller; !slices.Equal(kinds, []string{"payout"}) {
			t.Errorf("the declared kinds are %q", kinds)
		}

		undo := storekit.Mode{ByOperator: true, UndoKeysPerCaller: []string{"payout"}}
		must.Succeed(t, declareInMode(t.Context(), url, undo))
		calls := p.calls.Load()
		for _, order := range []string{"before", "during", "erased"} {
			p.wantUsedByOther(t, "push", order)
		}
		for _, group := range []string{"email", "sms"} {
			must.Value(p.Execute(t.Context(), keyOf(group, "during")))
			if op, err := p.Execute(t.Context(), keyOf(group, "declined")); op.NewIDSafe || op.ID == "" {
				t.Errorf("beside another holder, %s gets %+v, %v", group, op, err)
			}
		}
		if p.calls.Load() != calls {
			t.Error("a key has run after the undo")
		}

		if err := declare(t.Context(), url, "payout"); !errors.Is(err, pawl.ErrMisconfigured) {
			t.Errorf("after the undo, the option returns %v", err)
		}
		must.Succeed(t, declareInMode(t.Context(), url, storekit.Mode{ByOperator: true}, "payout"))
		must.Succeed(t, declare(t.Context(), url, "payout"))
		var changes []string
		for _, e := range must.Value(store.AdminLog(t.Context(), driver.AdminFilter{})).Items {
			if _, _, isRetention := rules.FormerRetention(e); e.Type == rules.AdminTimings && !isRetention {
				changes = append(changes, e.Kind+": "+e.Change)
			}
		}
		declared, undone := "payout: KeysPerCaller from false to true", "payout: KeysPerCaller from true to false"
		if !slices.Equal(changes, []string{declared, undone, declared}) {
			t.Errorf("the audit log has %q", changes)
		}
	})
}
