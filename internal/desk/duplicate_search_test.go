package desk

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// A request can become visible after a search but have an earlier timestamp, because its write was slow or the store's
// clock stepped back. The search cache must not hide it from the next search [Q13].
func TestDuplicateSearchFindsLateWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, alice := newDesk(t, Rule{}), newUser("alice")
		if err := d.Guard(t.Context()); err != nil {
			t.Fatal(err)
		}
		deploy := action{tenant: alice.Tenant, intent: driver.Intent{Kind: "deploy", Details: "{}"}}
		searchedAt := time.Now().Add(time.Minute) // later than the timestamp that the request will get
		if _, err := d.findDuplicates(t.Context(), []action{deploy}, searchedAt); err != nil {
			t.Fatal(err)
		}
		id, err := d.Ask(t.Context(), alice, Request{ID: "ticket-42", Intent: deploy.intent})
		if !errors.Is(err, driver.ErrPending) {
			t.Fatalf("Ask: got %v, want ErrPending", err)
		}
		found, err := d.findDuplicates(t.Context(), []action{deploy}, searchedAt)
		if _, ok := found.rows[deploy][id]; !ok || err != nil {
			t.Errorf("the second search: got %v, %v, want the request %s", found.rows[deploy], err, id)
		}
	})
}
