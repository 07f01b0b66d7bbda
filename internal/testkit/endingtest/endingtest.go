// Package endingtest gives an operation an ending that otherwise takes a gate and a lost response. It imports no store.
package endingtest

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// EndAsMaybeDone ends an open operation that has a call permit, as the recovery of a best-effort kind does.
func EndAsMaybeDone(tb testing.TB, s driver.Store, operationID string) {
	tb.Helper()
	id := must.Value(rules.ParseID(operationID))
	must.Succeed(tb, s.Change(tb.Context(), id, func(op driver.Operation, now time.Time) (driver.Change, error) {
		return rules.EndAsMaybeDone(op, rules.OwnerOf(op), rules.Outcome{}, now)
	}))
}
