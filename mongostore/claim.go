package mongostore

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A sharded collection can have no unique index besides its shard key's. So each name has a document, which an
// admission writes before its operation [A19]. See docs/internals/decisions.md#one-holder-for-a-name.

// A nameDoc points from a name to the keys that may hold it. It proves nothing by itself: a key holds the name only if
// its operation exists, and has this kind. It has no personal data.
type nameDoc struct {
	ID    driver.OperationID `bson:"_id"` // see nameID
	Seal  seal               `bson:",inline"`
	Phase phase              // always phaseName
	Since time.Time          // no admission of a listed key can arrive after this
	Kind  string
	Keys  []driver.OperationID // several only after an import, an undone declaration, or an earlier release
}

// readName returns a name's document, which has no keys if it doesn't exist.
func (s *Store) readName(ctx context.Context, id driver.OperationID) (nameDoc, error) {
	d := nameDoc{ID: id}
	raw, err := s.reads.submit(ctx, id)
	if raw != nil {
		err = s.decode(raw, &d)
	}
	return d, err
}

// swapName is like swapRow, for a name. An operation that follows must be sealed with the same view.
func (s *Store) swapName(ctx context.Context, d nameDoc, v view) (bool, error) {
	version := d.Seal.Version
	if until := v.now.Add(v.clockSkew + s.maxWriteDelay()); until.After(d.Since) {
		d.Since = until
	}
	d.Seal = v.seal()
	d.Phase = phaseName
	filter := doc("_id", d.ID, "version", version)
	switch {
	case version == 0:
		return s.write(ctx, doc("insert", 0, "document", d))
	case d.Keys == nil:
		return s.write(ctx, doc("delete", 0, "hint", idIndex, "filter", filter))
	}
	return s.write(ctx, doc("update", 0, "hint", idIndex, "filter", filter, "updateMods", d))
}

// holdersOf returns the keys in d that hold the name, other than own. It reads outside any transaction, whose snapshot
// could be older than an operation.
func (s *Store) holdersOf(ctx context.Context, d nameDoc, own driver.OperationID) (ids []driver.OperationID, _ error) {
	for _, id := range d.Keys {
		if id == own {
			continue
		}
		r, err := s.readRow(mongo.NewSessionContext(ctx, nil), id)
		if err != nil {
			return nil, err
		}
		if r.Operation != nil && r.Operation.Intent.Kind == d.Kind {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// isAbandoned reports whether no operation can still follow d. v must be older than the read of d's holders, or an
// operation could arrive in between.
func (s *Store) isAbandoned(d nameDoc, v view) bool {
	return v.now.After(d.Since) && s.describeClockSkew(v) == ""
}

// claimName reports whether the key c.Own may be inserted into r under the view v. If guess is true, it only tries to
// insert the name, which saves a read.
func (s *Store) claimName(ctx context.Context, c driver.Claim, r *row, v view, guess bool) (_ bool, err error) {
	if c.Name == "" || slices.Contains(v.keysPerCaller, c.Kind) {
		return true, nil
	}
	for {
		d := nameDoc{ID: nameID(c.Hash)}
		if !guess {
			if d, err = s.readName(ctx, d.ID); err != nil {
				return false, err
			}
		}
		if rules.IsClaimed(c, d.Keys) {
			others, err := s.holdersOf(ctx, d, c.Own)
			if err != nil {
				return false, err
			}
			if others != nil || !s.isAbandoned(d, v) {
				return s.confirmPerCaller(ctx, c.Kind)
			}
		}
		d.Kind = c.Kind
		d.Keys = []driver.OperationID{c.Own}
		r.Named, err = s.swapName(ctx, d, v)
		if r.Named || err != nil || guess {
			return r.Named, err
		}
	}
}

// listKey adds an operation to its name, whatever other keys hold that. It returns false if the operation has no claim.
func (s *Store) listKey(ctx context.Context, o *driver.Operation, v view) (bool, error) {
	hash, hasClaim := rules.ClaimHashOf(s.identity.Secret, *o)
	if !hasClaim {
		return false, nil
	}
	d := nameDoc{ID: nameID(hash)}
	for {
		d.Kind = o.Intent.Kind
		if !slices.Contains(d.Keys, o.ID) {
			d.Keys = append(d.Keys, o.ID)
		}
		wrote, err := s.swapName(ctx, d, v)
		if wrote || err != nil {
			return wrote, err
		}
		if d, err = s.readName(ctx, d.ID); err != nil {
			return false, err
		}
	}
}

// Holders implements [driver.Claimer]. It returns the IDs that are in use under each claim's name. That takes one
// query, unless another caller has used a name.
func (s *Store) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	if len(claims) == 0 {
		return nil, nil
	}
	return callWithView(ctx, s, func(ctx context.Context, v view) ([][]driver.OperationID, error) {
		var ids []driver.OperationID
		for _, c := range claims {
			ids = append(ids, c.Own, c.Request, nameID(c.Hash))
		}
		found, err := s.readBatch(ctx, ids)
		if err != nil {
			return nil, err
		}
		all := make([][]driver.OperationID, len(claims))
		for i, c := range claims {
			own, request, name := found[3*i], found[3*i+1], found[3*i+2]
			if name != nil && !slices.Contains(v.keysPerCaller, c.Kind) {
				if all[i], err = s.otherHolders(ctx, c, name); err != nil {
					return nil, err
				}
			}
			if own != nil {
				all[i] = append(all[i], c.Own)
			}
			if request != nil {
				all[i] = append(all[i], c.Request)
			}
		}
		return all, nil
	})
}

// otherHolders returns the other callers' keys that exclude c, given its name's document.
func (s *Store) otherHolders(ctx context.Context, c driver.Claim, name bson.Raw) ([]driver.OperationID, error) {
	var d nameDoc
	if err := s.decode(name, &d); err != nil {
		return nil, err
	}
	others, err := s.holdersOf(ctx, d, c.Own)
	if err != nil || others == nil {
		return nil, err
	}
	isPerCaller, err := s.confirmPerCaller(ctx, c.Kind)
	if err != nil || isPerCaller {
		return nil, err
	}
	return others, nil
}

// releaseNames deletes the names that no key holds. The others are due again after another retention period.
func (s *Store) releaseNames(ctx context.Context, ids []driver.OperationID) error {
	return inParallel(ctx, s, ids, func(id driver.OperationID, v view) error {
		d, err := s.readName(ctx, id)
		if err != nil || d.Keys == nil || !s.isAbandoned(d, v) {
			return err
		}
		if d.Keys, err = s.holdersOf(ctx, d, driver.OperationID{}); err != nil {
			return err
		}
		_, err = s.swapName(ctx, d, v) // after a conflict, the name is in use again
		return err
	})
}

// purgeNames deletes the names that a crash, or the previous release's purge, has left behind. It reports whether more
// may be due.
func (s *Store) purgeNames(ctx context.Context, v view) (more bool, _ error) {
	due := doc("phase", phaseName, "since", doc("$lte", v.now.Add(-s.identity.Timings.RetainOperations)))
	found, err := s.search(ctx, due, doc("since", 1), maxBatchSize)
	if err != nil {
		return false, err
	}
	var ids []driver.OperationID
	for _, r := range found {
		ids = append(ids, r.ID)
	}
	return len(ids) == maxBatchSize, s.releaseNames(ctx, ids)
}

// inParallel calls do for each item, up to one batch at a time, so that the reads and writes share their commands.
func inParallel[T any](ctx context.Context, s *Store, items []T, do func(T, view) error) error {
	for batch := range slices.Chunk(items, maxBatchSize) {
		v, err := s.view(ctx)
		if err != nil {
			return err
		}
		var running sync.WaitGroup
		errs := make([]error, len(batch))
		for i, item := range batch {
			running.Go(func() { errs[i] = do(item, v) })
		}
		running.Wait()
		for _, err := range errs {
			if err != nil {
				return err
			}
		}
	}
	return nil
}
