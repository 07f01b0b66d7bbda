package rules

import (
	"encoding/json"
	"time"

	"github.com/pawl-go/pawl/driver"
)

const (
	// MostPlaces is the largest count. MongoDB keeps all places of a count in one document.
	MostPlaces = 10_000

	// SamePlaceWithin is how long a repeated ID gets the place that it has.
	SamePlaceWithin = time.Minute

	// CountingIsOn is what a store logs when it has turned the rule for counts on.
	CountingIsOn = "pawl: from now on, versions of Pawl without per_day and only_asker are locked out of the store"
)

// CheckPlace returns an error if a store must not take a place, whatever its count holds.
func CheckPlace(p driver.Place, storeID [16]byte) error {
	switch {
	case p.Most < 1 || p.Most > MostPlaces:
		return driver.Errorf(driver.ErrInvalid, "a count must have 1 to %d places, and this one has %d", MostPlaces, p.Most)
	case p.Period <= 0:
		return driver.Errorf(driver.ErrInvalid, "a count's period must be positive, and this one is %v", p.Period)
	case p.StoreID != storeID: // [A1]
		return driver.Errorf(driver.ErrMisconfigured, "the count belongs to another store, and no place was taken; restart the instance")
	}
	return nil
}

// NotCounting returns the error of a place in a store that still lets older versions approve without one.
func NotCounting() error {
	return driver.Errorf(driver.ErrMisconfigured,
		"versions of Pawl that don't count can still use the store, and no place was taken; restart the instance, or call RequireCounting")
}

// SameRule reports whether two requests have the same kind, and were last asked under the same rule.
func SameRule(a, b *driver.Request) bool {
	return a.Intent.Kind == b.Intent.Kind && LastAskedRule(a) == LastAskedRule(b)
}

// MayShareRule is [SameRule] for a request that a store keeps as JSON. A damaged record counts, so that it lifts no limit.
func MayShareRule(record string, q *driver.Request) bool {
	var other driver.Request
	err := json.Unmarshal([]byte(record), &other)
	return err != nil || SameRule(&other, q)
}
