package memstore

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

type rows = map[driver.OperationID]*row

// index keeps recovery and purge from reading all rows, while all callers wait for the lock.
type index struct {
	open      rows      // those with an open operation
	asked     rows      // those that have or had a request
	nextPurge time.Time // no row is due earlier; zero if none will be
}

// file updates the index after a write to a row.
func (s *Store) file(id driver.OperationID) {
	r := s.rows[id]
	if r.operation != nil && r.operation.Status.Open() {
		s.open[id] = r
	} else {
		delete(s.open, id)
	}
	if r.request != nil {
		s.asked[id] = r
	}
	s.schedulePurge(r)
}

func (s *Store) schedulePurge(r *row) {
	if due, ok := s.purgeAt(r); ok && (s.nextPurge.IsZero() || due.Before(s.nextPurge)) {
		s.nextPurge = due
	}
}
