package pgstore

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// The limits of a witness. It then takes about 3 MB.
const (
	witnessedWrites = 1 << 14
	witnessedFor    = time.Hour
)

// A confirmedWrite is a state of an operation that the server has confirmed. It has no personal data.
type confirmedWrite struct {
	id    driver.OperationID
	kind  string
	claim [32]byte // the hash of its key's claim, or zeros
	age   wait.Stopwatch

	created time.Time // tells the operation from a later one under its ID
	fence   uint64
	entries int
	status  driver.Status

	// A call permit changes none of those, and its owner can give it back. So this is the operation's RecoverAt before
	// the write granted one, which a permit's return replaces. It is zero for any other write.
	beforePermit time.Time
}

// isReflectedBy reports whether row is the write's own state, or a later one. row is the same operation.
func (w *confirmedWrite) isReflectedBy(row *driver.Operation) bool {
	order := cmp.Or(cmp.Compare(row.Fence, w.fence), cmp.Compare(row.Entries, w.entries),
		cmp.Compare(row.Status, w.status))
	if order != 0 {
		return order > 0
	}
	lacksPermit := !w.beforePermit.IsZero() && row.RecoverAt.Equal(w.beforePermit) && row.Permitted != w.fence
	return !lacksPermit
}

// A witness remembers an instance's latest confirmed writes, so that their absence can prove a loss [A22]. It is safe
// for concurrent use.
type witness struct {
	mu     sync.Mutex
	writes []confirmedWrite // a ring, once it is full
	next   int              // the index of the oldest write in a full ring
}

// add remembers op, which the server has just confirmed. previous is the state that op has replaced, and can be nil.
func (w *witness) add(secret [32]byte, op, previous *driver.Operation) {
	write := confirmedWrite{
		id: op.ID, kind: op.Intent.Kind, age: wait.Start(),
		created: op.CreatedAt, fence: op.Fence, entries: op.Entries, status: op.Status,
	}
	if previous != nil && previous.Permitted != op.Fence && op.Permitted == op.Fence {
		write.beforePermit = previous.RecoverAt
	}
	write.claim, _ = rules.ClaimHashOf(secret, *op)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.writes) < witnessedWrites {
		w.writes = append(w.writes, write)
		return
	}
	w.writes[w.next] = write
	w.next = (w.next + 1) % witnessedWrites
}

// recent returns the writes of the last witnessedFor, newest first.
func (w *witness) recent() []confirmedWrite {
	w.mu.Lock()
	writes := slices.Concat(w.writes[w.next:], w.writes[:w.next])
	w.mu.Unlock()
	slices.Reverse(writes)
	return slices.DeleteFunc(writes, func(write confirmedWrite) bool { return write.age.Elapsed() >= witnessedFor })
}

// hasRecent reports whether recent would return any write.
func (w *witness) hasRecent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	count := len(w.writes)
	return count > 0 && w.writes[(w.next+count-1)%count].age.Elapsed() < witnessedFor
}
