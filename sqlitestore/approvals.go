package sqlitestore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Approver = (*Store)(nil)

// hasRequests reports whether a kind was ever guarded. Until then, the tables of approvals are empty or missing.
func (t *txn) hasRequests() bool { return t.rule >= approvalsRule }

// Guard implements driver.Approver. If the store is older than approvals, Guard adds their tables.
func (s *Store) Guard(ctx context.Context, kinds []string) error {
	names := list(kinds)
	return s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		if !t.hasRequests() {
			if _, err := t.ExecContext(t.ctx, approvalsSchema, nil); err != nil {
				return err
			}
			if err := t.turnOn(approvalsRule); err != nil { // [Q6]
				return err
			}
		}
		return t.changeGuarded("insert_guarded", names)
	})
}

// Release implements driver.Approver.
func (s *Store) Release(ctx context.Context, kind string) error {
	return s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		guarded, err := t.guardedKinds()
		if err != nil || !slices.Contains(guarded, kind) {
			return err
		}
		if err := t.record(rules.ReleaseEntry(ctx, kind), s.writer.log); err != nil {
			return err
		}
		return t.changeGuarded("delete_guarded", kind)
	})
}

func (t *txn) changeGuarded(name string, kinds any) (err error) {
	if t.hasRequests() {
		t.cached.guarded = nil
		_, err = t.write(name, kinds)
	}
	return err
}

// Guarded implements driver.Approver.
func (s *Store) Guarded(ctx context.Context) (kinds []string, err error) {
	err = s.read(ctx, func(t *txn) error {
		kinds, err = t.guardedKinds()
		return err
	})
	return slices.Clone(kinds), err
}

// guardedKinds reads the kinds only after the file has changed, so that most admissions need no statement for them.
func (t *txn) guardedKinds() ([]string, error) {
	if t.hasRequests() && t.cached.guarded == nil {
		kinds := []string{}
		if err := t.each("list_guarded", func(r *row) { kinds = append(kinds, r.text()) }); err != nil {
			return nil, err
		}
		t.cached.guarded = kinds
	}
	return t.cached.guarded, nil
}

func (t *txn) request(id driver.OperationID) (q *driver.Request, err error) {
	record := ""
	if t.hasRequests() {
		err = t.each("find_request", func(r *row) { record = r.text() }, id[:])
	}
	if record != "" && json.Unmarshal([]byte(record), &q) != nil {
		return nil, fmt.Errorf("the request %s is damaged", id)
	}
	return q, err
}

// Consider implements driver.Approver. decide must not call the store.
func (s *Store) Consider(ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error)) (driver.Known, error) {
	k, err := s.Find(ctx, id)
	if err != nil {
		return k, err
	}
	step, refused := decide(k)
	if refused != nil || step.Request == nil { // most calls retry a request, and needn't wait for the write lock
		return k, refused
	}
	k, err = write(ctx, s, driver.ErrUnavailable, func(t *txn) (driver.Known, error) {
		k, err := t.known(id)
		if err != nil {
			return k, err
		}
		var step driver.Step
		if step, refused = decide(k); refused != nil || step.Request == nil || step.StoreID != t.identity.StoreID {
			return k, nil
		}
		if full, err := t.tooMany(step); full || err != nil {
			return k, err
		}
		return k.After(step), t.writeRequest(k, k.After(step))
	})
	if err != nil {
		return k, err
	}
	return k, refused
}

func (t *txn) tooMany(step driver.Step) (bool, error) {
	if step.MaxWaiting <= 0 {
		return false, nil
	}
	q, waiting := step.Request, 0
	count := func(r *row) {
		if rules.MayShareRule(r.text(), q) {
			waiting++
		}
	}
	err := t.each("list_asked", count, micros(t.now), t.epoch.Number, q.ID[:],
		q.For.IdentityProvider, q.For.Tenant, q.For.Principal, q.Intent.Kind, int64(step.MaxWaiting))
	return waiting >= step.MaxWaiting, err
}

// writeRequest writes a request along with its grant or revocation [Q4].
func (t *txn) writeRequest(before, k driver.Known) error {
	q := k.Request
	stage, until := k.Stage()
	record, err := json.Marshal(q)
	if err == nil {
		_, err = t.write("replace_request", q.ID[:], q.Intent.Kind, q.For.IdentityProvider, q.For.Tenant, q.For.Principal,
			micros(q.AskedAt), micros(q.AnswerBy), q.Epoch, int64(stage), micros(until), micros(q.NoticeAt), q.Problem != "", string(record))
	}
	if err == nil && before.Grant != nil {
		_, err = t.write("delete_grant", q.ID[:])
	}
	if err == nil && k.Grant != nil {
		_, err = t.write("insert_grant", grantColumns(*k.Grant)...)
	}
	if err == nil && k.Operation != before.Operation {
		_, err = t.insert(*k.Operation)
	}
	if err != nil {
		return err
	}
	return t.catchUpSometimes(q.ID)
}

// CountWaiting implements driver.Approver.
func (s *Store) CountWaiting(ctx context.Context) (n int, oldest time.Duration, err error) {
	err = s.readList(ctx, func(t *txn) error {
		if !t.hasRequests() {
			return nil
		}
		return t.each("count_waiting", func(r *row) { n, oldest = int(r.int()), time.Duration(r.int())*time.Microsecond }, micros(t.now), t.epoch.Number)
	})
	return n, oldest, err
}

// maintainRequests keeps the indexes of open requests small, because an admission doesn't write to its request. It also updates
// pawl_request_index.
func (s *Store) maintainRequests(ctx context.Context) error {
	const chunk int64 = 1000
	more := false
	err := s.read(ctx, func(t *txn) error { more = t.hasRequests(); return nil })
	if err != nil || !more {
		return err
	}
	for more {
		more, err = write(ctx, s, driver.ErrUnavailable, func(t *txn) (bool, error) {
			n, err := t.write("close_requests", micros(t.now), chunk)
			return n == chunk, err
		})
		if err != nil {
			return err
		}
	}
	return s.updateIndex(ctx)
}
