package desk_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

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

func TestOldPeriodReadsFewLaterRequests_AndKeepsResubmittedOnes(t *testing.T) { // [L2]
	synctest.Test(t, func(t *testing.T) {
		const day, laterRequests = 24 * time.Hour, 200
		ctx, alice := t.Context(), pawl.Caller{Principal: "alice"}
		store := &listCountingStore{Store: must.Value(memstore.New(nil))}
		gate := must.Value(pawl.New(ctx, store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}))
		defer gate.Close()
		d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund", AnswerWithin: time.Hour}))
		askAndLetExpire := func(orders ...int) {
			for _, order := range orders {
				request := approvals.Request{ID: fmt.Sprint(order), For: alice, Intent: refund{Order: order}}
				if _, err := d.Ask(ctx, request); !errors.Is(err, pawl.ErrPending) {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * day)
		}
		period := approvals.Filter{Since: time.Now(), Until: time.Now().Add(day), Limit: 1}
		askAndLetExpire(1, 2, 3)
		askAndLetExpire(2, 4)
		for n := range laterRequests {
			askAndLetExpire(100 + n)
		}
		askAndLetExpire(3, 4)

		store.rows = 0
		var listed []string
		for more := true; more; more = period.Cursor != "" {
			page, next, err := d.List(ctx, alice, period)
			must.Succeed(t, err)
			for _, r := range page {
				listed = append(listed, r.ID)
			}
			period.Cursor = next
		}
		if want := []string{"3", "2", "1"}; !slices.Equal(listed, want) || store.rows > laterRequests/10 {
			t.Errorf("listed %v after reading %d requests, want %v", listed, store.rows, want)
		}
	})
}
