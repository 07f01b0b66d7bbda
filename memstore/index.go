package memstore

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

type rows = map[driver.OperationID]*row

// An index lets background work, such as recovery and purging, avoid scanning all rows. A scan holds the store's only
// lock, and so blocks every other call.
type index struct {
	open        rows      // rows whose operation has the status Admitted or Unknown
	withRequest rows      // rows that have or had an approval request
	nextPurge   time.Time // no row can be purged before this time; zero if none is scheduled
}

// updateIndex indexes a row after a write. The caller must hold s.mu.
func (s *Store) updateIndex(id driver.OperationID) {
	r := s.rows[id]
	if r.operation != nil && r.operation.Status.Open() {
		s.open[id] = r
	} else {
		delete(s.open, id)
	}
	if r.request != nil {
		s.withRequest[id] = r
	}
	s.schedulePurge(r)
}

func (s *Store) schedulePurge(r *row) {
	if due, ok := s.purgeAt(r); ok && (s.nextPurge.IsZero() || due.Before(s.nextPurge)) {
		s.nextPurge = due
	}
}
