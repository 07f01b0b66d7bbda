package mongostore

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/timings"
)

// maxMigrationTime limits each step that reads the whole collection, which takes a long time in a large store.
const maxMigrationTime = 24 * time.Hour

// migrationRecord is the document that records that a store has been migrated. The format can't, because version 1.11
// stored 4 for a pause, and 3 for a resume.
type migrationRecord struct {
	ID   string `bson:"_id"`
	Seal seal   `bson:",inline"`

	// RaisedRetention means that the default RetainOperations replaces the former default in the settings.
	RaisedRetention bool `bson:",omitempty"`
}

// readMigrationRecord returns the zero value if the store hasn't been migrated.
func (s *Store) readMigrationRecord(ctx context.Context) (migrationRecord, error) {
	found, err := aggregate[migrationRecord](ctx, s, linearizable, doc("$match", doc("_id", migrationID)))
	if len(found) == 0 {
		return migrationRecord{}, err
	}
	return found[0], err
}

// apply returns the timings that are in force in a store with this record and the stored timings.
func (r migrationRecord) apply(stored timings.Agreed) timings.Agreed {
	if r.RaisedRetention && stored[rules.StoreRetention] == rules.FormerDefaultRetention {
		return rules.WithDefaultRetention(stored)
	}
	return stored
}

// migrate brings the store to the current format [A18]. Each step can be repeated, and the record comes last, so that
// another call can finish an interrupted migration.
func (s *Store) migrate(ctx context.Context, isMigrated bool) error {
	_, err := s.updateSettings(ctx, func(m *settings, _ time.Time) bool {
		isCurrent := m.Format == format
		m.Format = format
		return !isCurrent
	})
	if err != nil || isMigrated {
		return err
	}
	if err := s.doubtStaleFailures(ctx); err != nil {
		return err
	}
	changes, err := aggregate[adminEntry](ctx, s, linearizable,
		doc("$match", append(adminEntriesBefore(adminEntryPrefix+"~"), doc("admin.type", rules.AdminTimings)...)))
	if err != nil {
		return err
	}
	var entries []driver.AdminEntry
	for _, c := range changes {
		entries = append(entries, c.Admin)
	}
	if rules.ShouldRaiseRetention(s.storedTimings, s.options.Timings, entries) {
		return s.raiseRetention(ctx)
	}
	v, err := s.view(ctx)
	if err != nil {
		return err
	}
	_, err = s.write(ctx, doc("insert", 0, "document", migrationRecord{ID: migrationID, Seal: v.seal()}))
	return err
}

// raiseRetention inserts a migration record that raises the retention, together with the middleware's period and the
// audit log entry. It does nothing if a concurrent migration has inserted a record.
func (s *Store) raiseRetention(ctx context.Context) error {
	// Revocations and exports read this entry to learn what the shorter period may have purged.
	entry := auditlog.TimingsEntry(ctx, s.storedTimings, rules.WithDefaultRetention(s.storedTimings))
	for {
		if record, err := s.readMigrationRecord(ctx); record.ID != "" || err != nil {
			return err
		}
		periods, err := s.readRetentions(ctx)
		if err != nil {
			return err
		}
		periods.addMiddleware()
		v, err := s.view(ctx)
		if err != nil {
			return err
		}
		wrote, err := s.writeAudited(ctx, v, entry, func(ctx context.Context) (bool, error) {
			if wrote, err := s.swapRetentions(ctx, v, periods); !wrote || err != nil {
				return false, err
			}
			record := migrationRecord{ID: migrationID, Seal: v.seal(), RaisedRetention: true}
			return s.write(ctx, doc("insert", 0, "document", record))
		})
		if err != nil {
			return err
		}
		if wrote {
			storekit.WarnRetentionRaised(ctx, s.options.Logger, "")
			return nil
		}
	}
}

// clearRaisedRetention makes the settings the only source of RetainOperations again. Call it after writing the period
// that is in force to the settings.
func (s *Store) clearRaisedRetention(ctx context.Context) error {
	v, err := s.view(ctx)
	if err != nil {
		return err
	}
	_, err = s.write(ctx, doc("update", 0, "filter", doc("_id", migrationID, "raisedretention", true),
		"updateMods", migrationRecord{ID: migrationID, Seal: v.seal()}))
	return err
}

// doubtStaleFailures repairs rows that version 0.3 or earlier wrote. There, a former owner without a permit can have
// failed the operation during another owner's call. An assumed call keeps it from reporting that a new ID is safe [X4].
func (s *Store) doubtStaleFailures(ctx context.Context) error {
	isStaleFailure := doc("$and", bson.A{
		doc("$eq", bson.A{"$$this.type", rules.EntryReport}),
		doc("$eq", bson.A{"$$this.effect", rules.EffectApplied}),
		doc("$eq", bson.A{"$$this.outcome", driver.Failed.String()}),
		doc("$ne", bson.A{"$$this.fence", "$operation.permitted"}),
		doc("$lt", bson.A{"$$this.fence", doc("$subtract", bson.A{"$operation.fence", 1})}),
	})
	entries := doc("$ifNull", bson.A{"$entries", bson.A{}})
	filter := doc(
		"operation.status", driver.Failed,
		"operation.standing", doc("$gt", 0, "$lt", driver.ManyPermits),
		"$expr", doc("$anyElementTrue", doc("$map", doc("input", entries, "in", isStaleFailure))))
	for {
		scanCtx, cancel := context.WithTimeout(ctx, maxMigrationTime)
		rows, err := aggregate[*row](scanCtx, s, readLocal, doc("$match", filter), doc("$limit", 1000))
		cancel()
		if err != nil || len(rows) == 0 {
			return err
		}
		_, err = s.swapRows(ctx, rows, func(r *row, _ view) bool {
			rules.AssumeLostCalls(r.Operation)
			return true
		})
		if err != nil {
			return err
		}
	}
}
