package mongostore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

const (
	// format is that of all documents. An instance replaces whole documents, so a new field that must be kept needs a new format.
	format = 1

	// countingFormat replaces format when counts are required. Its number is that rule's version in the other stores.
	countingFormat = 3

	// The settings are in the rows' collection, so that no store can have them without its rows.
	settingsID = "settings"
)

// settings is the document with the store's identity, and with everything that all instances must obey.
type settings struct {
	ID               string `bson:"_id"`
	Seal             seal   `bson:",inline"`
	Format           int
	StoreID          [16]byte
	Realm            string
	Secret, TokenKey [32]byte
	Timings          timings.Agreed
	RaisedAt         time.Time     // when MaxGrantLifetime was last raised
	LifetimeBefore   time.Duration // of grants that were issued before RaisedAt
	Epoch            driver.Epoch
	Guarded          []string  // sorted
	Guards           int       // how often kinds were added
	GuardsInForce    int       // for how many of these no earlier admission can still arrive
	NoticesSince     time.Time // earlier settlements have no notice
	Counting         bool      `bson:",omitempty"` // the format is countingFormat, and no write of an older version can still arrive
}

func (m settings) hasKnownFormat() bool { return m.Format == format || m.Format == countingFormat }

// join takes the store's identity, and returns what this instance doesn't agree with.
func (s *Store) join(m settings) (problems []string) {
	joined, differ := m.Timings.Join(s.options.Timings)
	if s.options.AdoptTimings {
		joined, differ = m.Timings.Adopt(s.options.Timings), nil
	}
	invalid := joined.Validate()
	note(&problems, !m.hasKnownFormat(), "the store has format %d, which this version of Pawl doesn't know; upgrade Pawl", m.Format) // [Q6]
	note(&problems, m.StoreID != driver.StoreIDOf(m.Realm, m.Secret), "realm or secret were changed in the store's settings; restore a backup")
	note(&problems, s.options.Realm != "" && s.options.Realm != m.Realm, "Realm is %q, and the store's is %q; leave it out, or correct the connection string", s.options.Realm, m.Realm)
	note(&problems, differ != nil, "%v", differ)
	note(&problems, differ == nil && invalid != nil, "the timings don't fit together with those in the store: %v", invalid)
	s.identity = driver.Identity{
		StoreID: m.StoreID, Realm: m.Realm, Secret: m.Secret, TokenKey: m.TokenKey, Timings: joined, TakesFence: true,
	}
	s.agreed = m.Timings
	return problems
}

// set changes the settings atomically, and returns them. change reports whether to write them.
func (s *Store) set(ctx context.Context, change func(m *settings, now time.Time) bool) (settings, error) {
	return s.setRecorded(ctx, nil, change)
}

// setRecorded is set with an entry for the admin log, which can be nil.
func (s *Store) setRecorded(ctx context.Context, e *driver.AdminEntry, change func(m *settings, now time.Time) bool) (settings, error) {
	defer s.latest.Store(nil)
	for {
		v, err := s.freshView(ctx)
		if err != nil {
			return settings{}, err
		}
		m := *v.settings
		if m.Seal = v.seal(); !change(&m, v.now) {
			return m, nil
		}
		write := func(ctx context.Context) (bool, error) {
			return s.write(ctx, doc("update", 0, "filter", doc("_id", settingsID, "version", v.Seal.Version), "updateMods", m))
		}
		var ok bool
		if e == nil {
			ok, err = write(ctx)
		} else {
			ok, err = s.writeRecorded(ctx, v, *e, write)
		}
		if ok || err != nil {
			return m, err
		}
	}
}

// adopt replaces the timings that all instances agree on.
func (s *Store) adopt(ctx context.Context) error {
	adoption := rules.Adoption{From: s.agreed, To: s.identity.Timings.Agreed()} // a reading with other timings is an error
	if maps.Equal(adoption.From, adoption.To) {
		return nil
	}
	shutOut := false
	entry := rules.TimingsEntry(ctx, adoption.From, adoption.To)
	written, err := s.setRecorded(ctx, &entry, func(m *settings, now time.Time) bool {
		// An earlier grant may have been revoked, and its row deleted, in the belief that it had expired [P1].
		if old := m.Timings["MaxGrantLifetime"]; s.identity.Timings.MaxGrantLifetime > old {
			m.RaisedAt, m.LifetimeBefore = now, min(old, cmp.Or(m.LifetimeBefore, old))
		}
		m.Epoch, shutOut = adoption.Epoch(m.Epoch, now) // [P5]
		m.Timings = adoption.To
		return true
	})
	if err != nil {
		return err
	}
	s.agreed = adoption.To
	if shutOut {
		rules.TellShutOut(ctx, s.options.Logger, written.Epoch)
	}
	return after("the timings are changed", s.outwait(ctx, adoption.From))
}

// outwait waits until no admission under the former timings can take effect, if a purge under the present ones could
// delete the operation of its grant first [P5].
func (s *Store) outwait(ctx context.Context, agreed timings.Agreed) error {
	former, err := agreed.Join(timings.Timings{})
	if err != nil || former.AdmissionLeeway+longestWriteOf(&former) <= s.keptAfterExpiry() {
		return err
	}
	s.options.Logger.InfoContext(ctx, "pawl: waiting for admissions that are under way", "for", longestWriteOf(&former).String())
	return s.options.wait(ctx, longestWriteOf(&former))
}

// drain waits until no write can take effect that was decided under earlier settings.
func (s *Store) drain(ctx context.Context) error {
	v, err := s.view(ctx)
	if err != nil {
		return err
	}
	if why := s.unbounded(v); why != "" {
		return misconfigured("%s; then repeat the change", why)
	}
	s.options.Logger.InfoContext(ctx, "pawl: waiting for admissions that are under way", "for", s.longestWrite().String())
	if err := s.options.wait(ctx, s.longestWrite()); err != nil {
		return err
	}
	return s.unlock(ctx, doc("_id", doc("$type", "objectId"))) // waits for each transaction that has a seat
}

// Guard implements driver.Approver. If a kind is new, Guard waits as [Store.RaiseEpoch] does.
func (s *Store) Guard(ctx context.Context, kinds []string) error {
	return s.do(ctx, func(ctx context.Context) error {
		guarded, err := s.set(ctx, func(m *settings, _ time.Time) bool {
			next := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Guarded, kinds))))
			if slices.Equal(next, m.Guarded) {
				return false
			}
			m.Guarded, m.Guards = next, m.Guards+1
			return true
		})
		if err != nil || guarded.GuardsInForce == guarded.Guards {
			return err
		}
		const done = "the kinds of the rules now need an approval, and versions of Pawl without approvals are locked out"
		if err := s.drain(ctx); err != nil { // [Q5]
			return after(done, err)
		}
		_, err = s.set(ctx, func(m *settings, _ time.Time) bool {
			m.GuardsInForce = max(m.GuardsInForce, guarded.Guards)
			return true
		})
		return after(done, err)
	})
}

// Release implements driver.Approver.
func (s *Store) Release(ctx context.Context, kind string) error {
	return s.do(ctx, func(ctx context.Context) error {
		_, err := s.setRecorded(ctx, new(rules.ReleaseEntry(ctx, kind)), func(m *settings, _ time.Time) bool {
			guarded := slices.Contains(m.Guarded, kind)
			m.Guarded = slices.DeleteFunc(slices.Clone(m.Guarded), func(k string) bool { return k == kind })
			return guarded
		})
		if err != nil {
			return err
		}
		return after("the kind is released", s.options.wait(ctx, oldestReading))
	})
}

// Guarded implements driver.Approver.
func (s *Store) Guarded(ctx context.Context) ([]string, error) {
	return viewed(ctx, s, func(_ context.Context, v view) ([]string, error) { return slices.Clone(v.Guarded), nil })
}

// RaiseEpoch implements driver.Store. It waits for admissions that can be under way: 16 seconds with the default timings, and
// until open transactions have ended. After an error, call it again.
func (s *Store) RaiseEpoch(ctx context.Context) (driver.Epoch, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (driver.Epoch, error) {
		entry := driver.NewAdminEntry(ctx, rules.AdminInvalidate)
		m, err := s.setRecorded(ctx, &entry, func(m *settings, now time.Time) bool { // [A12]
			m.Epoch = driver.Epoch{Number: m.Epoch.Number + 1, Since: now.Add(s.identity.Timings.IssueSkew)}
			return true
		})
		if err != nil {
			return m.Epoch, err
		}
		err = s.markUnsettled(ctx, m.Epoch.Number) // so that recovery can't use the wait
		if err == nil {
			err = s.drain(ctx)
		}
		if err == nil {
			err = s.markUnsettled(ctx, m.Epoch.Number)
		}
		return m.Epoch, after("all earlier grants are rejected, but not yet in admissions that were under way", err)
	})
}

// markUnsettled marks each unsettled operation of an earlier epoch once.
func (s *Store) markUnsettled(ctx context.Context, epoch int64) error {
	for {
		rows, err := aggregate[*row](ctx, s, linearizable, doc("$match", append(unsettled(), doc("epoch", doc("$lt", epoch))...)), doc("$limit", 1000))
		if err != nil || len(rows) == 0 {
			return err
		}
		_, err = s.swapAll(ctx, rows, func(r *row, v view) bool {
			o := r.Operation
			r.Epoch, o.Standing, o.Fence = epoch, o.Standing+driver.ManyStanding, o.Fence+1
			if o.LeaseUntil.After(v.now) {
				o.LeaseUntil = v.now
			}
			return true
		})
		if err != nil {
			return err
		}
	}
}
