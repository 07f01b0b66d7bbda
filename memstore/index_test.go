package memstore

import (
	"errors"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// TestBackgroundWorkUsesTheIndex adds a row that makes its reader panic.
func TestBackgroundWorkUsesTheIndex(t *testing.T) {
	s, err := New(nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	_, revokeErr := s.Revoke(ctx, driver.Revocation{StoreID: s.identity.StoreID, ID: driver.OperationID{1}})
	s.rows[driver.OperationID{}] = nil
	_, takeOverErr := s.TakeOver(ctx, driver.Stalled{Limit: 1}, nil)
	_, operationsErr := s.Operations(ctx, driver.Filter{StalledFor: time.Second})
	_, requestsErr := s.Requests(ctx, driver.RequestFilter{Stage: driver.StageApproved})
	_, purgeErr := s.Purge(ctx, 1)
	if err := errors.Join(revokeErr, takeOverErr, operationsErr, requestsErr, purgeErr); err != nil {
		t.Error(err)
	}
}

func TestRequestsCopiesOnlyItsPage(t *testing.T) {
	const requests = 1000
	s := must.Value(New(nil))
	for i := range requests {
		id := driver.OperationID{byte(i), byte(i >> 8)}
		s.rows[id] = &row{request: &driver.Request{ID: id}}
		s.withRequest[id] = s.rows[id]
	}
	allocations := testing.AllocsPerRun(1, func() {
		if page := must.Value(s.Requests(t.Context(), driver.RequestFilter{Limit: 2})); len(page.Items) != 2 {
			t.Errorf("got %d requests, want 2", len(page.Items))
		}
	})
	if allocations > requests/10 {
		t.Errorf("a page of 2 out of %d requests takes %v allocations", requests, allocations)
	}
}
