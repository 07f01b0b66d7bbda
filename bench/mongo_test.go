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
	"github.com/pawl-go/pawl/internal/mongotest"
	"github.com/pawl-go/pawl/mongostore"
)

// BenchmarkMongoDB measures on a replica set of three members.
func BenchmarkMongoDB(b *testing.B) {
	lab := mongotest.Lab{TB: b, Folder: onDisk(b)}
	set := lab.Set("set", 3)
	uri := "mongodb://" + mongotest.Hosts(set.Members...) + "/bench"
	db := lab.Connect(uri + "?w=majority&journal=true&retryWrites=false").Database("bench")
	store, err := mongostore.Open(b.Context(), uri, &mongostore.Options{Logger: bench.Warnings()})
	g := &group{title: "MongoDB", subjects: []*bench.Subject{insertAndUpdate(db.Collection("byhand")), on(b, store, err).Keyed()}}
	g.measure(b, 12, 200*time.Millisecond)

	set.Whole().Insist(`{"fsync": 1}`)
	var size struct{ Count, Size, StorageSize, TotalIndexSize int }
	check(b, db.RunCommand(b.Context(), bson.M{"collStats": "pawl"}).Decode(&size))
	write(b, "mongodb", append(g.table(), "", fmt.Sprintf("Each of %d operations takes %d bytes as a document. On disk, it takes %d, and %d in indexes.",
		size.Count, size.Size/size.Count, size.StorageSize/size.Count, size.TotalIndexSize/size.Count))...)
}

func insertAndUpdate(c *mongo.Collection) *bench.Subject {
	return &bench.Subject{Name: "An insert and an update by hand", Do: func(ctx context.Context, n int) error {
		id := uuid.NewSHA1(uuid.Nil, []byte(keyOf(n)))
		_, err := c.InsertOne(ctx, bson.M{"_id": id, "key": keyOf(n), "caller": bench.Alice(), "intent": bench.NewCredit(), "status": "admitted", "created": time.Now()})
		if err == nil {
			_, err = c.UpdateOne(ctx, bson.M{"_id": id, "status": "admitted"}, bson.M{"$set": bson.M{"status": "succeeded", "result": "done", "settled": time.Now()}})
		}
		return err
	}}
}
