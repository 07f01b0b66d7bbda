package desk_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

type listCountingStore struct {
	*memstore.Store
	rows int
}

func (s *listCountingStore) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	page, err := s.Store.Requests(ctx, f)
	s.rows += len(page.Items)
	return page, err
}

func TestShortPageReadsFewRequests(t *testing.T) {
	const requests, pageSize = 120, 2
	ctx, alice := t.Context(), pawl.Caller{Principal: "alice"}
	store := &listCountingStore{Store: must.Value(memstore.New(nil))}
	gate := must.Value(pawl.New(ctx, store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}))
	defer gate.Close()
	d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund"}))
	for order := range requests {
		id := fmt.Sprint(order)
		_, err := d.Ask(ctx, approvals.Request{ID: id, For: alice, Intent: refund{Order: order}})
		if !errors.Is(err, pawl.ErrPending) {
			t.Fatal(err)
		}
		if order%50 > 0 { // the list has the pending requests first, and later skips them
			must.Value(d.Withdraw(ctx, alice, id, ""))
		}
	}
	listed, filter := map[string]bool{}, approvals.Filter{Limit: pageSize}
	for range requests / pageSize {
		store.rows = 0
		page, next, err := d.List(ctx, alice, filter)
		if err != nil || store.rows > 10*pageSize {
			t.Fatalf("a page read %d requests: %v", store.rows, err)
		}
		for _, r := range page {
			listed[r.ID] = true
		}
		filter.Cursor = next
	}
	if len(listed) != requests {
		t.Errorf("the pages have %d requests, want %d", len(listed), requests)
	}
}
