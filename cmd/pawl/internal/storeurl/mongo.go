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

// dropCollections deletes the temporary MongoDB store of [Address.TempSibling]. location describes it for error
// messages.
func (a Address) dropCollections() (location string, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // clean up even after Ctrl-C
	defer cancel()
	location = "collection " + a.Schema
	client, err := mongo.Connect(options.Client().ApplyURI(a.URL))
	if err != nil {
		return location, nil // no store can have been created, and the error may contain the password
	}
	defer client.Disconnect(ctx)
	db := client.Database(a.database())
	return location, cmp.Or(db.Collection(a.Schema).Drop(ctx), db.Collection(a.Schema+".locks").Drop(ctx))
}
