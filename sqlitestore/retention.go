package sqlitestore

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Retainer = (*Store)(nil)

// RetainKeys implements driver.Retainer. If the store is older than retentions by kind, run [Migrate] first.
func (s *Store) RetainKeys(ctx context.Context, kind string, retention time.Duration) error {
	return s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		if err := t.need(retentions()); err != nil {
			return err
		}
		before, err := t.retentionsByKind()
		if err != nil || before[kind] == retention {
			return err
		}
		if err := t.record(rules.RetentionEntry(ctx, kind, before[kind], retention), s.writer.log); err != nil {
			return err
		}
		if retention == 0 {
			_, err = t.write("delete_retention", kind)
		} else {
			_, err = t.write("put_retention", kind, retention.Microseconds())
		}
		return err
	})
}

// KeyRetentions implements driver.Retainer.
func (s *Store) KeyRetentions(ctx context.Context) (byKind map[string]time.Duration, err error) {
	err = s.read(ctx, func(t *txn) error {
		byKind, err = t.retentionsByKind()
		return err
	})
	return byKind, err
}

func (t *txn) retentionsByKind() (map[string]time.Duration, error) {
	all, err := t.retentions()
	byKind := map[string]time.Duration{}
	for _, r := range all {
		byKind[r.kind] = r.length
	}
	return byKind, err
}

// retention is the retention of one kind.
type retention struct {
	kind    string
	length  time.Duration
	sweptTo int64 // in microseconds; the purge is done with the operations that were settled until then
}

func (t *txn) retentions() (all []retention, err error) {
	if has, err := t.has(t.ctx, retentions()); !has {
		return nil, err
	}
	err = t.each("list_retentions", func(r *row) {
		all = append(all, retention{kind: r.text(), length: time.Duration(r.int()) * time.Microsecond, sweptTo: r.int()})
	})
	return all, err
}

// sweepFactor is how many operations a sweep reads for each one that it may delete. Most can be of other kinds.
const sweepFactor = 32

// dueKeys returns operations that are past their kind's retention. The caller must delete the first limit of them.
// unread says that the search isn't finished.
func (t *txn) dueKeys(limit int) (rows []due, unread bool, err error) {
	all, err := t.retentions()
	if err != nil {
		return nil, false, err
	}
	for _, r := range all {
		found, more, err := t.sweep(r, max(0, limit-len(rows)))
		if err != nil {
			return nil, false, err
		}
		rows, unread = append(rows, found...), unread || more
	}
	return rows, unread, nil
}

// sweep is dueKeys for one kind. No index has the kind, so sweep reads all operations in the order of their settlement, and
// remembers its place. It waits at an operation whose call window is still open.
func (t *txn) sweep(r retention, limit int) (rows []due, unread bool, err error) {
	end := t.now.Add(-r.length).UnixMicro()
	from := min(r.sweptTo, end) // the retention can have grown, or the clock was set back
	err = t.each("next_swept", func(next *row) { end, unread = next.int(), true }, from, end, int64(sweepFactor*(limit+1)))
	if err != nil {
		return nil, false, err
	}
	stopped := false
	err = t.each("find_keys", func(found *row) {
		key, settled := due{row: found.int(), since: found.time()}, found.int()
		if stopped {
			return
		}
		if !key.since.After(t.now) {
			rows = append(rows, key)
		}
		if key.since.After(t.now) || len(rows) > limit {
			stopped, end, unread = true, settled-1, false
		}
	}, from, end, r.kind, r.length.Microseconds(), t.identity.Timings.PurgeMargin.Microseconds(), int64(limit)+1)
	if err != nil || limit == 0 {
		return rows, false, err
	}
	if end != r.sweptTo {
		_, err = t.write("update_swept", r.kind, end)
	}
	return rows, unread, err
}
