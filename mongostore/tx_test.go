package mongostore

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// admitInTx admits a key, and writes it to ledger in the same transaction. The function then returns failure.
func admitInTx(ctx context.Context, s *Store, ledger *mongo.Collection, key string, failure error) error {
	_, _, err := s.PerformTx(ctx, keyedOp(s, key), func(
		ctx context.Context, _ *mongo.Database, _ driver.Operation,
	) ([]byte, error) {
		_, err := ledger.InsertOne(ctx, doc("_id", key))
		return []byte{}, errors.Join(err, failure)
	})
	return err
}

// testCommitTimeout checks that a transaction is rolled back after its function failed, but never after its commit
// began.
func testCommitTimeout(t *testing.T, uri string) {
	var rollbacks atomic.Int64
	var isOpen atomic.Bool // creating the store commits too, without a deadline
	monitor := &event.CommandMonitor{
		Started: func(ctx context.Context, e *event.CommandStartedEvent) {
			if e.CommandName == "commitTransaction" && isOpen.Load() {
				<-ctx.Done()
			}
		},
		Succeeded: func(_ context.Context, e *event.CommandSucceededEvent) {
			if e.CommandName == "abortTransaction" {
				rollbacks.Add(1)
			}
		},
	}
	s, _ := openFaulty(t, uri, Options{client: options.Client().SetMonitor(monitor)})
	isOpen.Store(true)
	must.Succeed(t, s.db.CreateCollection(t.Context(), "ledger"))
	ledger := s.db.Collection("ledger")

	declined := errors.New("declined")
	if err := admitInTx(t.Context(), s, ledger, "failed", declined); !errors.Is(err, declined) {
		t.Fatalf("got the error %v, want the function's", err)
	}
	equal(t, "the rollbacks after a function failed", rollbacks.Swap(0), int64(1))

	wantError(t, admitInTx(t.Context(), s, ledger, "late", nil), driver.ErrNotConfirmed, "")
	equal(t, "the rollbacks after a commit timed out", rollbacks.Load(), int64(0))
}

// TestTortureHalfCommitted lets a commit time out while one shard has committed, and the other one is only prepared.
func TestTortureHalfCommitted(t *testing.T) {
	needTorture(t)
	launcher := mongotest.Launcher{TB: t}
	routers := launcher.StartRouters(1)
	router := routers[0]
	router.AddShard(launcher.StartReplicaSet("operations", 1, "--shardsvr"))
	s, _ := openFaulty(t, mongotest.URI(routers...), Options{})

	ledgerShard := launcher.StartReplicaSet("books", 1, "--shardsvr", failPoints)
	router.AddShard(ledgerShard)
	other := s.client.Database(s.db.Name() + "books")
	router.RetryCommand(`{"enableSharding": %q, "primaryShard": "books"}`, other.Name())
	must.Succeed(t, other.CreateCollection(t.Context(), "ledger"))
	ledger := other.Collection("ledger")
	launcher.Await("a transaction commits on both shards", func() error {
		return admitInTx(t.Context(), s, ledger, "whole", nil)
	})

	ledgerShard.Members[0].RetryCommand(`{"configureFailPoint": "failCommand", "mode": "alwaysOn",
		"data": {"failCommands": ["commitTransaction"], "failInternalCommands": true, "closeConnection": true}}`)
	wantError(t, admitInTx(t.Context(), s, ledger, "half", nil), driver.ErrNotConfirmed, "")
	ledgerShard.Members[0].RetryCommand(`{"configureFailPoint": "failCommand", "mode": "off"}`)

	if o := find(t, s, keyedOp(s, "half")).Operation; o == nil || o.Status != driver.Succeeded {
		t.Fatalf("the operation is %+v, want one that succeeded", o)
	}
	// Unlike a read, a write waits for a prepared transaction.
	seen, err := ledger.UpdateByID(t.Context(), "half", doc("$set", doc("seen", true)))
	must.Succeed(t, err)
	equal(t, "the ledger's rows for the operation", seen.MatchedCount, int64(1))
}
