package mongostore

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// scanKeys runs the scans that the mode requests.
func (s *Store) scanKeys(ctx context.Context, scopes storekit.KeyScopes) error {
	scan := s.mode.Scan
	if scan.Callers != nil {
		if err := s.scanCallers(ctx, scan.Callers); err != nil {
			return err
		}
	}
	if scan.Shared == nil {
		return nil
	}
	return scanAll(ctx, s, func(r struct{ Operation driver.Operation }) { scan.Shared.Add(r.Operation) },
		matchKeys(scopes),
		doc("$project", doc("operation.id", 1, "operation.use.name", 1, "operation.intent.kind", 1,
			"operation.caller.tenant", 1, "operation.caller.principal", 1, "operation.status", "$status")),
		doc("$group", doc(
			"_id", doc("kind", "$operation.intent.kind", "tenant", "$operation.caller.tenant",
				"name", "$operation.use.name"),
			"operation", doc("$push", "$operation"))),
		doc("$match", doc("operation.1", doc("$exists", true))),
		doc("$sort", doc("_id", 1)),
		doc("$unwind", "$operation"))
}

func (s *Store) scanCallers(ctx context.Context, callers *storekit.KeyCallers) error {
	type group struct {
		Kind   string
		Caller driver.Caller
	}
	return scanAll(ctx, s, func(g group) { callers.Add(g.Kind, g.Caller) },
		matchKeys(storekit.KeyScopes{}),
		doc("$group", doc("_id", doc("kind", "$operation.intent.kind", "caller", doc(
			"tenant", "$operation.caller.tenant",
			"identityprovider", "$operation.caller.identityprovider",
			"principal", "$operation.caller.principal")))),
		doc("$sort", doc("_id", 1)),
		doc("$replaceWith", "$_id"))
}

// matchKeys returns the stage that selects the keys that have a name, and exclude other callers.
func matchKeys(scopes storekit.KeyScopes) bson.D {
	return doc("$match", doc("operation.use.issuer", "", "operation.use.name", doc("$gt", ""),
		"operation.intent.kind", doc("$nin", kindsWithoutClaims(scopes))))
}

// scanAll runs a pipeline that reads the whole collection, and calls visit for each result.
func scanAll[T any](ctx context.Context, s *Store, visit func(T), stages ...bson.D) error {
	cursor, err := s.db.RunCommandCursor(ctx, doc("aggregate", s.options.Collection, "pipeline", stages,
		"allowDiskUse", true, "cursor", doc(), "readConcern", doc("level", readLocal)))
	if err != nil {
		return err
	}
	defer cursor.Close(ctx)
	for cursor.Next(ctx) {
		var result T
		if err := cursor.Decode(&result); err != nil {
			return err
		}
		visit(result)
	}
	return cursor.Err()
}
