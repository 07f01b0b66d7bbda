package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Four facts have no column, and so share a field of an operation. The comment of driver.Operation lists them. This
// file has the only reader and the only writer of each, apart from the stores' SQL.

// An importMarker is what CallBy says about an import. It is zero for an operation that this store has admitted.
type importMarker struct {
	isImported     bool
	lacksStartTime bool // CreatedAt is only the time of the import, which came after the action's calls
	isRuledOut     bool // the calls that the store has lost had no effect
}

func readImportMarker(op driver.Operation) importMarker {
	switch op.CallBy.Unix() {
	case callByOfExport:
		return importMarker{isImported: true}
	case callByOfList:
		return importMarker{isImported: true, lacksStartTime: true}
	case callByOfRuledOutExport:
		return importMarker{isImported: true, isRuledOut: true}
	case callByOfRuledOutList:
		return importMarker{isImported: true, lacksStartTime: true, isRuledOut: true}
	}
	return importMarker{}
}

// writeImportMarker leaves CallBy as it is unless m.isImported is set.
func writeImportMarker(op *driver.Operation, m importMarker) {
	switch {
	case !m.isImported:
	case m.lacksStartTime && m.isRuledOut:
		op.CallBy = time.Unix(callByOfRuledOutList, 0)
	case m.lacksStartTime:
		op.CallBy = time.Unix(callByOfList, 0)
	case m.isRuledOut:
		op.CallBy = time.Unix(callByOfRuledOutExport, 0)
	default:
		op.CallBy = time.Unix(callByOfExport, 0)
	}
}

// A permitCount is the two counts whose sum is an operation's Permits.
type permitCount struct {
	own        int  // the permits that owners hold, unless mayHideOwn is set
	hasAssumed bool // see [AssumeLostCalls]
	mayHideOwn bool // there were so many owners, with at most one permit each, that theirs can look like assumed ones
}

func readPermits(op driver.Operation) permitCount {
	return permitCount{
		own:        op.Permits % driver.ManyPermits,
		hasAssumed: op.Permits >= driver.ManyPermits,
		mayHideOwn: op.Permits > 0 && op.Takeovers+1 >= driver.ManyPermits,
	}
}

// AssumeLostCalls makes op count as called several times, so that the failure of one call can't settle it. It is for an
// invalidation, an import, or a failure that must assume calls of which the store has no record.
func AssumeLostCalls(op *driver.Operation) { op.Permits += driver.ManyPermits }

// ErasedClaim returns the hash of the claim that an erased or incomplete operation has kept, or nil.
func ErasedClaim(op driver.Operation) []byte { return hashAt(op.Erased, erasedClaim) }

// appendClaim adds the hash of a key's claim to the four hashes of an erased operation [A19].
func appendClaim(hashes, claim []byte) []byte { return append(hashes, claim...) }

func isMaybeDone(status driver.Status, settledBy string) bool {
	return status == driver.Failed && settledBy == settledAsMaybeDone
}

// maybeDone returns the Status and the SettledBy of an operation that has ended as maybe done.
func maybeDone() (driver.Status, string) { return driver.Failed, settledAsMaybeDone }
