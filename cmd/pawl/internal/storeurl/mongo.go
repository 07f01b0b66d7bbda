package storeurl

import (
	"cmp"
	"context"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Mongo reports whether the store is on MongoDB. Schema is then the name of its collection.
func (a Address) Mongo() bool {
	return strings.HasPrefix(a.URL, "mongodb://") || strings.HasPrefix(a.URL, "mongodb+srv://")
}

func (a Address) database() string {
	path, _, _ := strings.Cut(a.URL, "?")
	return path[strings.LastIndex(path, "/")+1:]
}

func (a Address) dropCollections() (place string, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // also after an interruption
	defer cancel()
	place = "collection " + a.Schema
	client, err := mongo.Connect(options.Client().ApplyURI(a.URL))
	if err != nil {
		return place, nil // then no store was created, and the error can quote the password
	}
	defer client.Disconnect(ctx)
	db := client.Database(a.database())
	return place, cmp.Or(db.Collection(a.Schema).Drop(ctx), db.Collection(a.Schema+".locks").Drop(ctx))
}
