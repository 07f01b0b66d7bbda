package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
)

var _ driver.Watcher = (*Store)(nil)

// Progress implements driver.Watcher.
func (s *Store) Progress(ctx context.Context, ids []driver.OperationID) (map[driver.OperationID]driver.Progress, error) {
	found := make(map[driver.OperationID]driver.Progress, len(ids))
	waiting := func(c columns) { found[c.id()] = driver.Progress{Waiting: true} }
	started := func(c columns) {
		id := c.id()
		found[id] = driver.Progress{Status: driver.Status(c.number())}
	}
	var steps []step
	if s.hasRequests() {
		steps = append(steps, s.frequent("progress_requests", waiting, ids))
	}
	steps = append(steps, s.frequent("progress_operations", started, ids))
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (map[driver.OperationID]driver.Progress, error) {
		err := s.runFrequent(ctx, on, steps...)
		if err == nil && len(found) == 0 {
			err = s.fault(ctx, on)
		}
		return found, err
	})
}
