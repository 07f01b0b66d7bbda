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

// RunTx runs the checks of a driver.TxStore[T]. The store's own test must check that the caller's writes are
// committed and rolled back together with the operation.
func RunTx[T any](t *testing.T, create New) {
	for name, check := range map[string]func(*world, inTx){
		"C-A13 an error rolls back the admission": txRollsBack,
		"a transaction is one commit":             txCommits,
		"one of many transactions wins a grant":   txRace,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, create)
			s, ok := w.a.(driver.TxStore[T])
			if !ok {
				t.Fatalf("%T isn't a %T", w.a, (*driver.TxStore[T])(nil))
			}
			check(w, func(do func(driver.Writer) error) error {
				return s.InTx(w.Context(), func(_ context.Context, _ T, tx driver.Writer) error { return do(tx) })
			})
		})
	}
	t.Run("PerformTx writes what the rules decide", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t, create)
		if s, ok := w.a.(driver.TxPerformer[T]); ok {
			txPerforms(w, s)
		}
	})
}

func txPerforms[T any](w *world, s driver.TxPerformer[T]) { // [M1]
	out, mine := rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte("credit-9")}, errors.New("mine")
	for _, n := range []driver.NewOperation{w.issued("ticket-1"), w.keyed("order-17")} {
		if _, ok, err := s.PerformTx(w.Context(), n, func(context.Context, T, driver.Operation) ([]byte, error) { return nil, mine }); ok || !errors.Is(err, mine) {
			w.Errorf("PerformTx returned %v and the error %v, want that of the function", ok, err)
		}
		var admitted driver.Operation
		write := func(_ context.Context, _ T, o driver.Operation) ([]byte, error) {
			w.equal("the operation of an earlier call", admitted, driver.Operation{})
			admitted = o
			w.pass(time.Second)
			return out.Result, nil
		}
		settled, ok, err := s.PerformTx(w.Context(), n, write)
		w.must(err)
		_, again, err := s.PerformTx(w.Context(), n, write)
		w.must(err)
		w.equal("whether the first and the second call were admitted", []bool{ok, again}, []bool{true, false})
		want, err := rules.Report(admitted, rules.OwnerOf(admitted), out, 0, settled)
		w.must(err)
		w.equal("the row", w.operation(n.ID), want.Next)
	}
}

// inTx runs a function in a transaction.
type inTx func(func(tx driver.Writer) error) error

// admitIn admits an operation in a transaction. It must succeed.
func (w *world) admitIn(tx driver.Writer, n driver.NewOperation) error {
	w.Helper()
	_, ok, err := tx.Admit(w.Context(), n)
	if err == nil && !ok {
		err = fmt.Errorf("%v wasn't admitted", n.Use)
	}
	return err
}

func txRollsBack(w *world, in inTx) {
	mine := errors.New("mine")
	for _, n := range []driver.NewOperation{w.issued("ticket-1"), w.keyed("order-17")} {
		err := in(func(tx driver.Writer) error { return errors.Join(w.admitIn(tx, n), mine) })
		if !errors.Is(err, mine) {
			w.Errorf("InTx returned the error %v, want that of the function", err)
		}
		func() {
			defer func() { _ = recover() }()
			_ = in(func(tx driver.Writer) error { w.must(w.admitIn(tx, n)); panic("mine") })
		}()
		if w.find(n.ID).Operation != nil {
			w.Error("the operation was written")
		}
		w.admit(n) // the grant wasn't used
	}
}

func txCommits(w *world, in inTx) {
	n := w.issued("ticket-1")
	var inside driver.Known
	w.must(in(func(tx driver.Writer) error {
		err := w.admitIn(tx, n)
		if err != nil {
			return err
		}
		if _, again, err := tx.Admit(w.Context(), n); again || err != nil {
			w.Errorf("the second admission returned %v and the error %v, want neither", again, err)
		}
		err = tx.Change(w.Context(), n.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
			o.Status, o.SettledAt, o.RecoverAt = driver.Succeeded, now, time.Time{}
			return driver.Change{Write: true, Next: o}, nil
		})
		if err != nil {
			return err
		}
		inside, err = tx.Find(w.Context(), n.ID)
		return err
	}))
	w.equal("the row after the commit", w.find(n.ID).Operation, inside.Operation)
	w.equal("its status", w.operation(n.ID).Status, driver.Succeeded)
}

func txRace(w *world, in inTx) { // [A2]
	for g := range 20 {
		n := w.issued(fmt.Sprint("ticket-", g))
		won := make(chan struct{}, 8)
		race(cap(won), func(i int) {
			err := in(func(tx driver.Writer) error {
				_, ok, err := tx.Admit(w.Context(), n)
				if ok {
					won <- struct{}{}
				}
				return err
			})
			if err != nil {
				w.Error(err)
			}
		})
		w.equal("the number of transactions that were admitted", len(won), 1)
	}
}
