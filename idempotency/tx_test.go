package idempotency

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// database is one instance's view of a real store with a table of orders.
type database struct {
	store    driver.Store
	inTx     func(http.Handler) http.Handler
	exec     func(r *http.Request, sql string) error
	queryInt func(r *http.Request, sql string, n *int) error
}

func open(t *testing.T, address string) database {
	generous := timingstest.Generous(timings.Timings{})
	if strings.HasSuffix(address, ".db") {
		store, err := opentest.OpenOrCreate(t.Context(), sqlitestore.Open, sqlitestore.Create, address,
			&sqlitestore.Options{Timings: generous})
		must.Succeed(t, err)
		t.Cleanup(func() { must.Succeed(t, store.Close()) })
		return database{
			store, InTx[*sqlitestore.Tx](gateOn(t, store), callerOf, nil),
			func(r *http.Request, sql string) error {
				_, err := Tx[*sqlitestore.Tx](r.Context()).ExecContext(r.Context(), sql)
				return err
			}, func(r *http.Request, sql string, n *int) error {
				return Tx[*sqlitestore.Tx](r.Context()).QueryRowContext(r.Context(), sql).Scan(n)
			},
		}
	}
	store, err := opentest.OpenOrCreate(t.Context(), pgstore.Open, pgstore.Create, address,
		&pgstore.Options{Timings: generous, Logger: slog.New(slog.DiscardHandler)})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, store.Close()) })
	return database{store, InTx[pgx.Tx](gateOn(t, store), callerOf, nil), func(r *http.Request, sql string) error {
		_, err := Tx[pgx.Tx](r.Context()).Exec(r.Context(), sql)
		return err
	}, func(r *http.Request, sql string, n *int) error {
		return Tx[pgx.Tx](r.Context()).QueryRow(r.Context(), sql).Scan(n)
	}}
}

// insert returns a route that inserts an order for the test, and then calls h.
func (db database) insert(t *testing.T, h http.HandlerFunc) *route {
	return newRoute(db.inTx, func(w http.ResponseWriter, r *http.Request) {
		if err := db.exec(r, "INSERT INTO orders VALUES ('"+r.Header.Get("Idempotency-Key")+"')"); err != nil {
			t.Error(err)
		}
		h(w, r)
	})
}

func (db database) wantOneOrder(t *testing.T, name string) {
	t.Helper()
	newRoute(db.inTx, func(w http.ResponseWriter, r *http.Request) {
		var n int
		must.Succeed(t, db.queryInt(r, "SELECT count(*) FROM orders WHERE name = '"+name+"'", &n))
		fmt.Fprint(w, "orders: ", n)
	}).want(t, "200 orders: 1", 1, key("count "+name))
}

func TestMiddlewareWorksOnSQLite(t *testing.T) {
	testOnDatabase(t, filepath.Join(t.TempDir(), "pawl.db"))
}

func TestMiddlewareWorksOnPostgres(t *testing.T) {
	testOnDatabase(t, pgtest.Start(t, pgtest.NewestVersion(t), nil).Database(t))
}

func testOnDatabase(t *testing.T, address string) {
	db := open(t, address)
	newRoute(db.inTx, func(w http.ResponseWriter, r *http.Request) {
		must.Succeed(t, db.exec(r, "CREATE TABLE orders (name text)"))
		echo201(w, r)
	}).want(t, first201, 1)
	t.Run("rollback", func(t *testing.T) { testRollback(t, db) })
	t.Run("pause", func(t *testing.T) { testPausedTx(t, db) })
	t.Run("commit", func(t *testing.T) { testCommit(t, db) })
	t.Run("two instances", func(t *testing.T) { twoInstances(t, db, open(t, address)) })
	t.Run("not sent", func(t *testing.T) { testNotSent(t, db.store, open(t, address).store) })
	t.Run("options", func(t *testing.T) { optionsInTx(t, db) })
	t.Run("crash", func(t *testing.T) { testCrash(t, db, address) })
}

func testRollback(t *testing.T, db database) {
	for name, c := range map[string]struct {
		want   string // nothing after a panic
		handle http.HandlerFunc
	}{
		"400":                 {"400 no\n", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", 400) }},
		"silent":              {"500 misconfigured", func(http.ResponseWriter, *http.Request) {}},
		"not sent":            {"429 , Retry-After", notSentHandler},
		"not sent and silent": {"503 unavailable, Retry-After", func(_ http.ResponseWriter, r *http.Request) { NotSent(r.Context()) }},
		"too large":           {"500 misconfigured", sizedHandler(maxBufferedBody + 1)},
		"panic":               {"", func(w http.ResponseWriter, r *http.Request) { echo201(w, r); panic("boom") }},
		"odd status":          {"", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(42) }},
		"failed statement": {"500 no\n", func(w http.ResponseWriter, r *http.Request) {
			_ = db.exec(r, "SELECT * FROM missing")
			http.Error(w, "no", 500)
		}},
		"failed commit": {"503 unavailable, Retry-After", func(w http.ResponseWriter, r *http.Request) {
			flushingHandler(w, r)
			_ = db.exec(r, "ROLLBACK")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if p := panicOf(func() { db.insert(t, c.handle).want(t, c.want, 1, key(name)) }); p != nil && c.want != "" {
				t.Error(p)
			}
			again := db.insert(t, echo201)
			again.want(t, first201, 1, key(name))
			again.want(t, replayed201, 1, key(name))
			again.want(t, "422 key reused", 1, key(name), method("PUT"))
			db.wantOneOrder(t, name)
		})
	}
}

func testCommit(t *testing.T, db database) {
	canceledCtx, hangUp := context.WithCancel(t.Context())
	hangUp()
	o := db.insert(t, flushingHandler)
	o.want(t, "200 ab", 1, key("flushed"), func(r *http.Request) { *r = *r.WithContext(canceledCtx) })
	o.want(t, "200 ab, Idempotent-Replayed", 1, key("flushed"))

	o = db.insert(t, sizedHandler(1<<20))
	if n := o.post(key("large")).Body.Len(); n != 1<<20 {
		t.Errorf("the body has %d bytes", n)
	}
	o.want(t, "410 response not kept", 1, key("large"))
	db.wantOneOrder(t, "large")
}

func optionsInTx(t *testing.T, db database) {
	options := &Options{KeyOptional: true, Hooks: &Hooks{Fingerprint: Canonical}}
	if _, ok := db.store.(*pgstore.Store); ok {
		db.inTx = InTx[pgx.Tx](gateOn(t, db.store), callerOf, options)
	} else {
		db.inTx = InTx[*sqlitestore.Tx](gateOn(t, db.store), callerOf, options)
	}
	o := db.insert(t, echo201)
	o.want(t, first201, 1, key())
	o.want(t, first201, 2, key())
	o.want(t, `201 {"a":1,"b":2}`, 3, key("JSON"), typedBody("application/json", `{"a":1,"b":2}`))
	o.want(t, `201 {"a":1,"b":2}, Idempotent-Replayed`, 3, key("JSON"), typedBody("application/json", `{"b":2,"a":1}`))
	o.want(t, "200 ab, Idempotent-Replayed", 3, key("flushed"), header("Content-Type", "application/json"))
	db.wantOneOrder(t, "JSON")
}

func twoInstances(t *testing.T, a, b database) {
	for name, routes := range map[string][2]*route{
		"InTx": {a.insert(t, echo201), b.insert(t, echo201)},
		"New":  {newRoute(New(gateOn(t, a.store), callerOf, nil), echo201), newRoute(New(gateOn(t, b.store), callerOf, nil), echo201)},
	} {
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() {
				w := routes[i%2].post(key(name))
				for w.Header().Get("Retry-After") != "" {
					w = routes[i%2].post(key(name))
				}
				if w.Code != http.StatusCreated || w.Body.String() != "book" {
					t.Errorf("%s: %d %s", name, w.Code, w.Body)
				}
			})
		}
		all.Wait()
		if runs := routes[0].runs.Load() + routes[1].runs.Load(); runs != 1 {
			t.Errorf("%s: the handler ran %d times", name, runs)
		}
	}
	a.wantOneOrder(t, "InTx")
}

// expiredLeaseStore is a store in which every lease has expired.
type expiredLeaseStore struct{ driver.Store }

func (s expiredLeaseStore) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	k, err := s.Store.Find(ctx, id)
	k.Now = k.Now.Add(2 * time.Hour)
	return k, err
}

func testCrash(t *testing.T, db database, address string) {
	process := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDyingProcess$")
	process.Env = append(os.Environ(), "DIE_ON="+address)
	if out, err := process.CombinedOutput(); process.ProcessState.ExitCode() != 42 {
		t.Fatalf("%v: %s", err, out)
	}
	newRoute(New(gateOn(t, db.store), callerOf, nil), echo201).want(t, "409 in progress, Retry-After", 0, key("died"))
	newRoute(New(gateOn(t, expiredLeaseStore{db.store}), callerOf, nil), echo201).
		want(t, "500 outcome unknown", 0, key("died"))
	db.insert(t, echo201).want(t, first201, 1, key("died in a transaction"))
	db.wantOneOrder(t, "died in a transaction")
}

// TestDyingProcess is a child process that dies while handlers are running under both New and InTx.
func TestDyingProcess(t *testing.T) {
	address := os.Getenv("DIE_ON")
	if address == "" {
		return
	}
	db := open(t, address)
	newRoute(New(gateOn(t, db.store), callerOf, &Options{Timeout: time.Hour}),
		func(http.ResponseWriter, *http.Request) {
			db.insert(t, func(http.ResponseWriter, *http.Request) { os.Exit(42) }).post(key("died in a transaction"))
		}).post(key("died"))
}

func TestSlowTransactionRollsBackWith503(t *testing.T) {
	store, err := sqlitestore.Create(t.Context(), filepath.Join(t.TempDir(), "pawl.db"),
		&sqlitestore.Options{Timings: timings.Timings{AdmissionBound: 2 * time.Second}})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, store.Close()) })
	inTx := InTx[*sqlitestore.Tx](gateOn(t, store), callerOf, nil)
	second := newRoute(inTx, echo201)
	newRoute(inTx, func(w http.ResponseWriter, r *http.Request) {
		second.want(t, "503 unavailable, Retry-After", 0)
		<-r.Context().Done()
		echo201(w, r)
	}).want(t, "503 unavailable, Retry-After", 1)
	second.want(t, first201, 1)
}
