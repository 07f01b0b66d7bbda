package mongostore

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
)

// This file keeps the declaration of keys per caller [A20]. Its sweep lists the keys that have no nameDoc, because an
// earlier release wrote them, or because their kind had keys per caller [A19].

// keysPerPage is the number of operations that one page of the sweep reads.
const keysPerPage = 1000

// A namesRecord has the declaration and the sweep's cursor. It exists once the store's keys have been listed.
type namesRecord struct {
	ID         string `bson:"_id"`
	Seal       seal   `bson:",inline"`
	Scopes     storekit.KeyScopes
	SweptTo    time.Time // the sweep is done with the operations that were created earlier; zero for none
	MigratedAt time.Time // when the last complete sweep of Migrate began
}

func (r namesRecord) exists() bool { return r.Seal.Version != 0 }

// readNamesRecord reads the record outside any transaction.
func (s *Store) readNamesRecord(ctx context.Context) (namesRecord, error) {
	found, err := aggregate[namesRecord](mongo.NewSessionContext(ctx, nil), s, linearizable,
		doc("$match", doc("_id", namesID)))
	if err != nil || len(found) == 0 {
		return namesRecord{ID: namesID}, err
	}
	if len(found[0].Scopes.PerCaller) > 0 {
		s.hasKeysPerCaller.Store(true)
	}
	return found[0], nil
}

// confirmPerCaller reports whether a kind has keys per caller. A view can miss a recent declaration, so call this
// before a rejection.
func (s *Store) confirmPerCaller(ctx context.Context, kind string) (bool, error) {
	r, err := s.readNamesRecord(ctx)
	return slices.Contains(r.Scopes.PerCaller, kind), err
}

// saveNamesRecord writes r together with its audit log entries. It returns false if the record has changed since it was
// read.
func (s *Store) saveNamesRecord(ctx context.Context, r namesRecord, entries []driver.AdminEntry) (bool, error) {
	v, err := s.view(ctx)
	if err != nil {
		return false, err
	}
	next := r
	next.Seal = v.seal()
	change := doc("insert", 0, "document", next)
	if r.exists() {
		change = doc("update", 0, "filter", doc("_id", namesID, "version", r.Seal.Version), "updateMods", next)
	}
	if entries == nil {
		return s.write(ctx, change)
	}
	return s.writeAudited(ctx, v, entries[0], func(ctx context.Context) (bool, error) {
		if wrote, err := s.write(ctx, change); !wrote || err != nil {
			return false, err
		}
		for _, e := range entries[1:] {
			if err := s.insertAuditEntry(ctx, v, e); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

// prepareNames applies the option KeysPerCaller, and lists the store's keys if it has no namesRecord. Migrate always
// completes the sweep.
func (s *Store) prepareNames(ctx context.Context) error {
	if err := s.saveKeyScopes(ctx); err != nil || s.mode.Purpose != storekit.ToMigrate {
		return err
	}
	// Until the views from before an undo have expired, instances can admit keys without listing them.
	if len(s.mode.UndoKeysPerCaller) > 0 {
		if err := s.drainWrites(ctx); err != nil {
			return err
		}
	}
	return s.completeSweep(ctx)
}

func (s *Store) saveKeyScopes(ctx context.Context) error {
	for {
		r, err := s.readNamesRecord(ctx)
		if err != nil {
			return err
		}
		scopes, entries, err := r.Scopes.Apply(ctx, s.options.KeysPerCaller, s.mode)
		if err != nil || r.exists() && entries == nil {
			return err
		}
		r.Scopes = scopes
		if len(s.mode.UndoKeysPerCaller) > 0 {
			r.SweptTo = time.Time{} // so the purge finishes the work if this process stops
		}
		if !r.exists() { // the record comes last, so that another call can finish an interrupted migration
			if r, err = s.sweepAll(ctx, r); err != nil {
				return err
			}
		}
		if wrote, err := s.saveNamesRecord(ctx, r, entries); wrote || err != nil {
			return err
		}
	}
}

func (s *Store) completeSweep(ctx context.Context) error {
	r, err := s.readNamesRecord(ctx)
	if err != nil {
		return err
	}
	// An import keeps its operations' original times, and the previous release's doesn't list them.
	imports, err := aggregate[adminEntry](ctx, s, linearizable, doc("$match", doc(
		"_id", doc("$gt", adminEntryID(driver.Position{At: r.MigratedAt}), "$lt", adminEntryPrefix+"~"),
		"admin.type", rules.AdminImport)), doc("$limit", 1))
	if err != nil {
		return err
	}
	if len(imports) > 0 {
		r.SweptTo = time.Time{}
	}
	if r, err = s.sweepAll(ctx, r); err != nil {
		return err
	}
	_, err = s.saveNamesRecord(ctx, r, nil) // after a conflict, the next sweep only repeats this work
	return err
}

// sweepAll lists the keys from r's cursor on, and returns r with the new cursor.
func (s *Store) sweepAll(ctx context.Context, r namesRecord) (namesRecord, error) {
	start, err := s.view(ctx)
	if err != nil {
		return r, err
	}
	until := start.now.Add(s.maxWriteDelay()) // another instance's clock can be ahead
	for r.SweptTo.Before(until) {
		if r.SweptTo, err = s.sweepPage(ctx, r, until); err != nil {
			return r, err
		}
	}
	r.SweptTo = s.sweepHorizon(start)
	r.MigratedAt = start.now
	return r, nil
}

// sweepHorizon returns the time before which no operation can still be created. A commit can follow a late admission.
func (s *Store) sweepHorizon(v view) time.Time { return v.now.Add(-2 * s.maxWriteDelay()) }

// continueSweep lists one page of keys, for the purge. It reports whether more are due.
func (s *Store) continueSweep(ctx context.Context, v view) (more bool, _ error) {
	r, err := s.readNamesRecord(ctx)
	horizon := s.sweepHorizon(v)
	if err != nil || !r.exists() || !r.SweptTo.Before(horizon) {
		return false, err
	}
	if r.SweptTo, err = s.sweepPage(ctx, r, horizon); err != nil {
		return false, err
	}
	wrote, err := s.saveNamesRecord(ctx, r, nil) // after a conflict, another instance is sweeping
	return wrote && r.SweptTo.Before(horizon), err
}

// sweepPage lists the keys of one page of the operations that were created from r.SweptTo until a time. It returns
// where the next page starts.
func (s *Store) sweepPage(ctx context.Context, r namesRecord, until time.Time) (time.Time, error) {
	from := time.UnixMicro(max(1, r.SweptTo.UnixMicro())) // the index of this field requires a positive bound
	last, err := aggregate[*row](ctx, s, readLocal,
		doc("$match", doc(createdAt, doc("$gte", from, "$lt", until))),
		doc("$sort", doc(createdAt, 1)),
		doc("$project", doc(createdAt, 1)),
		doc("$skip", keysPerPage-1),
		doc("$limit", 1))
	if err != nil {
		return from, err
	}
	if len(last) > 0 {
		until = last[0].Operation.CreatedAt.Add(time.Microsecond)
	}
	rows, err := aggregate[*row](ctx, s, linearizable, // a former primary could miss rows
		doc("$match", doc(createdAt, doc("$gte", from, "$lt", until), "named", nil, "operation.use.issuer", "",
			"operation.intent.kind", doc("$nin", kindsWithoutClaims(r.Scopes)))),
		doc("$project", doc("operation.id", 1, "operation.use", 1, "operation.intent.kind", 1,
			"operation.caller.tenant", 1, "operation.erased", 1)))
	if err != nil {
		return from, err
	}
	return until, inParallel(ctx, s, rows, func(key *row, v view) error {
		_, err := s.listKey(ctx, key.Operation, v)
		return err
	})
}

func kindsWithoutClaims(scopes storekit.KeyScopes) []string {
	return append([]string{rules.KindHTTPRequest}, scopes.PerCaller...)
}
