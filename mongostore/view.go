package mongostore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// reading is the settings and the store's clock, as one query returned them.
type reading struct {
	Settings settings       `bson:",inline"`
	Clock    bson.DateTime  // of the router, or without one, of the primary
	Cluster  bson.Timestamp // the latest second that any server's clock has shown

	sent, received time.Time // on the process's clock
}

// view is what a decision may assume. The shard refuses the decision's write if the view is too old or ahead of its clock.
type view struct {
	*settings
	now         time.Time
	from, until time.Time
	ahead       time.Duration // how far the cluster's time is ahead of the clock
}

// oldestReading is the longest time for which any instance uses a reading again.
const oldestReading = time.Second

// view returns the settings and the store's time. It queries the store unless a reading is very recent.
func (s *Store) view(ctx context.Context) (v view, err error) {
	t, r, now := &s.identity.Timings, s.latest.Load(), time.Now()
	age, limit := oldestReading, min(oldestReading, t.AdmissionBound/3, t.LeaseMargin/2)
	if r != nil { // The monotonic clock can stand still while a machine sleeps, and the wall clock can step.
		age = max(now.Sub(r.sent), now.Round(0).Sub(r.sent))
	}
	switch {
	case age >= limit:
		if r, err = s.readings.ask(mongo.NewSessionContext(ctx, nil), struct{}{}); err != nil {
			return v, err
		}
	case age >= limit/2 && s.readings.idle(): // so that the calls of a busy instance never wait for a reading
		s.running.Go(func() { _, _ = s.freshView(s.life) })
	}
	return s.viewOf(r), cmp.Or(ctx.Err(), refusal(s.examined.Load().Problems)) // [A11]
}

func (s *Store) viewOf(r *reading) view {
	t, read := &s.identity.Timings, r.Clock.Time().UTC()
	v := view{settings: &r.Settings, now: read.Add(time.Since(r.received)).Truncate(time.Microsecond)}
	v.ahead = max(0, time.Unix(int64(r.Cluster.T), 0).Sub(read))
	v.from, v.until = v.now.Add(-t.ClockStepBound), read.Add(v.ahead+t.AdmissionBound)
	if s.options.now != nil {
		v.now = s.options.now()
	}
	return v
}

// viewFor returns a view that isn't older than the last decision about a row, which another instance can have made.
func (s *Store) viewFor(ctx context.Context, r *row) (view, error) {
	v, err := s.view(ctx)
	if err == nil && (r.Grant != nil && r.Grant.Epoch > v.Epoch.Number || r.Request != nil && r.Request.Epoch > v.Epoch.Number) {
		v, err = s.freshView(ctx)
	}
	return s.notBefore(v, r), err
}

// notBefore keeps the times of a row in order, although clocks differ a little.
func (s *Store) notBefore(v view, r *row) view {
	if behind := r.At.Sub(v.now); behind > 0 && behind <= oldestReading+s.identity.Timings.ClockStepBound {
		v.now = r.At
	}
	return v
}

func (s *Store) freshView(ctx context.Context) (view, error) {
	r, err := s.readings.ask(mongo.NewSessionContext(ctx, nil), struct{}{})
	if err != nil {
		return view{}, err
	}
	return s.viewOf(r), nil
}

// readSettings returns nil if there is no store.
func (s *Store) readSettings(ctx context.Context) (*reading, error) {
	sent := time.Now()
	found, err := aggregate[*reading](ctx, s, linearizable, doc("$match", doc("_id", settingsID)), doc("$set", doc("clock", "$$NOW", "cluster", "$$CLUSTER_TIME")))
	if err != nil || len(found) == 0 {
		return nil, err
	}
	found[0].sent, found[0].received = sent, time.Now()
	return found[0], nil
}

func (s *Store) readForAll(ctx context.Context, group []struct{}) ([]*reading, error) {
	switch r, err := s.readSettings(ctx); {
	case err != nil:
		return nil, err
	case r == nil || r.Settings.StoreID != s.identity.StoreID: // [A1]
		return nil, misconfigured("the store was deleted or replaced while this instance ran; stop all instances, restore a backup, and run pawl invalidate-grants")
	case !r.Settings.hasKnownFormat() || !maps.Equal(r.Settings.Timings, s.agreed):
		return nil, misconfigured("the store's format or timings changed while this instance ran; restart the instance")
	default:
		for old := s.latest.Load(); old == nil || old.sent.Before(r.sent); old = s.latest.Load() {
			s.latest.CompareAndSwap(old, r)
		}
		return slices.Repeat([]*reading{r}, len(group)), nil
	}
}

// seal is new in each write of a document. The collection's validator demands From <= Stamp < Until [A4, P2].
type seal struct {
	Version     int64          // random, so that it also differs from that of a purged row; zero if the document doesn't exist
	Stamp       bson.Timestamp // the shard replaces zero by its time, in seconds
	From, Until bson.Timestamp
}

func (v view) seal() seal {
	return seal{Version: rand.Int64() | 1, From: bson.Timestamp{T: uint32(v.from.Unix())}, Until: bson.Timestamp{T: uint32(v.until.Unix() + 1)}}
}

// sealFor returns the seal of a call's write. On a slow store, an owner's reading is seconds old, and its write can wait for its turn.
func (s *Store) sealFor(ctx context.Context, v view) seal {
	if wait.HasPriority(ctx) {
		v.until = v.until.Add(rules.WriteBound(&s.identity.Timings))
	}
	return v.seal()
}

func validator() bson.D {
	return doc("$expr", doc("$and", bson.A{doc("$lte", bson.A{"$from", "$stamp"}), doc("$lt", bson.A{"$stamp", "$until"})}))
}

// longestWrite is how long after a reading a write can take effect: until the slowest clock passes the seal, which is rounded
// to a second, and then until the shard ends the command.
func (s *Store) longestWrite() time.Duration { return longestWriteOf(&s.identity.Timings) }

func longestWriteOf(t *timings.Timings) time.Duration {
	return 2*t.AdmissionBound + t.ClockStepBound + time.Second
}

// unbounded says why longestWrite doesn't hold, or returns "". The cluster's time never goes back, so it stands still after a
// clock was ahead.
func (s *Store) unbounded(v view) string {
	if v.ahead <= s.identity.Timings.ClockStepBound+time.Second {
		return ""
	}
	return fmt.Sprintf("MongoDB's cluster time is %v ahead of the clock, so late writes have no time limit; correct the clocks of all servers and routers, and wait until they have caught up", v.ahead.Round(time.Second))
}
