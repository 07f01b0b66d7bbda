// Package mongostore is a store on MongoDB, for replica sets and sharded clusters. Use it if your own data is in MongoDB, or if
// your operations outgrow one database machine.
//
//	store, err := mongostore.Open(ctx, "mongodb://db1,db2,db3/shop", &mongostore.Options{MustExist: true})
//
// Create the store once, with pawl migrate or [Migrate].
//
// The type of its transactions, for pawl.ExecuteTx, is *mongo.Database. See [Store.InTx].
package mongostore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// Options are the options of a store. The zero value has the defaults.
type Options struct {
	// Collection holds the rows. The default is "pawl". The store also uses a collection with this name and ".locks".
	Collection string
	// Realm is the store's name, for signed grants. It is written when the store is created; the default is a
	// random one. Later, leave it empty, or repeat it.
	Realm string
	// MustExist forbids creating a store: if there is none, the error is ErrMisconfigured. Set it in production, and create the
	// store once with pawl migrate. A new store in place of a lost one would run used keys and approvals again.
	MustExist bool
	// Timings are described in package timings. The store keeps the part that all instances must agree on.
	Timings timings.Timings
	// AdoptTimings replaces the timings that the store keeps by those that Timings sets. Stop all other instances first.
	AdoptTimings bool
	// Logger gets warnings, such as that a store was created. The default is slog.Default().
	Logger *slog.Logger

	// Only tests set these.
	client *options.ClientOptions
	now    func() time.Time
	wait   func(context.Context, time.Duration) error // for other instances
}

// Store is a store on MongoDB. Create it with [Open].
type Store struct {
	options  Options
	identity driver.Identity
	agreed   timings.Agreed
	stated   stated

	client *mongo.Client
	db     *mongo.Database // with the store's registry
	locks  *mongo.Collection

	writes   queue[write, outcome]
	reads    queue[driver.OperationID, bson.Raw]
	readings queue[struct{}, *reading]
	registry *bson.Registry
	encoders sync.Pool
	latest   atomic.Pointer[reading]
	examined atomic.Pointer[deployment]
	seats    chan bson.ObjectID // those without a transaction
	loans    chan struct{}      // has room for the transactions that may run; nil if the pool has no limit
	lists    chan struct{}      // the same for lists

	mu      sync.Mutex
	life    context.Context // ends when Close begins
	end     func()
	running sync.WaitGroup
}

var (
	_ driver.TxStore[*mongo.Database]     = (*Store)(nil)
	_ driver.TxPerformer[*mongo.Database] = (*Store)(nil)
	_ driver.Reporter                     = (*Store)(nil)
	_ driver.Notifier                     = (*Store)(nil)
	_ driver.Approver                     = (*Store)(nil)
	_ driver.Counter                      = (*Store)(nil)
	_ driver.Scanner                      = (*Store)(nil)
)

// Identity implements driver.Store.
func (s *Store) Identity() driver.Identity { return s.identity }

// Open connects to a store. If there is none, Open creates it, and on a sharded cluster, shards its collection, unless o has
// MustExist.
//
// uri is a connection string that names a database, such as mongodb://db1,db2,db3/shop. Each write needs a majority with the
// journal, and also the string's w, or without one, the deployment's default. With pawl_trust_deployment=true, you declare that
// the settings that MongoDB doesn't show to the store's user are safe, as on Atlas's free and Flex clusters. A nil o has the defaults.
//
// If a guarantee wouldn't hold, for example with a TTL index, Open changes nothing. It returns ErrMisconfigured and says what
// to change. If no primary responds, it returns ErrUnavailable.
func Open(ctx context.Context, uri string, o *Options) (*Store, error) {
	return open(ctx, uri, o, false)
}

// Migrate creates the store, or changes its timings if o has AdoptTimings. [Open] does the same. Use Migrate if instances have a
// user that may not create or shard a collection.
//
// Migrate also adds missing indexes, and shards the collection if the deployment has become a sharded cluster.
func Migrate(ctx context.Context, uri string, o *Options) error {
	s, err := open(ctx, uri, o, true)
	if err != nil {
		return err
	}
	return s.Close()
}

// Inspect reports what [Open] would refuse, all of it in Facts.Problems, and changes nothing. If there is no store yet,
// Facts.Guarantee is empty. If Inspect can't connect, the errors are those of Open.
func Inspect(ctx context.Context, uri string, o *Options) (driver.Facts, error) {
	s, err := connect(uri, o)
	if err != nil {
		return driver.Facts{}, err
	}
	defer s.Close()
	s.options.AdoptTimings = false
	d, r, err := s.survey(ctx)
	if err == nil && r != nil && d.Problems == nil {
		err = s.count(ctx, &d.Facts, s.viewOf(r))
	} else {
		d.Guarantee = ""
	}
	return d.Facts, classify(err, driver.ErrUnavailable)
}

func open(ctx context.Context, uri string, o *Options, migrate bool) (*Store, error) {
	s, err := connect(uri, o)
	if err != nil {
		return nil, err
	}
	d, err := s.prepare(ctx, migrate)
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	for _, warning := range d.Warnings {
		s.options.Logger.WarnContext(ctx, warning, "realm", s.identity.Realm)
	}
	s.running.Go(s.watch)
	return s, nil
}

// prepare joins the store, after it made the changes that the options ask for. These are several commands, so an error says
// which changes were made.
func (s *Store) prepare(ctx context.Context, migrate bool) (_ *deployment, err error) {
	var done []string
	defer func() {
		err = classify(err, driver.ErrUnavailable)
		if done != nil {
			err = rules.After("Pawl has "+strings.Join(done, ", and "), err)
		}
	}()
	d, r, err := s.survey(ctx)
	if err != nil {
		return nil, err
	}
	if d.Problems == nil && (r == nil || migrate) {
		done, err = s.create(ctx, d, r == nil)
		if err != nil {
			return nil, err
		}
		d, r, err = s.survey(ctx)
		if err != nil {
			return nil, err
		}
		note(&d.Problems, r == nil && d.Problems == nil, "%s", s.noStore())
	}
	if d.Problems != nil {
		return nil, refusal(d.Problems)
	}
	if s.options.AdoptTimings {
		return d, s.adopt(ctx)
	}
	return d, nil
}

var (
	databaseIn     = regexp.MustCompile(`^mongodb(?:\+srv)?://[^/?]+/([\w-]{1,63})(?:\?|$)`)
	collectionName = regexp.MustCompile(`^[\w-]{1,63}$`)
)

func connect(uri string, o *Options) (*Store, error) {
	s := &Store{options: *cmp.Or(o, &Options{}), registry: registry(), seats: make(chan bson.ObjectID, 256)}
	o = &s.options
	o.Collection, o.Logger = cmp.Or(o.Collection, "pawl"), cmp.Or(o.Logger, slog.Default())
	if o.wait == nil {
		o.wait = sleep
	}
	name := databaseIn.FindStringSubmatch(uri)
	switch {
	case name == nil || name[1] == "local" || name[1] == "admin" || name[1] == "config": // MongoDB doesn't replicate local
		return nil, misconfigured("the connection string must name a database of your own, of letters, digits, _, and -; write mongodb://USER@HOST/DATABASE")
	case !collectionName.MatchString(o.Collection):
		return nil, misconfigured("the collection's name %q must be at most 63 letters, digits, _, and -", o.Collection)
	}
	config := options.Client().SetServerSelectionTimeout(10 * time.Second).ApplyURI(uri)
	var err error
	s.stated, err = statedIn(uri, config)
	if err != nil {
		return nil, err
	}
	config.SetWriteConcern(&writeconcern.WriteConcern{W: "majority", Journal: new(true)}) // [A3, A11]
	config.SetReadConcern(readconcern.Majority()).SetReadPreference(readpref.Primary())
	config.Timeout = nil
	s.loans = sharePool(config)
	if s.loans != nil {
		s.lists = make(chan struct{}, max(1, cap(s.loans)/2))
	}
	if s.client, err = mongo.Connect(config, o.client); err != nil { // its text can quote the password
		if dns, ok := errors.AsType[*net.DNSError](err); ok && !dns.IsNotFound {
			return nil, classify(dns, driver.ErrUnavailable)
		}
		return nil, misconfigured("MongoDB's driver can't use the connection string; check its hosts, options, and files, remove w and journal, and percent-encode the password")
	}
	s.db = s.client.Database(name[1], options.Database().SetRegistry(s.registry))
	s.locks = s.db.Collection(o.Collection + ".locks")
	s.life, s.end = context.WithCancel(context.Background())
	s.writes.store, s.writes.send = s, s.writeAll
	s.reads.store, s.reads.send = s, s.readAll
	s.readings.store, s.readings.send, s.readings.shared = s, s.readForAll, true
	return s, nil
}

// sharePool returns the places for transactions. Each uses one connection at a time, and together they leave a quarter of the pool
// to the store's own calls. A pool of one connection gets a second one.
func sharePool(config *options.ClientOptions) chan struct{} {
	size := uint64(100) // the driver's default
	if config.MaxPoolSize != nil {
		size = *config.MaxPoolSize
	}
	if size == 0 {
		return nil
	}
	size = max(2, size)
	config.SetMaxPoolSize(size)
	return make(chan struct{}, min(size-max(1, size/4), math.MaxInt32))
}

// Close implements driver.Store.
func (s *Store) Close() error {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	s.running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.client.Disconnect(ctx) // it closes all connections in any case
	return nil
}
