package mongostore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/pawl-go/pawl/driver"
)

const errEnded = failure("the function ended the transaction; return an error instead, or nil to commit")

// Database returns the store's database, on the store's own client. Only collections of this client can take part in the store's
// transactions. Close disconnects the client.
//
// Outside a transaction, its calls have the operator's write concern and read concern if these are stronger than a majority.
func (s *Store) Database() *mongo.Database {
	o := options.Database()
	if w := s.examined.Load().concern; w != nil {
		o.SetWriteConcern(&writeconcern.WriteConcern{W: w, Journal: new(true)})
	}
	if s.stated.read != nil {
		o.SetReadConcern(s.stated.read)
	}
	return s.client.Database(s.db.Name(), o)
}

// InTx implements driver.TxStore. tx is [Store.Database]. As always with MongoDB's driver, the context carries the
// transaction: a call on tx is part of it only if the call gets do's context.
//
// If the first admission conflicts with another transaction, InTx rolls back and calls do again. The function of pawl.ExecuteTx
// comes after that admission, so it runs at most once. After any later conflict, the error is ErrNotConfirmed.
//
// Transactions leave a quarter of maxPoolSize, and at least one connection, to the store's own calls. If a transaction doesn't get
// its turn within Timings.StoreCallTimeout, do isn't called, and the error is ErrNotConfirmed.
func (s *Store) InTx(ctx context.Context, do func(ctx context.Context, tx *mongo.Database, in driver.Writer) error) error {
	return s.transact(ctx, func(ctx context.Context, t *transaction) error { return do(ctx, s.Database(), t) })
}

// Itself implements driver.TxPerformer.
func (s *Store) Itself(other driver.Store) bool { return other == driver.Store(s) }

var errNotAdmitted = errors.New("not admitted")

// PerformTx implements driver.TxPerformer. The rules of [Store.InTx] apply.
func (s *Store) PerformTx(ctx context.Context, n driver.NewOperation, write func(ctx context.Context, tx *mongo.Database, o driver.Operation) ([]byte, error)) (settled time.Time, _ bool, _ error) {
	err := s.transact(ctx, func(ctx context.Context, t *transaction) error {
		o, ok, err := t.Admit(ctx, n)
		if !ok {
			return cmp.Or(err, errNotAdmitted)
		}
		result, err := write(ctx, s.Database(), o)
		if err != nil {
			return err
		}
		return t.do(ctx, driver.ErrNotConfirmed, func(ctx context.Context) error {
			settled, ok, err = s.report(ctx, driver.Report{ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince, Status: driver.Succeeded, Result: result})
			if err == nil && !ok {
				return errEnded
			}
			return err
		})
	})
	if err == errNotAdmitted {
		return settled, false, nil
	}
	return settled, err == nil, err
}

// transaction is a driver.Writer in one attempt of a transaction.
type transaction struct {
	s          *Store
	session    *mongo.Session
	admitted   bool
	committing bool
	again      bool // the attempt failed before its first admission, and another one can succeed
}

func inTransaction(ctx context.Context) bool { return mongo.SessionFromContext(ctx) != nil }

func isConflict(err error) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && server.HasErrorLabel("TransientTransactionError")
}

func (s *Store) transact(ctx context.Context, do func(context.Context, *transaction) error) error {
	_, err := call(ctx, s, driver.ErrNotConfirmed, func(ctx context.Context) (any, error) {
		giveBack, err := s.occupy(ctx, s.loans)
		if err != nil {
			return nil, nothingBefore(err, driver.ErrNotConfirmed)
		}
		defer giveBack()
		ctx, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
		defer cancel()
		pauses := backOff()
		for {
			t := &transaction{s: s}
			if err := t.run(ctx, do); !t.again {
				return nil, err
			}
			if !pauses.Sleep(ctx, nil) {
				return nil, ctx.Err()
			}
		}
	})
	return err
}

// occupy waits for room in a channel that limits the use of the pool. A nil channel has no limit.
func (s *Store) occupy(ctx context.Context, places chan struct{}) (leave func(), _ error) {
	if places == nil {
		return func() {}, nil
	}
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-time.After(s.identity.Timings.StoreCallTimeout):
		return nil, errNoTurn
	case <-ctx.Done():
		return nil, errors.Join(errNoTurn, ctx.Err())
	}
}

// seat returns a document that no other transaction uses. The validator doesn't see when a transaction commits. So each
// transaction first writes to its seat, and drain waits for all of them by deleting the seats.
func (s *Store) seat(ctx context.Context, until time.Time) (bson.ObjectID, error) {
	select {
	case id := <-s.seats:
		return id, nil
	default:
		id := bson.NewObjectID()
		_, err := s.locks.InsertOne(ctx, doc("_id", id, "until", until))
		return id, err
	}
}

func (t *transaction) run(ctx context.Context, do func(context.Context, *transaction) error) error {
	v, err := t.s.view(ctx)
	if err != nil {
		return nothingBefore(err, driver.ErrNotConfirmed)
	}
	s, until := t.s, v.now.Add(time.Hour) // purge deletes a seat that is no longer used
	seat, err := s.seat(ctx, until)
	if err == nil {
		t.session, err = s.client.StartSession()
	}
	if err != nil {
		return nothingBefore(err, driver.ErrNotConfirmed)
	}
	seated := false
	defer func() { // also after a panic
		t.end()
		if seated {
			select {
			case s.seats <- seat:
			default:
			}
		}
	}()
	if err := t.session.StartTransaction(options.Transaction().SetReadConcern(readconcern.Snapshot())); err != nil {
		return err
	}
	ctx = mongo.NewSessionContext(ctx, t.session)
	taken, err := s.locks.UpdateByID(ctx, seat, doc("$set", doc("until", until), "$inc", doc("uses", 1)))
	if seated = err == nil && taken.ModifiedCount == 1; !seated {
		for len(s.seats) > 0 && err == nil { // the others were probably deleted too
			_, err = s.seat(mongo.NewSessionContext(ctx, nil), until)
		}
		t.again = err == nil || isConflict(err)
		return err
	}
	return t.commit(ctx, do(ctx, t))
}

// commit commits, unless the function failed.
func (t *transaction) commit(ctx context.Context, failed error) error {
	switch {
	case ctx.Err() != nil, mongo.IsTimeout(failed) && errors.As(failed, new(mongo.ServerError)):
		return failure("the transaction took longer than the caller or AdmissionBound allows, and was rolled back; repeat the request")
	case isConflict(failed):
		return failure("MongoDB rolled the transaction back, because of another transaction or a failover; repeat the request")
	case failed != nil || t.again:
		return theirs{failed}
	case !t.session.TransactionRunning():
		return errEnded
	}
	// A canceled commit could leave the transaction open, with its locks.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.s.identity.Timings.AdmissionBound)
	defer cancel()
	t.committing = true
	if err := t.session.CommitTransaction(ctx); err != nil {
		return err
	}
	return t.s.awaitConcern(mongo.NewSessionContext(ctx, nil))
}

// end ends the session, and rolls back unless the commit has begun.
//
// After a commit timed out, MongoDB's driver still regards the transaction as open, and EndSession aborts it. A router passes that
// on to every shard, and one that is only prepared obeys, even if another one has committed. So the driver gets no time to send it.
func (t *transaction) end() {
	ctx, cancel := context.WithTimeout(context.Background(), t.s.identity.Timings.StoreCallTimeout)
	defer cancel()
	if t.committing {
		cancel()
	}
	t.session.EndSession(ctx)
}

func (t *transaction) do(ctx context.Context, lost driver.Class, do func(context.Context) error) error {
	if !t.session.TransactionRunning() {
		return classify(errEnded, driver.ErrNotConfirmed)
	}
	return classify(do(mongo.NewSessionContext(ctx, t.session)), lost)
}

func (t *transaction) Admit(ctx context.Context, n driver.NewOperation) (o driver.Operation, ok bool, err error) {
	err = t.do(ctx, driver.ErrNotConfirmed, func(ctx context.Context) (err error) {
		o, ok, err = t.s.admit(ctx, n)
		t.again, t.admitted = !t.admitted && isConflict(err), t.admitted || ok
		return err
	})
	return o, ok, err
}

func (t *transaction) Find(ctx context.Context, id driver.OperationID) (k driver.Known, err error) {
	err = t.do(ctx, driver.ErrUnavailable, func(ctx context.Context) (err error) {
		k, err = t.s.find(ctx, id)
		return err
	})
	return k, err
}

func (t *transaction) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	return t.do(ctx, driver.ErrUnavailable, func(ctx context.Context) error { return t.s.change(ctx, id, t.s.read, decide) })
}
