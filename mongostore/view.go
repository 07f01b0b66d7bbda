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

// A settingsSnapshot is the store's settings and clock, as returned by one linearizable query.
type settingsSnapshot struct {
	Settings settings       `bson:",inline"`
	Clock    bson.DateTime  // the router's clock, or the primary's if there is no router
	Cluster  bson.Timestamp // the cluster time: the latest second that any server's clock has shown

	keysPerCaller []string // from the namesRecord; see Store.hasKeysPerCaller

	sent, received time.Time // the start and end of the query, on this process's clock
}

// A view is the settings and the time on which a decision is based.
//
// A write to one shard can't check the settings, which may be on another shard. Each instance therefore decides
// from a recent snapshot, and puts a validity period (a seal) in the write. The shard rejects the write if the
// view is too old, or is ahead of the shard's clock. To make a change of the settings binding, it is then enough
// to wait until all earlier seals have expired. See drainWrites, and
// docs/internals/decisions.md#mongodb-writes.
type view struct {
	*settings
	keysPerCaller         []string      // can lack a recent declaration; see confirmPerCaller
	now                   time.Time     // the store's time: the snapshot's clock plus the time elapsed since
	validFrom, validUntil time.Time     // the period in which a write that is based on this view is valid
	clockSkew             time.Duration // how far the cluster time is ahead of the snapshot's clock
}

// maxSnapshotAge is the longest time for which any instance reuses a settings snapshot.
const maxSnapshotAge = time.Second

// view returns the settings and the store's time. It queries the store unless the last snapshot is recent. It
// returns ErrMisconfigured if the last check of the deployment found problems.
func (s *Store) view(ctx context.Context) (v view, err error) {
	t, r, now := &s.identity.Timings, s.lastSnapshot.Load(), time.Now()
	age, limit := maxSnapshotAge, min(maxSnapshotAge, t.AdmissionBound/3, t.LeaseMargin/2)
	if r != nil {
		// Use the larger age: the monotonic clock can stop while the machine sleeps, and the wall clock can step.
		age = max(now.Sub(r.sent), now.Round(0).Sub(r.sent))
	}
	switch {
	case age >= limit:
		// The nil session keeps the query out of the caller's transaction.
		if r, err = s.snapshots.submit(mongo.NewSessionContext(ctx, nil), struct{}{}); err != nil {
			return v, err
		}
	case age >= limit/2 && s.snapshots.isIdle(): // refresh early, so that a busy instance never waits for it
		s.running.Go(func() { _, _ = s.freshView(s.lifetime) })
	}
	return s.viewOf(r), cmp.Or(ctx.Err(), problemsError(s.deployment.Load().Problems)) // [A11]
}

func (s *Store) viewOf(r *settingsSnapshot) view {
	t, snapshotTime := &s.identity.Timings, r.Clock.Time().UTC()
	v := view{settings: &r.Settings, now: snapshotTime.Add(time.Since(r.received)).Truncate(time.Microsecond)}
	v.keysPerCaller = r.keysPerCaller
	v.clockSkew = max(0, time.Unix(int64(r.Cluster.T), 0).Sub(snapshotTime))
	v.validFrom, v.validUntil = v.now.Add(-t.ClockStepBound), snapshotTime.Add(v.clockSkew+t.AdmissionBound)
	if s.options.now != nil { // a test's clock
		v.now = s.options.now()
	}
	return v
}

// viewFor returns a view that is at least as recent as the last write to r, which another instance may have made.
// An epoch, which increases when an operator invalidates all grants, shows whether the snapshot is older than r.
func (s *Store) viewFor(ctx context.Context, r *row) (view, error) {
	v, err := s.view(ctx)
	if err == nil &&
		(r.Grant != nil && r.Grant.Epoch > v.Epoch.Number || r.Request != nil && r.Request.Epoch > v.Epoch.Number) {
		v, err = s.freshView(ctx)
	}
	return s.advanceToRow(v, r), err
}

// advanceToRow advances v's time to that of r's last write, if v is slightly behind. That keeps a row's timestamps
// in order despite clock skew.
func (s *Store) advanceToRow(v view, r *row) view {
	if behind := r.At.Sub(v.now); behind > 0 && behind <= maxSnapshotAge+s.identity.Timings.ClockStepBound {
		v.now = r.At
	}
	return v
}

// freshView returns a view from a new snapshot. Unlike view, it doesn't report the deployment's problems.
func (s *Store) freshView(ctx context.Context) (view, error) {
	r, err := s.snapshots.submit(mongo.NewSessionContext(ctx, nil), struct{}{})
	if err != nil {
		return view{}, err
	}
	return s.viewOf(r), nil
}

// readSettings queries a snapshot. It returns nil if the settings document doesn't exist.
func (s *Store) readSettings(ctx context.Context) (*settingsSnapshot, error) {
	sent := time.Now()
	found, err := aggregate[*settingsSnapshot](ctx, s, linearizable,
		doc("$match", doc("_id", settingsID)),
		doc("$set", doc("clock", "$$NOW", "cluster", "$$CLUSTER_TIME")))
	if err != nil || len(found) == 0 {
		return nil, err
	}
	found[0].sent, found[0].received = sent, time.Now()
	return found[0], nil
}

// refreshSnapshot queries one snapshot for a batch of callers, and caches it unless a newer one is cached. It
// returns ErrMisconfigured if the store is no longer the one that this instance opened, or is incompatible.
func (s *Store) refreshSnapshot(ctx context.Context, batch []struct{}) ([]*settingsSnapshot, error) {
	switch r, err := s.readSettings(ctx); {
	case err != nil:
		return nil, err
	case r == nil || r.Settings.StoreID != s.identity.StoreID: // [A1]
		return nil, misconfigured("the store was deleted or replaced while this instance ran; " +
			"stop all instances, restore a backup, and run pawl invalidate-grants and pawl import")
	case !r.Settings.hasKnownFormat() || !maps.Equal(r.Settings.Timings, s.storedTimings):
		return nil, misconfigured("the store's format or timings changed while this instance ran; restart the instance")
	default:
		if s.hasKeysPerCaller.Load() { // an undo is then as binding as a change of the settings [A20]
			names, err := s.readNamesRecord(ctx)
			if err != nil {
				return nil, err
			}
			r.keysPerCaller = names.Scopes.PerCaller
		}
		for old := s.lastSnapshot.Load(); old == nil || old.sent.Before(r.sent); old = s.lastSnapshot.Load() {
			s.lastSnapshot.CompareAndSwap(old, r)
		}
		return slices.Repeat([]*settingsSnapshot{r}, len(batch)), nil
	}
}

// A seal is a document's version and the validity period of its last write. Every write sets a new seal, and the
// collection's validator rejects the write unless From <= Stamp < Until [A4, P2]. No cryptography is involved.
type seal struct {
	// Version is compared by conditional writes. It is random, so that it also differs from the version of a
	// purged row with the same ID. It is zero if the document doesn't exist.
	Version int64

	Stamp       bson.Timestamp // sent as zero, which the shard replaces with its own time, in seconds
	From, Until bson.Timestamp
}

func (v view) seal() seal {
	return seal{
		Version: rand.Int64() | 1,
		From:    bson.Timestamp{T: uint32(v.validFrom.Unix())},
		Until:   bson.Timestamp{T: uint32(v.validUntil.Unix() + 1)},
	}
}

// sealFor returns the seal for a write. An operation's owner gets a longer validity period, because on a slow
// store, its snapshot can be seconds old, and its write can wait in the queue.
func (s *Store) sealFor(ctx context.Context, v view) seal {
	if wait.HasPriority(ctx) {
		v.validUntil = v.validUntil.Add(rules.WriteBound(&s.identity.Timings))
	}
	return v.seal()
}

// validator returns the collection's validator, which enforces the seals.
func validator() bson.D {
	return doc("$expr", doc("$and", bson.A{
		doc("$lte", bson.A{"$from", "$stamp"}),
		doc("$lt", bson.A{"$stamp", "$until"}),
	}))
}

// maxWriteDelay returns how long after its snapshot an admission can still take effect. Its seal is valid for
// AdmissionBound, rounded up by as much as a second, on a clock that can be ClockStepBound behind. The shard then
// allows the command another AdmissionBound.
func (s *Store) maxWriteDelay() time.Duration { return maxWriteDelayOf(&s.identity.Timings) }

func maxWriteDelayOf(t *timings.Timings) time.Duration {
	return 2*t.AdmissionBound + t.ClockStepBound + time.Second
}

// describeClockSkew explains why maxWriteDelay doesn't hold at the moment, or returns "" if it does. The cluster
// time never goes back, so after a clock was ahead, it stands still, and seals don't expire.
func (s *Store) describeClockSkew(v view) string {
	if v.clockSkew <= s.identity.Timings.ClockStepBound+time.Second {
		return ""
	}
	return fmt.Sprintf("MongoDB's cluster time is %v ahead of the clock, so late writes have no time limit; "+
		"correct the clocks of all servers and routers, and wait until they have caught up",
		v.clockSkew.Round(time.Second))
}
