package mongostore

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// maxMigrationTime limits each step that reads the whole collection, which takes a long time in a large store.
const maxMigrationTime = 24 * time.Hour

// migrationRecord is the document that records that a store has been migrated. The format can't, because version 1.11
// sets it to 4 for a pause, and to 3 for a resume.
type migrationRecord struct {
	ID   string `bson:"_id"`
	Seal seal   `bson:",inline"`
}

func (s *Store) isMigrated(ctx context.Context) (bool, error) {
	found, err := aggregate[migrationRecord](ctx, s, linearizable, doc("$match", doc("_id", migrationID)))
	return len(found) > 0, err
}

// migrate brings the store to the current format [A18]. Each step can be repeated, and the record comes last, so that
// another call can finish an interrupted migration.
func (s *Store) migrate(ctx context.Context, isMigrated bool) error {
	_, err := s.updateSettings(ctx, func(m *settings, _ time.Time) bool {
		isCurrent := m.Format == format && m.Counting
		m.Format = format
		m.Counting = true
		return !isCurrent
	})
	if err != nil || isMigrated {
		return err
	}
	if err := s.doubtStaleFailures(ctx); err != nil {
		return err
	}
	v, err := s.view(ctx)
	if err != nil {
		return err
	}
	_, err = s.write(ctx, doc("insert", 0, "document", migrationRecord{ID: migrationID, Seal: v.seal()}))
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
			r.Operation.Permits += driver.ManyPermits
			return true
		})
		if err != nil {
			return err
		}
	}
}
