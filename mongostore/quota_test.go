package mongostore

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/storetest"
)

func noWait(context.Context, time.Duration) error { return nil }

func slotFor(s *Store, name string, limit int) driver.QuotaSlot {
	return driver.QuotaSlot{StoreID: s.identity.StoreID, ID: keyedOp(s, name).ID, Limit: limit, Period: 24 * time.Hour}
}

func takeSlot(t *testing.T, s *Store, name string, limit int) bool {
	t.Helper()
	taken, err := s.TakeQuotaSlot(t.Context(), slotFor(s, name, limit))
	must.Succeed(t, err)
	return taken
}

// testLargestQuota begins with a stored count that lacks one place. Later instances must be able to read its form.
func testLargestQuota(t *testing.T, uri string) {
	clock := &storetest.Clock{}
	s, _ := openFaulty(t, uri, Options{now: clock.Now, wait: noWait})
	ctx := t.Context()
	id := doc("_id", "count 0000000000000000000000000000000000000000000000000000000000000000")
	slots := make(bson.A, rules.MaxQuotaSlots-1)
	for i := range slots {
		slots[i] = doc("request", driver.OperationID{}, "takenat", clock.Now())
	}
	v, err := s.view(ctx)
	must.Succeed(t, err)
	seal := v.seal()
	stored := append(doc("places", slots, "stamp", seal.Stamp, "from", seal.From, "until", seal.Until), id...)
	must.Succeed(t, errorOf(s.write(ctx, doc("insert", 0, "document", stored))))
	equal(t, "the last place", takeSlot(t, s, "last", rules.MaxQuotaSlots), true)
	equal(t, "one more", takeSlot(t, s, "more", rules.MaxQuotaSlots), false)

	clock.Advance(24 * time.Hour)
	equal(t, "a place on the next day", takeSlot(t, s, "next", rules.MaxQuotaSlots), true)
	var kept struct{ Places bson.A }
	must.Succeed(t, s.db.Collection("pawl").FindOne(ctx, id).Decode(&kept))
	equal(t, "the places in the document", len(kept.Places), 1)

	pinSnapshot(s)
	must.Succeed(t, s.db.Collection("pawl").Drop(ctx))
	wantError(t, errorOf(s.TakeQuotaSlot(ctx, slotFor(s, "lost", 1))), driver.ErrUnavailable, "dropped")
}

// testClaimsCountPerRule leaves claims, as instances do that die before they write their requests.
func testClaimsCountPerRule(t *testing.T, uri string) { // [Q10]
	s, _ := openFaulty(t, uri, Options{})
	ctx, requester := t.Context(), driver.Caller{Principal: "ana"}
	v, err := s.view(ctx)
	must.Succeed(t, err)
	until := v.now.Add(time.Hour)
	addClaim := func(name, kind, rule string) int {
		n, err := s.addClaim(ctx, requester, claim{
			Request: keyedOp(s, name).ID, Call: bson.NewObjectID(), Until: until, Kind: kind, Rule: rule,
		}, v)
		must.Succeed(t, err)
		return n
	}
	equal(t, "the first claim", addClaim("a", "refund", "small"), 0)
	equal(t, "under another rule", addClaim("b", "refund", "large"), 0)
	equal(t, "of another kind", addClaim("c", "mail", "small"), 0)
	equal(t, "under the first rule again", addClaim("d", "refund", "small"), 1)
}
