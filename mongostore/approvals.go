package mongostore

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Consider implements driver.Approver.
func (s *Store) Consider(ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error)) (driver.Known, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (k driver.Known, decided error) {
		var asker *driver.Caller // nil without a claim
		mine := claim{Request: id, Call: bson.NewObjectID()}
		_, err := s.edit(ctx, id, false, func(r *row, v *view) (bool, error) { // [Q4]
			var step driver.Step
			k = r.known(*v)
			if step, decided = decide(k); decided != nil || step.Request == nil || step.StoreID != v.StoreID {
				return false, nil
			}
			if step.MaxWaiting > 0 {
				asker, mine.Until = &step.Request.For, v.now.Add(v.ahead+s.longestWrite())
				mine.Kind, mine.Rule = step.Request.Intent.Kind, rules.LastAskedRule(step.Request)
				if others, err := s.claim(ctx, *asker, mine, *v); err != nil || others >= step.MaxWaiting { // [Q10]
					return false, err
				}
			}
			k = k.After(step)
			r.Operation, r.Grant, r.Request = k.Operation, k.Grant, k.Request
			return true, nil
		})
		if err != nil { // the write can still arrive, so the claim stays until it expires
			return driver.Known{}, err
		}
		if asker != nil { // if this fails, the claim expires
			_ = run(ctx, s.db, doc("findAndModify", s.locks.Name(), "query", claimsOf(*asker), "fields", doc("_id", 1),
				"update", doc("$pull", doc("claims", doc("call", mine.Call))), "writeConcern", doc("w", 1)), nil)
		}
		return k, theirs{decided}
	})
}

// claim announces a request that is about to be written. An asker's requests are on many shards, so no write can count them.
type claim struct {
	Request driver.OperationID
	Call    bson.ObjectID
	Until   time.Time

	// Older versions write neither field. Their claims count for each rule.
	Kind, Rule string
}

func (c claim) mayShareRule(other claim) bool {
	return c.Kind == "" || c.Kind == other.Kind && c.Rule == other.Rule
}

// lastAskedUnder selects the rows whose request has a claim's kind and rule, as rules.SameRule does.
func lastAskedUnder(c claim) bson.D {
	asked := doc("$filter", doc("input", "$request.log", "cond", doc("$eq", bson.A{"$$this.type", rules.EntryAsked})))
	rule := doc("$getField", doc("field", "rule", "input", doc("$last", asked)))
	return doc("request.intent.kind", c.Kind, "$expr", doc("$eq", bson.A{doc("$ifNull", bson.A{rule, ""}), doc("$literal", c.Rule)}))
}

// claim adds a claim, and returns how many other requests of the asker wait or have an earlier claim, under the same rule.
func (s *Store) claim(ctx context.Context, asker driver.Caller, mine claim, v view) (int, error) {
	active := doc("$filter", doc("input", doc("$ifNull", bson.A{"$claims", bson.A{}}), "cond", doc("$gt", bson.A{"$$this.until", v.now})))
	added := doc("$literal", bson.A{mine}) // otherwise, a kind that begins with $ would be code
	add := doc("claims", doc("$concatArrays", bson.A{active, added}), "until", doc("$max", bson.A{"$until", mine.Until}))
	var response struct{ Value struct{ Claims []claim } }
	err := run(ctx, s.db, doc("findAndModify", s.locks.Name(), "query", claimsOf(asker), "update", bson.A{doc("$set", add)},
		"upsert", true, "new", true, "writeConcern", majority()), &response)
	if err != nil {
		return 0, err
	}
	claimed := []driver.OperationID{mine.Request}
	for _, c := range response.Value.Claims {
		if c.mayShareRule(mine) && !slices.Contains(claimed, c.Request) {
			claimed = append(claimed, c.Request)
		}
	}
	ofAsker := doc("_id", doc("$nin", claimed), "request.for.principal", asker.Principal, "request.for.tenant", asker.Tenant,
		"request.for.identityprovider", asker.IdentityProvider)
	waiting := slices.Concat(v.atStage(driver.StageWaiting), ofAsker, lastAskedUnder(mine))
	written, _, err := s.tally(ctx, linearizable, v, askedAt, waiting)
	return written + len(claimed) - 1, err
}

// CountWaiting implements driver.Approver.
func (s *Store) CountWaiting(ctx context.Context) (n int, oldest time.Duration, err error) {
	n, err = viewedList(ctx, s, func(ctx context.Context, v view) (n int, err error) {
		n, oldest, err = s.tally(ctx, local, v, askedAt, v.atStage(driver.StageWaiting))
		return n, err
	})
	return n, oldest, err
}

// RequestNotices implements driver.Approver.
func (s *Store) RequestNotices(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	read := viewed[[]driver.Known]
	if failed {
		read = viewedList
	}
	return read(ctx, s, func(ctx context.Context, v view) (found []driver.Known, _ error) {
		filter := doc("request.noticeat", doc("$gt", 0, "$lte", v.now))
		if failed {
			filter = append(doc("request.noticeat", doc("$gt", 0)), noticeFailed()...)
		}
		rows, err := s.search(ctx, filter, doc("request.noticeat", 1), limit)
		for _, r := range rows {
			found = append(found, r.known(v))
		}
		return found, err
	})
}
