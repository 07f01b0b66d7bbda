package rules

import (
	"bytes"
	"crypto/sha256"

	"github.com/pawl-go/pawl/driver"
)

// An operation that pawl import has added lacks its caller's session. An incomplete one also lacks its name, its
// details, or its caller. This file compares requests and observations with what such an operation does have [U2].

// IsImported reports whether an import added op. This store has permitted no call for it.
func IsImported(op driver.Operation) bool { return readImportMarker(op).isImported }

// isUnprovenImport reports whether an import added op, and nothing has ruled out the effect of its lost calls since.
func isUnprovenImport(op driver.Operation) bool {
	marker := readImportMarker(op)
	return marker.isImported && !marker.isRuledOut
}

// storeAsIncomplete gives op the form of an erased operation, with zeros for the hash of each part that it lacks.
// claim is the hash of its claim, which it needs only if it lacks its name. It can be nil.
func storeAsIncomplete(secret [32]byte, op *driver.Operation, claim []byte) {
	op.Erased = RequestHashes(secret, op.Use, op.Intent, op.Caller)
	if op.Use.Name == "" {
		op.Erased = appendClaim(op.Erased, claim)
	}
	for part, isMissing := range []bool{
		erasedUse:      op.Use.Name == "",
		erasedIntent:   op.Intent.Details == "",
		erasedIdentity: op.Caller.Principal == "",
		erasedSession:  true,
	} {
		if isMissing {
			clear(hashAt(op.Erased, part))
		}
	}
	op.Use, op.Intent.Details, op.Caller = driver.Use{}, "", driver.Caller{}
}

func lacksHash(op driver.Operation, part int) bool {
	return bytes.Equal(hashAt(op.Erased, part), make([]byte, sha256.Size))
}

// widenForImport adds to m the parts that an imported operation lacks. Without a caller, the operation matches only a
// request that names its grant or key, so its ID alone reveals nothing [S1].
func (m Match) widenForImport(
	secret [32]byte, op driver.Operation, use driver.Use, kind string, c driver.Caller,
) Match {
	isNamed := OperationID(secret, use, c) == op.ID
	inTenant := use.Namespace == "" || use.Namespace == c.Tenant
	return Match{
		Use:      m.Use || lacksHash(op, erasedUse) && isNamed,
		Intent:   m.Intent || lacksHash(op, erasedIntent) && kind == op.Intent.Kind,
		Identity: m.Identity || lacksHash(op, erasedIdentity) && isNamed && inTenant,
		Session:  true,
	}
}

// withoutLostFields removes the fields that an imported operation can't confirm or refute.
func (c ObservedCaller) withoutLostFields(op driver.Operation) ObservedCaller {
	if lacksHash(op, erasedIdentity) {
		return ObservedCaller{}
	}
	c.Scopes, c.Generation = nil, nil
	return c
}
