package sqlitestore

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/timings"
)

// An admission looks for other callers' keys under the write lock, so a plain index keeps a name to one holder [A19].

// Holders implements [driver.Claimer]. It returns the IDs that are in use under each claim's name, from one snapshot.
func (s *Store) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	all := make([][]driver.OperationID, len(claims))
	err := s.read(ctx, func(t *txn) (err error) {
		for i, c := range claims {
			if all[i], err = t.otherHolders(c); err != nil {
				return err
			}
			add := func(r *row) { all[i] = append(all[i], driver.OperationID(r.blob())) }
			if err := t.forEach("list_used_ids", add, c.Own[:], c.Request[:]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// otherHolders returns the other callers' keys that exclude c, or nil.
func (t *txn) otherHolders(c driver.Claim) (ids []driver.OperationID, err error) {
	if c.Name == "" || slices.Contains(t.keyScopes.PerCaller, c.Kind) {
		return nil, nil
	}
	add := func(r *row) { ids = append(ids, driver.OperationID(r.blob())) }
	err = t.forEach("list_other_keys", add, c.Name, c.Kind, c.Tenant, c.Hash[:], c.Own[:])
	return ids, err
}

func (t *txn) isClaimed(c driver.Claim) (bool, error) {
	ids, err := t.otherHolders(c)
	return ids != nil, err
}

// saveKeyScopes applies the option KeysPerCaller. Running processes see the result in their next transaction [A20].
func (t *txn) saveKeyScopes(option []string, mode storekit.Mode, agreed timings.Timings) error {
	scopes, entries, err := t.keyScopes.Apply(t.ctx, option, mode)
	if err != nil || entries == nil {
		return err
	}
	for _, e := range entries {
		if err := t.writeAuditEntry(e); err != nil {
			return err
		}
	}
	t.keyScopes = scopes
	return t.saveTimings(agreed)
}

// scanKeys reads every key into scan.
func (t *txn) scanKeys(scan storekit.KeyScan) error {
	if scan.Callers != nil {
		if err := t.scanCallers(scan.Callers); err != nil {
			return err
		}
	}
	if scan.Shared == nil {
		return nil
	}
	return t.forEach("list_shared_keys", func(r *row) {
		scan.Shared.Add(driver.Operation{
			ID:     driver.OperationID(r.blob()),
			Use:    driver.Use{Name: r.text()},
			Intent: driver.Intent{Kind: r.text()},
			Caller: driver.Caller{Tenant: r.text(), Principal: r.text()},
			Status: driver.Status(r.int()),
		})
	}, jsonList(t.keyScopes.PerCaller))
}

func (t *txn) scanCallers(callers *storekit.KeyCallers) error {
	return t.forEach("list_key_callers", func(r *row) {
		callers.Add(r.text(), driver.Caller{Tenant: r.text(), IdentityProvider: r.text(), Principal: r.text()})
	})
}
