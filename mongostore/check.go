package mongostore

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// deployment is what an examination found.
type deployment struct {
	driver.Facts
	routed, exists, sharded bool
	small                   bool        // the secondaries alone can't form a majority
	collection              bson.Binary // its UUID
	frozen                  bool        // an operator has blocked writes
	majority                int         // so many members have each confirmed write, at least
	concern                 any         // the operator's w, if a majority doesn't meet it already; otherwise nil

	indexes map[string]bool // those that exist, by name
}

type hello struct {
	Msg       string
	SetName   string        `bson:"setName"`
	LocalTime bson.DateTime `bson:"localTime"`
	Primary   bool          `bson:"isWritablePrimary"`
	Hosts     []string      // the members that can become the primary
	Arbiters  []string
}

func note(list *[]string, is bool, format string, args ...any) {
	if is {
		*list = append(*list, fmt.Sprintf(format, args...))
	}
}

// survey examines the deployment, and joins its store if it has one.
func (s *Store) survey(ctx context.Context) (*deployment, *reading, error) {
	d, err := s.examine(ctx)
	if err != nil || d.Problems != nil {
		return d, nil, err
	}
	if !d.exists {
		note(&d.Problems, s.options.MustExist, "%s", s.noStore()) // [A1]
		return d, nil, nil
	}
	rows, err := s.search(ctx, doc("_id", doc("$type", "binData")), doc(), 1) // first, because another instance can be creating the store
	if err != nil {
		return d, nil, err
	}
	r, err := s.readSettings(ctx)
	switch {
	case err != nil:
		return d, nil, err
	case r != nil:
		d.Problems = s.join(r.Settings)
	case len(rows) > 0: // [A2]
		d.Problems = []string{s.namespace() + " has rows, but lost its settings; restore a backup"}
	case s.options.MustExist: // [A1]
		d.Problems = []string{s.noStore()}
	}
	return d, r, nil
}

func (s *Store) noStore() string { return rules.NoStore("the collection " + s.namespace()) }

// watch notices if the deployment becomes unsafe, or safe again [A11]. No write can check that.
func (s *Store) watch() {
	for wait.Sleep(s.life, 5*time.Second) {
		_, _ = s.examine(s.life) // calls report an outage
	}
}

func (s *Store) examine(ctx context.Context) (*deployment, error) {
	d := &deployment{majority: 1, collection: bson.Binary{Subtype: bson.TypeBinaryUUID, Data: make([]byte, 16)}}
	err := s.examineServer(ctx, d)
	if err == nil {
		err = s.examineCollection(ctx, d)
	}
	if err == nil && d.exists {
		err = s.examineIndexes(ctx, d)
	}
	if err == nil && d.exists && d.routed {
		err = s.examineShardKey(ctx, d)
	}
	if err == nil && d.exists && d.Problems == nil {
		err = s.examineConcern(ctx, d)
	}
	if old := s.examined.Load(); err == nil && old != nil && s.agreed != nil && !d.collection.Equal(old.collection) {
		_, err = s.readForAll(ctx, nil) // resharding changes the UUID too, but keeps the store [A1]
	}
	if err == nil {
		s.examined.Store(new(*d))
	}
	return d, err
}

func (s *Store) examineServer(ctx context.Context, d *deployment) error {
	var h hello
	var build struct {
		Version string
		Numbers []int `bson:"versionArray"`
	}
	if err := run(ctx, s.db, doc("hello", 1), &h); err != nil {
		return err
	}
	if err := run(ctx, s.db, doc("buildInfo", 1), &build); err != nil {
		return err
	}
	d.Settings = []string{"version = " + build.Version, "collection = " + s.namespace(), "write concern = majority, with the journal", "read concern = linearizable"}
	d.Declared = []string{"the clocks of all servers and routers differ by at most ClockStepBound"}
	if slices.Compare(build.Numbers, []int{8}) < 0 { // it can lack the next commands too
		d.Problems = []string{"MongoDB " + build.Version + " lacks the command bulkWrite; upgrade to version 8"}
		return nil
	}
	switch d.routed = h.Msg == "isdbgrid"; {
	case d.routed:
		d.Guarantee = "all instances share the store, and a used grant stays used after a crash or a failover of any shard, and when its row moves"
		d.Declared = append(d.Declared, "each shard keeps its data on disk, and has writeConcernMajorityJournalDefault = true; a router doesn't show that")
	case h.SetName == "":
		d.Problems = append(d.Problems, "the server isn't in a replica set, so it has no transactions and no confirmed reads; start it with --replSet, and run rs.initiate()")
	case !h.Primary:
		return failure("the server isn't the primary; name all members in the connection string, without directConnection")
	default:
		return s.examineSet(ctx, d, h)
	}
	return nil
}

func (s *Store) examineSet(ctx context.Context, d *deployment, h hello) error {
	var set struct {
		Config struct {
			Journal bool `bson:"writeConcernMajorityJournalDefault"`
			Members []struct{ Votes int }
		}
	}
	var shard struct{ Enabled bool }
	admin := s.client.Database("admin")
	err := run(ctx, admin, doc("replSetGetConfig", 1), &set)
	hidden, err := s.trust(d, err, "replSetGetConfig", "the replica set has writeConcernMajorityJournalDefault = true")
	if err != nil {
		return err
	}
	err = run(ctx, admin, doc("shardingState", 1), &shard)
	if _, err := s.trust(d, err, "shardingState", "the replica set isn't part of a sharded cluster"); err != nil {
		return err
	}
	voters := len(h.Hosts) // there can be more
	if !hidden {
		voters = -len(h.Arbiters)
		for _, m := range set.Config.Members {
			voters += m.Votes
		}
	}
	d.majority = voters/2 + 1
	d.Guarantee = "all instances share the store, and a used grant stays used after a crash or a failover"
	if d.small = voters < 3; voters < 2 {
		d.Guarantee = "all instances share the store, and a used grant stays used after a crash of the server, but not after the loss of its disk"
	}
	d.Settings = append(d.Settings, "replica set = "+h.SetName, fmt.Sprint("voting members with data = ", voters))
	note(&d.Problems, !hidden && !set.Config.Journal,
		"writeConcernMajorityJournalDefault is false, so a crash can undo what a read confirmed; set it to true with rs.reconfig()")
	note(&d.Problems, shard.Enabled, "the replica set is part of a sharded cluster, and can lack rows; connect to the routers")
	note(&d.Warnings, len(h.Arbiters) > 0, "the replica set has an arbiter, so the loss of one member can stop all admissions; replace it by a member with data")
	return s.examineFreeze(ctx, d)
}

func (s *Store) examineCollection(ctx context.Context, d *deployment) error {
	found, err := all[struct {
		Type    string
		Info    struct{ UUID bson.Binary }
		Options struct {
			Capped               bool
			Validator, Collation bson.D
			Level                string `bson:"validationLevel"`
			Action               string `bson:"validationAction"`
			Expires              any    `bson:"expireAfterSeconds"`
		}
	}](ctx, s.db, doc("listCollections", 1, "filter", doc("name", s.options.Collection)))
	for _, c := range found {
		o := c.Options
		d.exists, d.collection = c.Type == "collection", c.Info.UUID
		note(&d.Problems, !d.exists || o.Capped || o.Collation != nil || o.Expires != nil,
			"%s must be a plain collection: not capped, and without a collation or an expiry; name another one", s.namespace())
		note(&d.Problems, !reflect.DeepEqual(o.Validator, validator()) || cmp.Or(o.Level, "strict") != "strict" || o.Action == "warn",
			`%s lacks the validator that refuses late writes; if it holds your own data, name another collection; only if Pawl created it, run db.runCommand({collMod: %q, validationLevel: "strict", validationAction: "error", validator: %v})`,
			s.namespace(), s.options.Collection, validator())
	}
	return err
}

func (s *Store) examineIndexes(ctx context.Context, d *deployment) error {
	found, err := all[struct {
		Name    string
		Unique  bool
		Expires any `bson:"expireAfterSeconds"`
	}](ctx, s.db, doc("listIndexes", s.options.Collection))
	d.indexes = map[string]bool{}
	for _, i := range found {
		d.indexes[i.Name] = true
		note(&d.Problems, i.Expires != nil, "%s is a TTL index, and only Pawl may delete rows; remove it with dropIndex", i.Name) // [P1]
		note(&d.Problems, i.Unique && i.Name != "_id_", "%s is a unique index, which can refuse valid rows; remove it with dropIndex", i.Name)
	}
	for _, i := range indexes() {
		note(&d.Warnings, !d.indexes[i.Name], "the index %s is missing, so some queries read all rows; run pawl migrate", i.Name)
	}
	return err
}

func (s *Store) examineShardKey(ctx context.Context, d *deployment) error {
	found, err := all[struct {
		Key          bson.D
		Unsplittable bool
	}](ctx, s.client.Database("config"), doc("find", "collections", "filter", doc("_id", s.namespace())))
	hidden, err := s.trust(d, err, "a read of config.collections", `the collection has no other shard key than {"_id":"hashed"}`)
	if err != nil {
		return err
	}
	if hidden {
		d.sharded = true // a user who may not read the key may not set it either
		return nil
	}
	if d.sharded = len(found) == 1 && !found[0].Unsplittable; d.sharded {
		d.Settings = append(d.Settings, fmt.Sprint("shard key = ", found[0].Key))
		note(&d.Problems, !reflect.DeepEqual(found[0].Key, doc("_id", "hashed")), // [A2]
			`the shard key is %v, and must be {"_id":"hashed"}, so that one shard decides about each ID; change it with reshardCollection`, found[0].Key)
	}
	note(&d.Warnings, !d.sharded, "%s isn't sharded, so one shard has all rows; run pawl migrate", s.namespace())
	return nil
}

// Check implements driver.Store.
func (s *Store) Check(ctx context.Context) (driver.Facts, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context) (driver.Facts, error) {
		d, err := s.examine(ctx)
		if err != nil || d.Problems != nil {
			d.Guarantee = ""
			return d.Facts, err
		}
		v, err := s.view(ctx)
		if err != nil {
			return d.Facts, err
		}
		held, err := s.probe(ctx, v)
		if note(&d.Problems, held != "", "%s", held); err == nil {
			err = s.count(ctx, &d.Facts, v)
		}
		return d.Facts, err
	})
}

// count adds the operations that need attention. Its first query also proves that each shard has a majority.
func (s *Store) count(ctx context.Context, f *driver.Facts, v view) (err error) {
	note(&f.Warnings, s.unbounded(v) != "", "%s", s.unbounded(v))
	f.Settings = append(f.Settings, "realm = "+v.Realm)
	f.Unsettled, f.Oldest, err = s.tally(ctx, linearizable, v, createdAt, unsettled())
	if err != nil {
		return err
	}
	f.Waiting, f.OldestWaiting, err = s.tally(ctx, local, v, "since", doc("phase", phaseWaiting))
	if err != nil {
		return err
	}
	_, f.OldestOpen, err = s.tally(ctx, local, v, createdAt, doc("phase", phaseOpen))
	if err != nil {
		return err
	}
	dueSince := v.now.Add(-rules.StalledAfter(s.identity.Timings))
	f.Stalled, _, err = s.tally(ctx, local, v, "since", doc("phase", phaseOpen, "since", doc("$lte", dueSince)))
	return err
}
