package mongostore

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// The read concerns.
const (
	linearizable = "linearizable" // after the read, the primary proves with a write that it still has a majority
	local        = "local"        // for lists, and for rows that a write compares again
)

// read returns a row, which is empty if it doesn't exist. No failover can undo what it returns [A13].
func (s *Store) read(ctx context.Context, id driver.OperationID) (*row, error) {
	r := &row{ID: id}
	raw, err := s.reads.ask(ctx, id)
	if raw != nil {
		err = s.decode(raw, r)
	}
	return r, err
}

func (s *Store) readAll(ctx context.Context, ids []driver.OperationID) ([]bson.Raw, error) {
	command := doc("find", s.options.Collection, "filter", doc("_id", ids[0])) // MongoDB needs no plan for that
	if len(ids) > 1 {
		command = doc("find", s.options.Collection, "filter", doc("_id", doc("$in", ids)), "hint", idIndex, "batchSize", len(ids)+1)
	}
	if !inTransaction(ctx) {
		command = append(command, doc("readConcern", doc("level", linearizable))...)
		defer s.hurry(ctx, ids[0])()
	}
	found, err := all[bson.Raw](ctx, s.db, command)
	byID := make(map[string]bson.Raw, len(found))
	for _, raw := range found {
		_, id, _ := raw.Lookup("_id").BinaryOK()
		byID[string(id)] = raw
	}
	rows := make([]bson.Raw, len(ids))
	for i, id := range ids {
		rows[i] = byID[string(id[:])]
	}
	return rows, err
}

// hurry makes the shard of an ID write its journal if a linearizable read takes long. If the majority needs the primary itself,
// such a read waits for the journal's next regular write, up to 100 ms. A deletion that matches nothing causes that write now.
func (s *Store) hurry(ctx context.Context, id any) (stop func()) {
	pause := 25 * time.Millisecond // a secondary may be down
	if s.examined.Load().small {
		pause = 250 * time.Microsecond
	}
	waiting, stop := context.WithCancel(ctx)
	s.running.Go(func() {
		for ; pause < 50*time.Millisecond && wait.Sleep(waiting, pause); pause *= 2 {
			if !s.writes.idle() { // they write the journal too
				continue
			}
			_ = run(s.life, s.db, doc("delete", s.options.Collection, "deletes", bson.A{doc("q", doc("_id", id, "version", 0), "limit", 1)},
				"writeConcern", doc("w", 1, "j", true)), nil)
		}
	})
	return stop
}

func aggregate[T any](ctx context.Context, s *Store, concern string, stages ...bson.D) ([]T, error) {
	if concern == linearizable {
		defer s.hurry(ctx, settingsID)()
	}
	return all[T](ctx, s.db, doc("aggregate", s.options.Collection, "pipeline", stages, "cursor", doc("batchSize", 2000), "readConcern", doc("level", concern)))
}

// search returns the first rows that match, from all shards.
func (s *Store) search(ctx context.Context, filter, order bson.D, limit int) ([]*row, error) {
	if limit <= 0 {
		return nil, nil
	}
	return all[*row](ctx, s.db, doc("find", s.options.Collection, "filter", filter, "sort", order, "limit", limit, "batchSize", limit+1, "readConcern", doc("level", local)))
}

// among selects the rows whose field has one of some values. nil selects all.
func among[T any](field string, values []T) bson.D {
	if values == nil {
		return nil
	}
	list := make(bson.A, len(values)) // a list of small numbers must not become a string of bytes
	for i, v := range values {
		list[i] = v
	}
	return doc(field, doc("$in", list))
}

// Find implements driver.Store.
func (s *Store) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (driver.Known, error) { return s.find(ctx, id) })
}

func (s *Store) find(ctx context.Context, id driver.OperationID) (k driver.Known, err error) {
	_, err = s.edit(ctx, id, false, func(r *row, v *view) (bool, error) {
		k = s.known(r, *v)
		return false, nil
	})
	return k, err
}

// Entries implements driver.Store.
func (s *Store) Entries(ctx context.Context, id driver.OperationID) ([]driver.Entry, error) {
	return viewed(ctx, s, func(ctx context.Context, _ view) ([]driver.Entry, error) {
		r, err := s.read(ctx, id)
		return r.Entries, err
	})
}

// tally returns the number of rows that match, and the largest age of a field.
func (s *Store) tally(ctx context.Context, concern string, v view, field string, filter bson.D) (int, time.Duration, error) {
	found, err := aggregate[struct {
		N     int
		First time.Time
	}](ctx, s, concern, doc("$match", filter), doc("$group", doc("_id", nil, "n", doc("$sum", 1), "first", doc("$min", "$"+field))))
	if len(found) == 0 {
		return 0, 0, err
	}
	return found[0].N, max(0, v.now.Sub(found[0].First)), err
}
