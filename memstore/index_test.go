package memstore

import (
	"errors"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// TestBackgroundWorkUsesTheIndex adds a row that makes its reader panic.
func TestBackgroundWorkUsesTheIndex(t *testing.T) {
	s, err := New(nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	_, revoking := s.Revoke(ctx, driver.Revocation{StoreID: s.identity.StoreID, ID: driver.OperationID{1}})
	s.rows[driver.OperationID{}] = nil
	_, recovering := s.TakeOver(ctx, driver.Stalled{Limit: 1}, nil)
	_, warning := s.Operations(ctx, driver.Filter{StalledFor: time.Second})
	_, starting := s.Requests(ctx, driver.RequestFilter{Stage: driver.StageApproved})
	_, purging := s.Purge(ctx, 1)
	if err := errors.Join(revoking, recovering, warning, starting, purging); err != nil {
		t.Error(err)
	}
}
