package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
	"time"

	_ "modernc.org/sqlite" // the driver for the application's own database

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/examples/handler/internal/payments"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/pawltest"
)

// This file has the code of docs/guides/existing-application.md.

// OldShop is an application without Pawl.
type OldShop struct {
	db       *sql.DB
	provider payments.Client
}

func (s OldShop) RefundOrder(ctx context.Context, order, amount string) error {
	refund, err := s.provider.CreateRefund(ctx, rand.Text(), order, amount)
	if err != nil {
		return err
	}
	_, err = s.db.ExecContext(ctx, "INSERT INTO refunds VALUES (?, ?, ?, 'succeeded')", refund.ID, order, amount)
	return err
}

// Shop is the same application with Pawl.
type Shop struct {
	db   *sql.DB
	gate *pawl.Gate
}

func (s Shop) RefundOrder(ctx context.Context, id, order, amount string) error {
	// Commit the row first. A retry gets the existing one.
	var saved Refund // the details: Order and Amount
	var status string
	err := s.db.QueryRowContext(ctx, `INSERT INTO refunds VALUES (?, ?, ?, 'open')
		ON CONFLICT (id) DO UPDATE SET id = excluded.id RETURNING order_id, amount, status`,
		id, order, amount).Scan(&saved.Order, &saved.Amount, &status)
	switch {
	case err != nil:
		return err
	case saved != (Refund{Order: order, Amount: amount}):
		return errors.New("this form was already submitted with other values")
	case status == "succeeded":
		return nil
	case status == "failed":
		return pawl.ErrFailed
	}

	shop := pawl.Caller{Principal: "shop"} // the same for all users
	op, err := s.gate.Execute(ctx, pawl.Request{Under: pawl.Key(id), Caller: shop, Intent: saved})
	if err != nil && !errors.Is(err, pawl.ErrFailed) {
		return err // the refund can still happen, so the row stays open
	}
	_, saveErr := s.db.ExecContext(ctx, "UPDATE refunds SET status = ? WHERE id = ? AND status = 'open'", op.Status, id)
	return errors.Join(err, saveErr)
}

// FinishOpenRefunds retries each open row.
func (s Shop) FinishOpenRefunds(ctx context.Context) error {
	rows, err := s.db.QueryContext(ctx, "SELECT id, order_id, amount FROM refunds WHERE status = 'open'")
	if err != nil {
		return err
	}
	defer rows.Close()
	open := map[string]Refund{} // read them all first, which frees the connection
	for rows.Next() {
		var id string
		var refund Refund
		if err := rows.Scan(&id, &refund.Order, &refund.Amount); err != nil {
			return err
		}
		open[id] = refund
	}
	errs := []error{rows.Err()}
	for id, refund := range open {
		errs = append(errs, s.RefundOrder(ctx, id, refund.Order, refund.Amount))
	}
	return errors.Join(errs...)
}

func newShopDatabase(t *testing.T) *sql.DB {
	db := must.Value(sql.Open("sqlite", filepath.Join(t.TempDir(), "shop.db")))
	t.Cleanup(func() { must.Succeed(t, db.Close()) })
	db.SetMaxOpenConns(1)
	must.Value(db.Exec("CREATE TABLE refunds (id TEXT PRIMARY KEY, order_id TEXT, amount TEXT, status TEXT)"))
	return db
}

func wantRefunds(t *testing.T, db *sql.DB, p *provider, want int) {
	t.Helper()
	var booked, open int
	counts := db.QueryRow("SELECT sum(status = 'succeeded'), sum(status = 'open') FROM refunds")
	must.Succeed(t, counts.Scan(&booked, &open))
	if paid := must.Value(p.count()); paid != want || booked != want || open != 0 {
		t.Errorf("%d refunds are paid, %d booked, and %d open; want %d paid and booked", paid, booked, open, want)
	}
}

func TestOldShopPaysADoubleClickTwice(t *testing.T) {
	p, url := newProvider(t, "succeeded", "succeeded")
	shop := OldShop{db: newShopDatabase(t), provider: payments.Client{URL: url}}
	for range 2 {
		must.Succeed(t, shop.RefundOrder(t.Context(), "17", "20.00"))
	}
	wantRefunds(t, shop.db, p, 2)
}

func TestShopBooksWhatTheProviderPaid(t *testing.T) {
	for firstStatus, want := range map[string]error{"succeeded": nil, "pending": pawl.ErrPending} {
		p, url := newProvider(t, firstStatus, "succeeded")
		gate := pawltest.NewGate(t, nil, pawl.Handle(Payments{client: payments.Client{URL: url}}))
		ctx, shop := t.Context(), Shop{db: newShopDatabase(t), gate: gate.Gate}
		for _, form := range []string{"form-1", "form-1", "form-2"} { // a double click, and an equal partial refund
			if err := shop.RefundOrder(ctx, form, "17", "20.00"); !errors.Is(err, want) {
				t.Errorf("%s returns %v, want %v", form, err, want)
			}
		}
		if err := shop.RefundOrder(ctx, "declined", "17", "0.00"); !errors.Is(err, pawl.ErrFailed) {
			t.Errorf("a declined refund returns %v", err)
		}

		// One process has crashed before it called Pawl, and another before it committed the outcome.
		must.Value(shop.db.Exec("INSERT INTO refunds VALUES ('form-3', '17', '5.00', 'open')"))
		must.Value(shop.db.Exec("UPDATE refunds SET status = 'open' WHERE id = 'form-2'"))
		if err := shop.RefundOrder(ctx, "form-3", "17", "50.00"); err == nil || errors.Is(err, pawl.ErrPending) {
			t.Errorf("a form with another amount returns %v", err)
		}
		if err := shop.FinishOpenRefunds(ctx); !errors.Is(err, want) {
			t.Errorf("the first pass returns %v, want %v", err, want)
		}
		gate.Advance(time.Hour)
		must.Succeed(t, shop.FinishOpenRefunds(ctx))
		wantRefunds(t, shop.db, p, 3)
	}
}
