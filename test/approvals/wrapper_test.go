package approvals_test

import (
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

func TestWrappedStoreKeepsApprovalsAndPauses(t *testing.T) {
	w := newFixture(t, struct{ driver.Store }{must.Value(memstore.New(nil))})
	w.createPending("ticket-1")
	w.wantErr("Approve", w.approve(bob, "ticket-1"), nil)
	must.Succeed(t, admin.Pause(t.Context(), w.store, "credit.create", "incident"))
	_, err := w.execute("ticket-1", alice)
	w.wantErr("Execute during the pause", err, pawl.ErrPending)
	w.wantCalls(0)

	must.Succeed(t, admin.Resume(t.Context(), w.store, "credit.create"))
	for range 2 {
		must.Value(w.execute("ticket-1", alice))
	}
	w.wantCalls(1)
}
