package bench

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/mongostore"
)

// BenchmarkMongoDB measures a primary alone, as BenchmarkComparison does for PostgreSQL, and then with two secondaries.
func BenchmarkMongoDB(b *testing.B) {
	b.Run("alone", func(b *testing.B) { replicaSet(b, 1, 15, 400*time.Millisecond) })
	b.Run("three", func(b *testing.B) { replicaSet(b, 3, 6, time.Second) }) // a slice must be longer than an operation
}

func replicaSet(b *testing.B, members, passes int, slice time.Duration) {
	launcher := mongotest.Launcher{TB: b, Folder: diskTempDir(b)}
	set := launcher.StartReplicaSet("set", members)
	uri := "mongodb://" + mongotest.Hosts(set.Members...) + "/bench"
	db := launcher.Connect(uri + "?w=majority&journal=true&retryWrites=false").Database("bench")
	store, err := opentest.OpenOrCreate(b.Context(), mongostore.Open, mongostore.Create, uri,
		&mongostore.Options{Logger: bench.WarningLogger()})
	gate := newGate(b, store, err)
	g := &group{
		title:    fmt.Sprint("mongodb ", members),
		subjects: []*bench.Workload{insertAndUpdate(db.Collection("byhand")), gate.KeyWorkload()},
	}
	g.measure(b, passes, slice)
	if writeSection(b, g.title, g.table()...); members > 1 {
		return
	}
	set.AwaitHealthy().RetryCommand(`{"fsync": 1}`)
	var size struct{ Size, StorageSize, TotalIndexSize int }
	must.Succeed(b, db.RunCommand(b.Context(), bson.M{"collStats": "pawl"}).Decode(&size))
	operations := gate.Calls() // the collection also has a document for each key's claim
	writeSection(b, "mongodb size", fmt.Sprintf(
		"Each of %d operations takes %d bytes as documents, with its claim. On disk, it takes %d, and %d in indexes.",
		operations, size.Size/operations, size.StorageSize/operations, size.TotalIndexSize/operations))
}

func insertAndUpdate(c *mongo.Collection) *bench.Workload {
	return &bench.Workload{Name: "An insert and an update by hand", Do: func(ctx context.Context, n int) error {
		id := uuid.NewSHA1(uuid.Nil, []byte(keyOf(n)))
		_, err := c.InsertOne(ctx, bson.M{
			"_id": id, "key": keyOf(n), "caller": bench.Alice(), "intent": bench.NewCredit(),
			"status": "admitted", "created": time.Now(),
		})
		if err == nil {
			_, err = c.UpdateOne(ctx, bson.M{"_id": id, "status": "admitted"},
				bson.M{"$set": bson.M{"status": "succeeded", "result": "done", "settled": time.Now()}})
		}
		return err
	}}
}
