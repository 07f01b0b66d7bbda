package move

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// A fixture is an open SQLite store and an empty PostgreSQL database.
type fixture struct {
	*testing.T
	path string
	file *sqlitestore.Store
	to   storeurl.Address
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, path: filepath.Join(t.TempDir(), "my store?#.db")}
	f.to = storeurl.Address{URL: pgtest.NewDatabase(t), Schema: "pawl"}
	f.file = enginetest.Open(t, "sqlite:"+f.path).(*sqlitestore.Store)
	return f
}

func (f *fixture) run() error { return Run(f.Context(), f.path, f.to, nil, func(string) {}) }

// move runs a move that must succeed, and opens the target.
func (f *fixture) move() driver.Store {
	f.Helper()
	must.Succeed(f, f.run())
	return enginetest.Open(f.T, f.to.URL)
}

func (f *fixture) execInFile(statement string) {
	f.Helper()
	src, err := openSource(f.Context(), f.path)
	must.Succeed(f, err)
	defer src.close()
	_, err = src.tx.ExecContext(f.Context(), statement)
	must.Succeed(f, err)
	must.Succeed(f, src.tx.Commit())
}

func (f *fixture) execInTarget(statement string) {
	f.Helper()
	db, err := sql.Open("pgx", f.to.URL)
	must.Succeed(f, err)
	defer db.Close()
	_, err = db.ExecContext(f.Context(), statement)
	must.Succeed(f, err)
}

// newOperation returns an operation under an idempotency key, whose lease ends at once.
func newOperation(s driver.Store, key string) driver.NewOperation {
	n := driver.NewOperation{
		StoreID:    s.Identity().StoreID,
		Use:        driver.Use{Namespace: "test", Name: key},
		Intent:     driver.Intent{Kind: "mail.send", Details: `{"to":"é\\\t"}`},
		Caller:     driver.Caller{Principal: "alice"},
		Terms:      driver.TermsNone,
		CallWindow: time.Hour,
		WithPermit: true,
	}
	copy(n.ID[:], key)
	return n
}

func (f *fixture) admit(s driver.Store, n driver.NewOperation) driver.Operation {
	f.Helper()
	op, ok, err := s.Admit(f.Context(), n)
	if err != nil || !ok {
		f.Fatalf("%s wasn't admitted: %v", n.Use.Name, err)
	}
	return op
}

func (f *fixture) settle(s driver.Store, op driver.Operation, result []byte) {
	f.Helper()
	ok, err := s.Report(f.Context(), driver.Report{
		ID: op.ID, Fence: op.Fence, OwnedSince: op.OwnedSince, Status: driver.Succeeded, Result: result,
	})
	if err != nil || !ok {
		f.Fatalf("%s wasn't settled: %v", op.Use.Name, err)
	}
}

// accepts reports whether an instance that starts now, and may create a store, can run an action at a URL.
func (f *fixture) accepts(url string) bool {
	s, err := enginetest.OpenWithTimings(f.Context(), url, timings.Timings{})
	if err != nil {
		return false
	}
	defer s.Close()
	f.settle(s, f.admit(s, newOperation(s, rand.Text())), []byte("ok"))
	return true
}

func (f *fixture) operations(s driver.Store) []driver.Operation {
	f.Helper()
	page, err := s.Operations(f.Context(), driver.Filter{})
	must.Succeed(f, err)
	return page.Items
}

// takeNotifications accepts the notifications that are due, and returns the keys of their operations.
func (f *fixture) takeNotifications(s driver.Store, problem string) (keys []string) {
	f.Helper()
	notifier := s.(driver.Notifier)
	taken, err := notifier.TakeNotices(f.Context(), []string{driver.EventSettled}, 100, time.Hour)
	must.Succeed(f, err)
	for _, n := range taken {
		must.Succeed(f, notifier.AnswerNotice(f.Context(), n, problem, 0))
		keys = append(keys, fmt.Sprint(n.Operation.Use.Name, ", attempt ", n.Attempts))
	}
	return keys
}
