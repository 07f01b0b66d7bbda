package memstore

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Holders returns the IDs that are in use under each claim's name. It implements [driver.Claimer].
func (s *Store) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	all := make([][]driver.OperationID, len(claims))
	for i, c := range claims {
		all[i] = s.otherHolders(c)
		for _, id := range []driver.OperationID{c.Own, c.Request} {
			if s.rows[id] != nil {
				all[i] = append(all[i], id)
			}
		}
	}
	return all, nil
}

// otherHolders returns the other callers' keys that exclude c, or nil. The caller must hold s.mu.
func (s *Store) otherHolders(c driver.Claim) (ids []driver.OperationID) {
	if slices.Contains(s.keysPerCaller, c.Kind) {
		return nil
	}
	for id := range s.byClaim[c.Hash] {
		if c.IsOther(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// indexClaim adds a row that has an operation to s.byClaim. The caller must hold s.mu.
func (s *Store) indexClaim(id driver.OperationID, r *row) {
	if r.claim != nil {
		return
	}
	hash, ok := rules.ClaimHashOf(s.identity.Secret, *r.operation)
	if !ok {
		return
	}
	if s.byClaim[hash] == nil {
		s.byClaim[hash] = rows{}
	}
	s.byClaim[hash][id] = r
	r.claim = &hash
}

// releaseClaim removes a row from s.byClaim. The caller must hold s.mu.
func (s *Store) releaseClaim(id driver.OperationID, r *row) {
	if r.claim == nil {
		return
	}
	delete(s.byClaim[*r.claim], id)
	if len(s.byClaim[*r.claim]) == 0 {
		delete(s.byClaim, *r.claim)
	}
}
