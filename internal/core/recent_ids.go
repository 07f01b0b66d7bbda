package core

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/pawl-go/pawl/driver"
)

// recentIDs is a lock-free, direct-mapped cache of the operation IDs that were recently returned or rejected. The next
// request for such an ID probably gets the same response, which a read provides faster than an insert. The cache is
// only a hint: an eviction or a false hit doesn't affect correctness.
type recentIDs [4096]atomic.Uint64

func (r *recentIDs) locateEntry(id driver.OperationID) (entry *atomic.Uint64, tag uint64) {
	return &r[binary.BigEndian.Uint16(id[:2])%uint16(len(r))], binary.BigEndian.Uint64(id[8:])
}

func (r *recentIDs) add(id driver.OperationID) {
	entry, tag := r.locateEntry(id)
	entry.Store(tag)
}

func (r *recentIDs) has(id driver.OperationID) bool {
	entry, tag := r.locateEntry(id)
	return entry.Load() == tag
}
