package mongostore

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.BacklogCounter = (*Store)(nil)

// CountBacklog implements driver.BacklogCounter.
func (s *Store) CountBacklog(ctx context.Context, period time.Duration) (driver.Backlog, error) {
	return viewedList(ctx, s, func(ctx context.Context, v view) (b driver.Backlog, err error) {
		b.Expiring, err = s.countResults(ctx, doc("$match", append(v.atStage(driver.StageWaiting), expiring(v)...)))
		if err != nil {
			return b, err
		}
		b.Expired, err = s.countResults(ctx,
			doc("$match", doc(askedAt, doc("$gt", 0))),
			doc("$sort", doc(askedAt, -1, "_id", -1)),
			doc("$limit", rules.BacklogReads),
			doc("$match", doc(
				"phase", doc("$in", []phase{phaseAsked, phaseGranted}),
				"since", doc("$gt", v.now.Add(-period), "$lte", v.now),
			)))
		if err != nil {
			return b, err
		}
		b.Undelivered, err = s.countUndelivered(ctx, v)
		return b, err
	})
}

// expiring selects the waiting requests that are past rules.ExpiringFrom.
func expiring(v view) bson.D {
	left := doc("$subtract", bson.A{"$stageuntil", v.now})
	quarter := doc("$divide", bson.A{doc("$subtract", bson.A{"$stageuntil", "$" + askedAt}), 4})
	return doc("$expr", doc("$lte", bson.A{left, doc("$min", bson.A{quarter, rules.ExpiringWithin.Microseconds()})}))
}

func (s *Store) countUndelivered(ctx context.Context, v view) (int, error) {
	recent := doc("$gt", v.now.Add(-rules.AbandonedAfter))
	ofRequests, err := s.countResults(ctx, doc("$match", append(doc("request.noticeat", recent), noticeFailed()...)))
	if err != nil {
		return 0, err
	}
	ofOperations, err := s.countResults(ctx,
		doc("$match", doc("noticeat", doc("$gt", 0))),
		doc("$unwind", "$notices"),
		doc("$match", doc("notices.dueat", recent, "notices.problem", doc("$ne", ""))))
	return ofRequests + ofOperations, err
}

// countResults returns how many documents a pipeline ends with.
func (s *Store) countResults(ctx context.Context, stages ...bson.D) (int, error) {
	found, err := aggregate[struct{ N int }](ctx, s, local, append(stages, doc("$count", "n"))...)
	if len(found) == 0 {
		return 0, err
	}
	return found[0].N, err
}
