package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// The test of storetest plants mistakes in a copy of this file, so it uses nothing else of this package.

// ForgetAt returns when an operation may be deleted if its kind keeps keys for a retention [P6]. It returns false if that
// retention doesn't apply. The SQL stores repeat this rule in their statements.
func ForgetAt(o *driver.Operation, retention, margin time.Duration) (time.Time, bool) {
	underKey := o.Use.IsKey() && o.GrantExpiry.IsZero() // an erased grant has no issuer either
	ended := o.Status == driver.Succeeded || o.Status == driver.Failed
	if !underKey || !ended || o.Marks != 0 {
		return time.Time{}, false
	}
	// While a call can start, the provider can get the operation's ID, so no other action may have it.
	if called := o.CallBy.Add(margin); called.After(o.SettledAt.Add(retention)) {
		return called, true
	}
	return o.SettledAt.Add(retention), true
}
