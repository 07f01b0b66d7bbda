package mongostore

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Erase implements driver.Store.
func (s *Store) Erase(ctx context.Context, id driver.OperationID, hashes []byte) error {
	return s.do(ctx, func(ctx context.Context) error {
		for {
			if done, err := s.erase(ctx, id, hashes); done || err != nil {
				return err
			}
		}
	})
}

// erase makes one attempt. It returns false if the row has changed since it was read.
func (s *Store) erase(ctx context.Context, id driver.OperationID, hashes []byte) (done bool, _ error) {
	r, err := s.read(ctx, id)
	if err != nil {
		return false, err
	}
	v, err := s.viewFor(ctx, r)
	o := r.Operation
	switch {
	case err != nil:
		return false, err
	case o == nil:
		return false, notFound(id)
	case !o.Status.Settled():
		return false, driver.Errorf(driver.ErrRefused, "operation %s is %s; erase it when it has a final outcome", id, o.Status)
	case o.Erased != nil:
		return true, nil
	}
	entry := rules.ErasureEntry(ctx, s.identity, *o)
	o.Use, o.Intent.Details, o.Caller, o.Result, o.Reason, o.Erased = driver.Use{}, "", driver.Caller{}, o.Result[:0], "", hashes
	r.Grant, r.Request = nil, nil
	for i := range r.Entries {
		r.Entries[i].Reason = ""
	}
	return s.writeRecorded(ctx, v, entry, func(ctx context.Context) (bool, error) { return s.swap(ctx, r, v) })
}

// Purge implements driver.Store.
func (s *Store) Purge(ctx context.Context, limit int) (driver.PurgeReport, error) {
	return viewed(ctx, s, func(ctx context.Context, v view) (done driver.PurgeReport, err error) {
		if done.Held = s.unbounded(v); done.Held == "" && limit > 0 {
			if done.Held, err = s.probe(ctx, v); err != nil { // [P2]
				return done, err
			}
		}
		t := s.identity.Timings
		margin := s.keptAfterExpiry()
		due := doc("phase", doc("$in", []phase{phaseAsked, phaseGranted, phaseSettled, phaseNoticed}), // [P3]
			"since", doc("$lte", v.now.Add(-t.RetainOperations)), "operation.grantexpiry", doc("$not", doc("$gte", v.now.Add(-margin)))) // [P1]
		for {
			left := min(limit-done.Operations-done.Grants-done.Requests, largestGroup) // [P4]
			rows, err := s.search(ctx, due, doc("since", 1), max(left, 1))
			switch {
			case err != nil:
				return done, err
			case len(rows) == 0 && done.Held == "":
				if err := s.purgeKeys(ctx, v, limit, &done); err != nil || limit == 0 {
					return done, err
				}
				if err := s.purgeAdminLog(ctx, v); err != nil {
					return done, err
				}
				return done, s.unlock(ctx, doc("until", doc("$lt", v.now)))
			case len(rows) == 0:
				return done, nil
			case left <= 0 || done.Held != "":
				done.More, done.Overdue = done.Held == "", v.now.Sub(rows[0].Since.Add(t.RetainOperations))
				if o := rows[0].Operation; o != nil {
					done.Overdue = min(done.Overdue, v.now.Sub(o.GrantExpiry.Add(margin)))
				}
				return done, nil
			}
			if err := s.purge(ctx, rows, &done); err != nil {
				return done, err
			}
		}
	})
}

// keptAfterExpiry is for how long after a grant's expiry its operation is kept in any case.
func (s *Store) keptAfterExpiry() time.Duration {
	return s.identity.Timings.AdmissionLeeway + max(s.identity.Timings.PurgeMargin, s.longestWrite())
}

func (s *Store) purge(ctx context.Context, rows []*row, done *driver.PurgeReport) error {
	counter := map[*row]*int{}
	rows, err := s.swapAll(ctx, rows, func(r *row, _ view) bool {
		switch r.Phase {
		case phaseAsked:
			counter[r], r.Request = &done.Requests, nil
		case phaseGranted: // a request can outlast its unused grant
			counter[r], r.Grant = &done.Grants, nil
		default:
			counter[r], r.Operation, r.Grant, r.Request = &done.Operations, nil, nil, nil
		}
		return true
	})
	for _, r := range rows {
		*counter[r]++
	}
	return err
}

// probe confirms a write under a view, so the view isn't ahead of a shard's clock; no validator checks that in a deletion.
// It returns a reason if MongoDB also accepts a late write.
func (s *Store) probe(ctx context.Context, v view) (held string, _ error) {
	try := func() error {
		_, err := s.write(ctx, doc("update", 0, "filter", doc("_id", "probe"), "updateMods", v.seal(), "upsert", true))
		return err
	}
	if err := try(); err != nil {
		return "", err
	}
	v.until = v.from.Add(-time.Second)
	switch err := try(); {
	case err == nil:
		return "MongoDB accepts late writes; restore the collection's validator, as pawl check shows", nil
	case !errors.Is(err, errLate):
		return "", err
	}
	return "", nil
}

// unlock deletes claims or seats.
func (s *Store) unlock(ctx context.Context, filter bson.D) error {
	return run(ctx, s.db, doc("delete", s.locks.Name(), "deletes", bson.A{doc("q", filter, "limit", 0)}, "writeConcern", majority()), nil)
}
