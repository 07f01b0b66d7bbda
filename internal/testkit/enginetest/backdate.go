package enginetest

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// BackdateLastAttempt makes the last attempt of an operation end an hour ago, so that an operator can rule out an
// effect on a store whose clock the test can't move.
func BackdateLastAttempt(tb testing.TB, s driver.Store, operationID string) {
	tb.Helper()
	id := must.Value(rules.ParseID(operationID))
	must.Succeed(tb, s.Change(tb.Context(), id, func(op driver.Operation, now time.Time) (driver.Change, error) {
		op.LeaseUntil = now.Add(-time.Hour)
		return driver.Change{Write: true, Next: op}, nil
	}))
}
