package pgstore

import (
	"context"
	"crypto/sha256"
	"reflect"

	"github.com/pawl-go/pawl/driver"
)

// This file runs concurrent calls of Consider as one transaction of two round trips. The first one reads all requests, without
// locking them. The second one writes each step whose request hasn't changed since, and commits. A step that loses this race, or
// that needs more than one statement, is decided again by considerWithLock.
//
// The read could be cheaper outside the transaction. But version 0.3 finds new duplicate requests by assuming that a request gets
// its timestamp after its transaction has begun [Q13].

// consideration is one call of Consider in a batch. Its caller reads it only after the batch has committed.
type consideration struct {
	decide decision

	complete bool // known and refused are the result
	known    driver.Known
	refused  error // from decide

	recordHash []byte // of the stored request; nil if there is none
}

// considerBatch runs the considerations of a batch, whose IDs are distinct and sorted.
func (s *Store) considerBatch(ctx context.Context, on session, batch []*request) error {
	later := []string{s.sql["lock_asker"], s.sql["swap_request"+formOne], s.sql["swap_request"+formMany]}
	if err := on.prepareWrites(ctx, later); err != nil {
		return err
	}
	on = s.withNames(on, later...)
	finds := make([]*request, len(batch))
	for i, r := range batch {
		finds[i] = s.findToConsider(r)
	}
	if err := on.exchange(ctx, on.begin, []step{s.statement(finds)}); err != nil {
		return err
	}
	var writes batchWrites
	for i, r := range batch {
		if finds[i].found { // otherwise, the table meta is empty, which considerWithLock reports
			writes.decide(r.consideration, s.identity.StoreID)
		}
	}
	// The read has set a short lock_timeout for the transaction. So a lock that another instance holds rejects the batch, and
	// delays only the request that needs it.
	var steps []step
	if writes.limited != nil {
		steps = append(steps, s.lockAskers(writes.limited...))
	}
	if writes.swaps != nil {
		steps = append(steps, s.statement(writes.swaps))
	}
	return on.exchange(ctx, steps, on.commit) // even without a write, so that a standby has what was read [A13]
}

// findToConsider returns the read of a consideration. It resets the consideration, because a rejected batch is sent again.
func (s *Store) findToConsider(r *request) *request {
	c := r.consideration
	*c = consideration{decide: c.decide}
	find, known := s.find(&r.id)
	readKnown := find.read
	find.read = func(row columns) {
		if record := row[len(row)-1]; record != nil {
			c.recordHash = new(sha256.Sum256(record))[:]
		}
		readKnown(row)
		c.known = *known
	}
	return find
}

// batchWrites collects what a batch writes.
type batchWrites struct {
	swaps   []*request
	limited []driver.Caller     // the requesters of the steps that have a MaxWaiting
	waiting map[requester]int64 // how many of the swaps leave a request pending
}

// requester identifies the requests that can count toward the same MaxWaiting.
type requester struct{ identityProvider, tenant, principal, kind string }

// decide calls a consideration's function, and adds the step if swap_request.sql can write it.
func (w *batchWrites) decide(c *consideration, storeID [16]byte) {
	before := c.known
	next, refused := c.decide(before)
	if refused != nil || next.Request == nil || next.StoreID != storeID {
		c.complete, c.refused = true, refused
		return
	}
	newGrant := &driver.Grant{} // none
	switch {
	case next.Revocation != nil:
		return
	case reflect.DeepEqual(next.Grant, before.Grant):
	case before.Grant == nil:
		newGrant = next.Grant
	default:
		return
	}
	args, err := requestColumns(before, next)
	if err != nil {
		c.complete, c.refused = true, err
		return
	}
	q, after := next.Request, before.After(next)
	if next.MaxWaiting > 0 {
		w.limited = append(w.limited, q.For)
	}
	args = append(args, &c.recordHash, before.Operation != nil, int64(next.MaxWaiting), w.countWaiting(after))
	w.swaps = append(w.swaps, &request{
		name: "swap_request",
		id:   q.ID,
		args: append(args, grantColumns(newGrant)...),
		read: func(columns) { c.complete, c.known = true, after },
	})
}

// countWaiting notes a request that the batch writes. It returns how many pending requests of the same requester and kind come
// before it in the batch, because the statement can't see its own rows [Q10].
func (w *batchWrites) countWaiting(k driver.Known) int64 {
	if stage, _ := k.Stage(); stage != driver.StageWaiting {
		return 0
	}
	if w.waiting == nil {
		w.waiting = map[requester]int64{}
	}
	by := k.Request.For
	key := requester{identityProvider: by.IdentityProvider, tenant: by.Tenant, principal: by.Principal, kind: k.Request.Intent.Kind}
	w.waiting[key]++
	return w.waiting[key] - 1
}
