package formattest

import (
	"fmt"

	"github.com/pawl-go/pawl/driver"
)

// A StaleFailure is an operation with one takeover, one call permit, and one log entry, as version 0.3 can have stored
// it. A migration must give it WantPermits.
type StaleFailure struct {
	Name             string
	Status           driver.Status
	Fence, Permitted uint64
	Entry            driver.Entry
	WantPermits      int
}

// EntrySQL returns the values of the entry's columns from type on.
func (c StaleFailure) EntrySQL() string {
	e := c.Entry
	return fmt.Sprintf("'%s', %d, 'owner', '%s', '%s', ''", e.Type, e.Fence, e.Outcome, e.Effect)
}

// StaleFailures returns the failure of a former owner without a permit, and the rows that differ from it in one way.
func StaleFailures() []StaleFailure {
	stale := StaleFailure{
		Name: "a former owner without a permit", Status: driver.Failed, Fence: 7, Permitted: 6,
		Entry:       driver.Entry{Number: 1, Type: "report", Fence: 5, Outcome: "failed", Effect: "applied"},
		WantPermits: 1 + driver.ManyPermits,
	}
	all := []StaleFailure{stale}
	for name, edit := range map[string]func(*StaleFailure){
		"a former owner with the permit": func(c *StaleFailure) { c.Permitted = 5 },
		"the last owner":                 func(c *StaleFailure) { c.Entry.Fence, c.Permitted = 6, 0 },
		"a report that was only logged":  func(c *StaleFailure) { c.Entry.Effect = "logged" },
		"another outcome":                func(c *StaleFailure) { c.Entry.Outcome = "unknown" },
		"an observation":                 func(c *StaleFailure) { c.Entry.Type = "observation" },
		"a later success":                func(c *StaleFailure) { c.Status = driver.Succeeded },
	} {
		other := stale
		other.Name = name
		other.WantPermits = 1
		edit(&other)
		all = append(all, other)
	}
	return all
}
