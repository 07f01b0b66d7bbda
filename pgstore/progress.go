package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
)

var _ driver.Watcher = (*Store)(nil)

// Progress implements driver.Watcher.
func (s *Store) Progress(ctx context.Context, ids []driver.OperationID) (map[driver.OperationID]driver.Progress, error) {
	keys := make([][16]byte, len(ids))
	for i, id := range ids {
		keys[i] = id
	}
	found := make(map[driver.OperationID]driver.Progress, len(ids))
	waiting := func(c columns) { found[c.id()] = driver.Progress{Waiting: true} }
	started := func(c columns) {
		id := c.id()
		found[id] = driver.Progress{Status: driver.Status(c.number())}
	}
	var steps []step
	if s.hasRequests() {
		steps = append(steps, step{sql: s.sql["progress_requests"], args: []any{keys}, row: read(waiting)})
	}
	steps = append(steps, step{sql: s.sql["progress_operations"], args: []any{keys}, row: read(started)})
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (map[driver.OperationID]driver.Progress, error) {
		err := on.run(ctx, steps...)
		if err == nil && len(found) == 0 {
			err = s.fault(ctx, on)
		}
		return found, err
	})
}
