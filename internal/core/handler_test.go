package core_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
)

// withPrecheck is a handler whose Precheck returns the error that the test sets.
type withPrecheck struct {
	bankHandler
	precheckErr *error
}

func (c withPrecheck) Precheck(context.Context, pawl.Call[credit]) error { return *c.precheckErr }

func TestPrecheckRejectsWithoutUsingTheGrant(t *testing.T) {
	scenario(t, func(w *fixture) {
		var precheckErr error
		p := w.start(pawl.Handle[credit](withPrecheck{bankHandler{bank: w.bank}, &precheckErr}))
		r := w.issue(p, "ticket-42")
		precheckErr = errors.New("the account is closed")
		_, err := p.Execute(w.Context(), r)
		w.wantErr("a refused request", err, pawl.ErrRefused)
		p.conn.setFaults(func(call string) fault { return fault{fail: call == "Find"} })
		r.Intent = credit250
		_, err = p.Execute(w.Context(), r)
		w.wantErr("if nothing can be read", err, pawl.ErrNotConfirmed)
		p.conn.setFaults(nil)
		precheckErr = nil
		first, err := p.Execute(w.Context(), r)
		w.must(err)
		precheckErr = errors.New("the account is closed")
		if again, err := p.Execute(w.Context(), r); !cmp.Equal(again, first) || err != nil {
			w.Errorf("a repeated request: %+v, %v; want the first operation", again, err)
		}
	})
}

func TestAHandlersTypeMustHoldTheWholeIntent(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		for _, details := range []string{
			`{"account":"A-1","amount":"1","currency":"JPY"}`,
			`{"Account":"A-1","amount":"1"}`,
			`{"account":1}`,
		} {
			intent, err := pawl.NewIntent("credit.create", []byte(details))
			w.must(err)
			_, err = p.Execute(w.Context(), pawl.Request{Under: pawl.Key("order-17"), Caller: ana, Intent: intent})
			w.wantErr(details, err, pawl.ErrInvalid)
		}
		// Another program admitted this one.
		yen, err := pawl.NewIntent("credit.create", []byte(`{"account":"A-1","amount":"1","currency":"JPY"}`))
		w.must(err)
		r := pawl.Request{Under: pawl.Key("order-18"), Caller: ana, Intent: yen}
		_, err = pawl.ExecuteFunc(w.Context(), p.Gate, r,
			func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) { return pawl.NotSent(""), nil })
		w.wantErr("ExecuteFunc", err, pawl.ErrPending)
		w.wantOutcome(p, r, pawl.StatusFailed, 0)
	})
}

func TestExecuteFuncCallsAgainIfNothingWasSent(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start(pawl.Handle[pawl.Intent](refunds{w.bank}))
		out := pawl.NotSent("connection refused")
		perform := func(_ context.Context, c pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
			id := c.OperationID
			if w.bank.callCount() == 0 && time.Since(w.row(id).CreatedAt) < time.Second {
				return out, nil
			}
			return pawl.Succeeded(w.bank.create(id, credit250)), nil
		}
		_, err := pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest("order-17"), perform)
		w.wantErr("the first request", err, pawl.ErrPending)
		time.Sleep(5 * time.Second)
		for range 2 {
			_, err = pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest("order-17"), perform)
			w.must(err)
		}
		w.wantOutcome(p, keyRequest("order-17"), pawl.StatusSucceeded, 1)

		calls := 0
		for range 2 {
			op, err := pawl.ExecuteFunc(w.Context(), p.Gate, keyRequest("order-18"),
				func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
					calls++
					return pawl.Outcome{}, errors.New("no answer")
				})
			w.wantErr("no answer", err, pawl.ErrPending)
			if op.Status != pawl.StatusUnknown || calls != 1 {
				w.Errorf("the operation is %s after %d calls, want unknown after 1", op.Status, calls)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

// ledger is a store whose transactions also hold entries of the caller's.
type ledger struct {
	driver.Store
	w       *fixture
	entries []string
}

func (l *ledger) InTx(ctx context.Context, do func(context.Context, *[]string, driver.Writer) error) error {
	backup, entries := l.w.operations(), l.entries
	err := do(ctx, &l.entries, l.Store)
	if err != nil {
		l.entries = entries
		l.w.restore(backup)
	}
	return err
}

func TestExecuteTxCommitsOnceOrRollsBack(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		txStore := &ledger{Store: w.store, w: w}
		g, err := pawl.New(w.Context(), txStore, &w.config)
		w.must(err)
		broken := errors.New("broken")
		write := func(_ context.Context, tx *[]string, _ pawl.Call[pawl.Intent]) (any, error) {
			*tx = append(*tx, "credit")
			return "entry 1", broken
		}
		r := keyRequest("order-17")
		if _, err := pawl.ExecuteTx(w.Context(), g, r, write); !errors.Is(err, broken) ||
			len(txStore.entries)+len(w.operations()) > 0 {
			w.Errorf("got %v, with the entries %v; want a rollback", err, txStore.entries)
		}
		broken = nil
		for range 2 {
			op, err := pawl.ExecuteTx(w.Context(), g, r, write)
			if err != nil || op.Result != "entry 1" || len(txStore.entries) != 1 {
				w.Errorf("got %+v, %v, with the entries %v; want one", op, err, txStore.entries)
			}
		}
		_, err = pawl.ExecuteTx(w.Context(), g, r,
			func(context.Context, int, pawl.Call[pawl.Intent]) (any, error) { return nil, nil })
		w.wantErr("another type of transaction", err, pawl.ErrInvalid)
	})
}
