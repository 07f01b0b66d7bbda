package access

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// recentOperations is how many of the newest operations RecentKinds reads.
const recentOperations = 1000

// PausedKinds returns the kinds that an operator has paused, sorted. Like Check, it needs no Pawl credential. It
// returns none if the store isn't a driver.Pauser.
func PausedKinds(ctx context.Context, s driver.Store) ([]string, error) {
	pauser, ok := s.(driver.Pauser)
	if !ok {
		return nil, nil
	}
	return pauser.Paused(ctx)
}

// RecentKinds returns the kinds of the newest operations, sorted. Like Check, it needs no Pawl credential. It returns
// none if the store isn't a driver.Scanner.
func RecentKinds(ctx context.Context, s driver.Store) ([]string, error) {
	scanner, ok := s.(driver.Scanner)
	if !ok {
		return nil, nil
	}
	briefs, err := scanner.Scan(ctx, driver.Scan{Of: driver.AllOperations, Limit: recentOperations})
	if err != nil {
		return nil, err
	}
	var kinds []string
	for _, b := range briefs {
		kinds = append(kinds, b.Intent.Kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds), nil
}

// CallWithin returns how long after a pause a permitted call can still start.
func CallWithin(s driver.Store) time.Duration { return s.Identity().Timings.CallWithin }
