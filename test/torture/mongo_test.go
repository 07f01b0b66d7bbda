//go:build linux

package torture

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"

	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// mongoCluster is a MongoDB cluster: two routers with their own clocks, two shards of three members, and a third shard
// that joins later.
type mongoCluster struct {
	*run
	routers []*mongotest.Server
	shards  []mongotest.Set
	probes  []probe // one for each shard
}

func needMongoDB(t *testing.T) { mongotest.BinDir(t) }

// shardedTimings leave more time for the store than shortTimings, because ten servers share the machine.
func shardedTimings() timings.Timings {
	t := shortTimings()
	t.AdmissionBound = 3 * time.Second
	t.StoreCallTimeout = 2 * time.Second
	t.LeaseMargin = 2 * time.Second
	t.RecoveryInterval = time.Second
	return t
}

func newSharded(t *testing.T, dir string) (*run, string, faultPlan) {
	c, p, launcher := &mongoCluster{}, newProxy(), mongotest.Launcher{TB: t, Folder: dir}
	s := faultPlan{small: p.faults(), callers: 96, outageGap: 35 * time.Second}
	for i, members := range []int{3, 3, 1} {
		c.shards = append(c.shards,
			launcher.StartReplicaSet(fmt.Sprint("shard", i), members, "--shardsvr", "--syncdelay=15",
				"--setParameter=transactionLifetimeLimitSeconds=3", "--setParameter=orphanCleanupDelaySecs=1",
				"--setParameter=enableTestCommands=1", // for fail points
				// Secondaries that share the cores would otherwise spend most of them on batches of one write.
				"--setParameter=oplogBatchDelayMillis=20", "--setParameter=replWriterThreadCount=1",
				"--setParameter=oplogFetcherUsesExhaust=false"))
	}
	c.routers = launcher.StartRouters(2)
	var proxied []string
	for i, router := range c.routers {
		s.clocks = append(s.clocks, clock(filepath.Join(dir, fmt.Sprint("clock", i))))
		proxied = append(proxied, p.listenFor(t, router.Address, s.clocks[i].shift))
	}
	c.routers[0].AddShard(c.shards[0])
	c.routers[0].AddShard(c.shards[1])
	c.run = newRun(t, "mongodb://"+c.routers[0].Address+"/torture")
	c.faultLog.clockLag = time.Second // The store estimates the time from its last look at the clock.
	_, err := c.routers[0].Client.Database("torture").Collection("ledger").Indexes().
		CreateOne(c.ctx, mongo.IndexModel{Keys: bson.M{"account": 1}})
	must.Succeed(t, err)
	for _, shard := range c.shards {
		probe := c.newProbe(launcher, shard)
		c.probes = append(c.probes, probe)
		c.watchShard(probe)
	}
	s.slowdowns = []fault{c.slowCommits(c.holdSecondaries)}
	s.outages = []fault{
		{"shard's primary stepped down", 6, c.stepDown},
		{"shard's primary killed", 8, c.killPrimary},
		{"shard's primary killed while rows move", 1, func(rng *rand.Rand) bool {
			var moving sync.WaitGroup
			defer moving.Wait()
			own := rand.New(rand.NewPCG(rng.Uint64(), 0))
			moving.Go(func() { c.moveRows(own) })
			wait.Sleep(c.ctx, time.Duration(rng.IntN(500))*time.Millisecond)
			return c.killPrimary(rng)
		}},
		{"router killed", 1, func(rng *rand.Rand) bool {
			router := oneOf(rng, c.routers...)
			router.Kill()
			router.Start()
			router.RetryCommand(`{"ping": 1}`)
			return true
		}},
		{"rows moved", 2, c.moveRows},
	}
	return c.run, "mongodb://" + strings.Join(proxied, ",") + "/torture", s
}

// probe writes to one shard, without Pawl and without a router.
type probe struct {
	shard string
	rows  *mongo.Collection
	bound time.Duration // the store's declared bounds for one write
}

func (c *mongoCluster) newProbe(launcher mongotest.Launcher, shard mongotest.Set) probe {
	client := launcher.Connect("mongodb://" + mongotest.Hosts(shard.Members...) +
		"/?w=majority&journal=true&replicaSet=" + shard.Name)
	return probe{
		shard: shard.Name,
		rows:  client.Database("admin").Collection("probes"), // The other databases of a shard belong to the routers.
		bound: c.timings.AdmissionBound + c.timings.ReplicationWaitBound,
	}
}

// write returns nil if a majority confirmed a write within the bound.
func (p probe) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.bound)
	defer cancel()
	_, err := p.rows.InsertOne(ctx, bson.M{})
	return err
}

// watchShard writes until the run ends. As on PostgreSQL, a stall beyond the store's declared bounds counts as an
// outage. On a busy machine, a shard can lose its primary without any injected fault.
func (c *mongoCluster) watchShard(p probe) {
	await(c, p.shard+" confirms a write", func() error { return p.write(c.ctx) })
	var running sync.WaitGroup
	c.Cleanup(running.Wait)
	running.Go(func() {
		for last := time.Now(); wait.Sleep(c.ctx, 250*time.Millisecond); {
			if err := p.write(c.ctx); err != nil {
				continue
			}
			if silence := time.Since(last); silence > p.bound {
				c.faultLog.add(storeDown, "", last)
				c.logLine("%s confirmed no write for %v", p.shard, silence.Round(100*time.Millisecond))
			}
			last = time.Now()
		}
	})
}

// shift moves the time in a router's response to the store's query for it. MongoDB doesn't start with libfaketime.
func (c clock) shift(response []byte) {
	if _, date, _ := bytes.Cut(response, []byte("\x09clock\x00")); len(date) >= 8 {
		seconds, _ := os.ReadFile(string(c))
		ahead, _ := time.ParseDuration(string(seconds) + "s")
		binary.LittleEndian.PutUint64(date, binary.LittleEndian.Uint64(date)+uint64(ahead.Milliseconds()))
	}
}

// killPrimary starts the server again after the others have elected a primary.
func (c *mongoCluster) killPrimary(rng *rand.Rand) bool {
	shard := c.shards[rng.IntN(2)]
	primary := shard.AwaitHealthy()
	killed := time.Now()
	primary.Kill()
	shard.Members = slices.DeleteFunc(slices.Clone(shard.Members), func(s *mongotest.Server) bool {
		return s == primary
	})
	shard.AwaitHealthy()
	c.faultLog.add(storeDown, "", killed)
	c.count("elections", 1)
	primary.Start()
	return true
}

// stepDown hands a shard over to a secondary, as an operator does before maintenance.
func (c *mongoCluster) stepDown(rng *rand.Rand) bool {
	shard := c.shards[rng.IntN(2)]
	primary := shard.AwaitHealthy()
	defer c.faultLog.add(storeDown, "", time.Now())
	// On a busy machine, the secondaries are many seconds behind.
	_, err := primary.Run(time.Minute, `{"replSetStepDown": 45, "secondaryCatchUpPeriodSecs": 40}`)
	if err != nil {
		c.logLine("the primary didn't step down: %v", err)
	}
	if shard.AwaitHealthy() == primary {
		return false
	}
	c.count("elections", 1)
	return true
}

// moveRows moves a range of IDs to another shard. The first range goes to a shard that it adds.
func (c *mongoCluster) moveRows(rng *rand.Rand) bool {
	const added, moved = "shards added", "rows that moved to another shard"
	router, to := c.routers[0], oneOf(rng, c.shards...)
	if c.count(moved, 0) == 0 {
		to = c.shards[2]
	}
	if c.count(added, 0) == 0 {
		router.AddShard(to)
		c.count(added, 1)
	}
	before := c.countClonedDocs()
	_, err := router.Run(time.Minute,
		`{"moveRange": "torture.pawl", "min": {"_id": {"$numberLong": "%d"}}, "toShard": %q}`,
		int64(rng.Uint64()), to.Name)
	if err != nil {
		c.logLine("the rows didn't move: %v", err)
		return false
	}
	n := max(0, c.countClonedDocs()-before)
	c.count(moved, n)
	return n > 0
}

// countClonedDocs returns how many documents all finished moves have copied.
func (c *mongoCluster) countClonedDocs() (n int) {
	var moves []struct {
		Details struct{ Counts struct{ Cloned int } }
	}
	await(c, "the cluster lists its moves", func() error {
		cursor, err := c.routers[0].Client.Database("config").Collection("changelog").
			Find(c.Context(), bson.M{"what": "moveChunk.commit", "ns": "torture.pawl"})
		if err != nil {
			return err
		}
		return cursor.All(c.Context(), &moves)
	})
	for _, m := range moves {
		n += m.Details.Counts.Cloned
	}
	return n
}

// queryMongoDB does what the ledger's statements do in SQL. newSharded creates the collection.
func queryMongoDB(ctx context.Context, db *mongo.Database, statement string, args ...any) (_ int, err error) {
	var n int64
	switch verb, _, _ := strings.Cut(statement, " "); verb {
	case "INSERT":
		_, err = db.Collection("ledger").InsertOne(ctx, bson.M{"account": args[0]})
	case "SELECT":
		n, err = db.Collection("ledger", options.Collection().SetReadConcern(readconcern.Linearizable())).
			CountDocuments(ctx, bson.M{"account": args[0]})
	}
	return int(n), err
}
