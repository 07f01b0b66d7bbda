package sqlitestore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// changeAll erases, releases, and invalidates in a store that prepareChanges has prepared.
func changeAll(t *testing.T, s *Store) []error {
	ctx := t.Context()
	return []error{
		s.Erase(ctx, driver.OperationID{1}, []byte("hashes")),
		s.Release(ctx, "pay"),
		errorOf(s.RaiseEpoch(ctx)),
	}
}

func prepareChanges(t *testing.T, s *Store) {
	t.Helper()
	i := issuance(s, "ticket")
	r := driver.Revocation{
		StoreID: i.StoreID, ID: driver.OperationID{1}, Use: i.Use, Intent: i.Intent, For: i.For, ExpiresAt: time.Now(),
	}
	if err := errors.Join(errorOf(s.Revoke(t.Context(), r)), s.Guard(t.Context(), []string{"pay"})); err != nil {
		t.Fatal(err)
	}
}

const countChanges = `SELECT (SELECT count(erased) FROM pawl_operations) + ` +
	`(SELECT 1 - count(*) FROM pawl_guarded_kinds) + epoch FROM pawl_meta`

func TestChangeFailsIfItsAuditEntryFails(t *testing.T) { // [L1]
	path := newPath(t)
	s := openStore(t, path, nil, hooks{})
	prepareChanges(t, s)
	execSQL(t, path, "CREATE TRIGGER no BEFORE INSERT ON pawl_admin_log BEGIN SELECT RAISE(ABORT, 'no'); END")
	if errs := changeAll(t, s); slices.Contains(errs, nil) || queryInt(t, path, countChanges) != 0 {
		t.Errorf("%d changes took effect, and the errors are %v", queryInt(t, path, countChanges), errs)
	}
}

func TestAdoptedClockIsAnInvalidation(t *testing.T) {
	path := newPath(t)
	openStore(t, path, nil, hooks{clock: func() time.Time { return time.Now().AddDate(1, 0, 0) }})
	page, err := openStore(t, path, &Options{AdoptClock: true}, hooks{}).AdminLog(t.Context(), driver.AdminFilter{})
	if err != nil || len(page.Items) != 1 || page.Items[0].Type != "invalidate-grants" {
		t.Errorf("got %+v, error = %v", page.Items, err)
	}
}
