package storetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// RunTx runs the conformance checks for a [driver.TxStore] whose transaction type is T, and fails if the store doesn't
// implement that interface. It also checks [driver.TxPerformer] if the store implements it.
//
// The suite can't write through a T, so add your own test that the application's writes commit and roll back together
// with the operation.
func RunTx[T any](t *testing.T, create New) {
	for name, check := range map[string]func(*fixture, txRunner){
		"C-A13 an error rolls back the admission": checkTxRollsBack,
		"a transaction is one commit":             checkTxCommits,
		"one of many transactions wins a grant":   checkConcurrentTxs,
		"a transaction sees the pause":            checkTxSeesThePause,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, create)
			s, ok := f.storeA.(driver.TxStore[T])
			if !ok {
				t.Fatalf("%T isn't a %T", f.storeA, (*driver.TxStore[T])(nil))
			}
			check(f, func(do func(driver.Writer) error) error {
				return s.InTx(f.Context(), func(_ context.Context, _ T, tx driver.Writer) error { return do(tx) })
			})
		})
	}
	t.Run("PerformTx writes what the rules decide", func(t *testing.T) {
		t.Parallel()
		f := newFixture(t, create)
		if s, ok := f.storeA.(driver.TxPerformer[T]); ok {
			checkPerformTx(f, s)
		}
	})
	t.Run("PerformTx sees the pause", func(t *testing.T) {
		t.Parallel()
		f := newFixture(t, create)
		if s, ok := f.storeA.(driver.TxPerformer[T]); ok {
			checkPerformTxSeesThePause(f, s)
		}
	})
}

// checkPerformTx checks that PerformTx rolls back if its callback fails, doesn't call it again after a commit, and
// stores the row that rules.Report computes.
func checkPerformTx[T any](f *fixture, s driver.TxPerformer[T]) { // [M1]
	out, errCallback := rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte("credit-9")}, errors.New("mine")
	for _, input := range []driver.NewOperation{f.storedGrantOp("ticket-1"), f.keyedOp("order-17")} {
		if _, ok, err := s.PerformTx(f.Context(), input, func(context.Context, T, driver.Operation) ([]byte, error) {
			return nil, errCallback
		}); ok || !errors.Is(err, errCallback) {
			f.Errorf("PerformTx returned %v and the error %v, want that of the function", ok, err)
		}
		var admitted driver.Operation
		write := func(_ context.Context, _ T, op driver.Operation) ([]byte, error) {
			f.wantEqual("the operation of an earlier call", admitted, driver.Operation{})
			admitted = op
			f.advanceClock(time.Second)
			return out.Result, nil
		}
		settled, ok, err := s.PerformTx(f.Context(), input, write)
		f.must(err)
		_, again, err := s.PerformTx(f.Context(), input, write)
		f.must(err)
		f.wantEqual("whether the first and the second call were admitted", []bool{ok, again}, []bool{true, false})
		want, err := rules.Report(admitted, rules.OwnerOf(admitted), out, 0, settled)
		f.must(err)
		f.wantEqual("the row", f.findOperation(input.ID), want.Next)
	}
}

// A txRunner runs a function in a transaction. It hides the store's transaction type from the checks.
type txRunner func(func(tx driver.Writer) error) error

// admitInTx creates an operation in a transaction, and returns an error if the store rejects it.
func (f *fixture) admitInTx(tx driver.Writer, n driver.NewOperation) error {
	f.Helper()
	_, ok, err := tx.Admit(f.Context(), n)
	if err == nil && !ok {
		err = fmt.Errorf("%v wasn't admitted", n.Use)
	}
	return err
}

func checkTxRollsBack(f *fixture, inTx txRunner) {
	errCallback := errors.New("mine")
	for _, input := range []driver.NewOperation{f.storedGrantOp("ticket-1"), f.keyedOp("order-17")} {
		err := inTx(func(tx driver.Writer) error { return errors.Join(f.admitInTx(tx, input), errCallback) })
		if !errors.Is(err, errCallback) {
			f.Errorf("InTx returned the error %v, want that of the function", err)
		}
		func() {
			defer func() { _ = recover() }()
			_ = inTx(func(tx driver.Writer) error { f.must(f.admitInTx(tx, input)); panic("mine") })
		}()
		if f.find(input.ID).Operation != nil {
			f.Error("the operation was written")
		}
		f.admit(input) // the grant wasn't used
	}
}

func checkTxCommits(f *fixture, inTx txRunner) {
	input := f.storedGrantOp("ticket-1")
	var inside driver.Known
	f.must(inTx(func(tx driver.Writer) error {
		err := f.admitInTx(tx, input)
		if err != nil {
			return err
		}
		if _, again, err := tx.Admit(f.Context(), input); again || err != nil {
			f.Errorf("the second admission returned %v and the error %v, want neither", again, err)
		}
		err = tx.Change(f.Context(), input.ID, func(op driver.Operation, now time.Time) (driver.Change, error) {
			op.Status, op.SettledAt, op.RecoverAt = driver.Succeeded, now, time.Time{}
			return driver.Change{Write: true, Next: op}, nil
		})
		if err != nil {
			return err
		}
		inside, err = tx.Find(f.Context(), input.ID)
		return err
	}))
	f.wantEqual("the row after the commit", f.find(input.ID).Operation, inside.Operation)
	f.wantEqual("its status", f.findOperation(input.ID).Status, driver.Succeeded)
}

func checkConcurrentTxs(f *fixture, inTx txRunner) { // [A2]
	for round := range 20 {
		input := f.storedGrantOp(fmt.Sprint("ticket-", round))
		won := make(chan struct{}, 8)
		race(cap(won), func(i int) {
			err := inTx(func(tx driver.Writer) error {
				_, ok, err := tx.Admit(f.Context(), input)
				if ok {
					won <- struct{}{}
				}
				return err
			})
			if err != nil {
				f.Error(err)
			}
		})
		f.wantEqual("the number of transactions that were admitted", len(won), 1)
	}
}
