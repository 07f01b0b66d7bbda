package admin_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// countingStore counts the rows of its unfiltered lists.
type countingStore struct {
	driver.Store
	rows int
}

func (s *countingStore) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	page, err := s.Store.Operations(ctx, f)
	if f.Statuses == nil {
		s.rows += len(page.Items)
	}
	return page, err
}

func TestPagesOfOpenOperationsHaveTheStoresRows(t *testing.T) {
	s, _ := newStore(t) // its operation is behind the history
	gate := must.Value(pawl.New(t.Context(), s, &pawl.Config{Passive: true}))
	defer gate.Close()
	const history, recent = 12_000, 400
	for i := range history + recent {
		outcome, caller := pawl.Succeeded("ok"), pawl.Caller{Principal: "alice"}
		if i >= history && i%2 == 0 {
			outcome = pawl.Outcome{}
		}
		if i%3 == 0 {
			caller.Tenant = "acme"
		}
		request := pawl.Request{Under: pawl.Key(fmt.Sprint(i)), Caller: caller, Intent: refund{}}
		_, _ = pawl.ExecuteFunc(t.Context(), gate, request, // an unknown outcome is an error
			func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) { return outcome, nil })
	}
	for _, tenants := range [][]string{nil, {""}} {
		var want, got []string
		filter := driver.Filter{Statuses: []driver.Status{driver.Unknown}, Tenants: tenants, Limit: 1000}
		for _, o := range must.Value(s.Operations(t.Context(), filter)).Items {
			want = append(want, o.ID.String())
		}
		counted := &countingStore{Store: s}
		for f := (admin.Filter{Statuses: []string{"unknown"}, Tenants: tenants, Limit: 67}); ; {
			page, next, err := admin.List(t.Context(), counted, f)
			must.Succeed(t, err)
			if len(page) == 0 || next != "" && len(page) != f.Limit || f.Cursor == "" && counted.rows > 0 {
				t.Fatalf("a page has %d rows and the cursor %q, after a scan of %d", len(page), next, counted.rows)
			}
			for _, o := range page {
				got = append(got, o.ID)
			}
			if next == "" {
				break
			}
			f.Cursor = next
		}
		if len(want) < 100 || !slices.Equal(got, want) || counted.rows > history {
			t.Errorf("tenants %q: got %d of %d rows, after a scan of %d", tenants, len(got), len(want), counted.rows)
		}
	}
}
