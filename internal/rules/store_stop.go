package rules

import (
	"fmt"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// A store stops when a process proves that its database has lost confirmed writes. Only PostgreSQL's can [A23].

// StoreStoppedText says why a stopped store doesn't answer. It reveals nothing about the deployment.
const StoreStoppedText = "the store is stopped, because its database has lost confirmed writes"

// The parts of a repair's instructions. The saved IDs come last, because they lack the writes of each process that has
// died.
const (
	importStep = "run pawl import with the old primary's export, or else with your providers' records, " +
		"and only then with what pawl admin-log --lost still lists"
	repairManual = "see docs/operating/restore.md#import-after-a-failover"
)

// StoreStopped returns the error of each call to a stopped store. class is that of the call's outages.
func StoreStopped(class driver.Class) error {
	return &driver.Error{
		Class: class, Reason: ReasonStoreStopped,
		Text: StoreStoppedText + "; with direct access to the store, (1) run pawl invalidate-grants, (2) " +
			importStep + ", and (3) run pawl resume " + KindStore + "; " + repairManual,
	}
}

// CheckRepaired returns ErrRefused unless a stop may end. Without the invalidation, an operation whose call permit was
// lost would count as unsent, and a used grant as unused.
func CheckRepaired(isInvalidated bool, unimported int) error {
	var steps []string
	if !isInvalidated {
		steps = append(steps, "the grants weren't invalidated since the stop, so run pawl invalidate-grants")
	}
	if unimported > 0 {
		steps = append(steps, fmt.Sprintf("no import has listed %d of the saved IDs, so %s", unimported, importStep))
	}
	if steps == nil {
		return nil
	}
	return driver.Errorf(driver.ErrRefused, "the store stays stopped; %s; %s", strings.Join(steps, "; "), repairManual)
}
