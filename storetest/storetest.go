// Package storetest is the conformance suite for stores. Call [Run] in a test of your store, and also
// [RunTx] if it is a driver.TxStore.
//
//	func TestSuite(t *testing.T) {
//		storetest.Run(t, func(t *testing.T, tm timings.Timings) storetest.Data {
//			path, clock := filepath.Join(t.TempDir(), "pawl.db"), &storetest.Clock{}
//			return storetest.Data{
//				Open:    func(t *testing.T) driver.Store { return open(t, path, tm, clock.Now) },
//				Advance: clock.Advance,
//				Durable: true,
//			}
//		})
//	}
//
// Give your tests a way to replace the store's clock that your users don't have. Without it, the suite skips
// each check of a time limit.
package storetest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// New creates the data of one store, without operations and grants, for one test. It removes them with
// t.Cleanup. The timings are those to create the store with.
type New func(t *testing.T, tm timings.Timings) Data

// Data is the data of one store, and what a test can do with them. Only Open is required. The suite skips
// what needs a field that isn't set.
type Data struct {
	// Open opens a store on the data, as another process would. The suite closes it.
	Open func(t *testing.T) driver.Store
	// Durable says that the data remain when all stores are closed.
	Durable bool
	// Advance moves the clock of all stores on the data, which stands still between two calls. The suite also
	// calls it while a store holds a lock.
	Advance func(time.Duration)
	// Crash ends all open stores without closing them, as a crash of their processes would.
	Crash func()
	// Lose makes the next write through a store take effect without a response.
	Lose func(driver.Store)
}

// Clock is a clock that only moves when Advance is called. The zero value shows some time in 2026.
type Clock struct {
	mu     sync.Mutex
	passed time.Duration
}

// Now returns the time.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Date(2026, 3, 14, 15, 9, 26, 535_897_000, time.UTC).Add(c.passed)
}

// Advance moves the clock.
func (c *Clock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passed += d
}

// checks are some checks of the suite, by name.
type checks map[string]func(*world)

// Run runs the suite. Each check is a subtest with data of its own.
func Run(t *testing.T, create New) {
	for _, group := range []checks{
		admissionChecks(), raceChecks(), grantChecks(), changeChecks(), recoveryChecks(), listChecks(), retentionChecks(),
		failureChecks(), noticeChecks(), paceChecks(), backlogChecks(), approvalChecks(), countChecks(), adminLogChecks(), keyChecks(),
		progressChecks(),
	} {
		for name, check := range group {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				check(newWorld(t, create))
			})
		}
	}
	t.Run("any history gives the same rows as in memory", func(t *testing.T) {
		t.Parallel()
		histories(t, create)
	})
}

// world is the data of one test, with two stores on them.
type world struct {
	*testing.T
	Data
	a, b driver.Store
	tm   timings.Timings
}

func newWorld(t *testing.T, create New) *world {
	d := create(t, timings.Timings{})
	w := &world{T: t, Data: d}
	w.a, w.b = w.open(), w.open()
	w.tm = w.a.Identity().Timings
	return w
}

func (w *world) open() driver.Store {
	s := w.Open(w.T)
	w.Cleanup(func() { s.Close() }) // a test may have closed it already
	return s
}

// pass moves the clock, or skips the test.
func (w *world) pass(d time.Duration) {
	w.Helper()
	if w.Advance == nil {
		w.Skip("the harness can't move the store's clock")
	}
	w.Advance(d)
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// class checks the class of an error.
func (w *world) class(what string, err error, want driver.Class) {
	w.Helper()
	if got := driver.ClassOf(err); got != want {
		w.Errorf("%s: got the error %v of the class %q, want the class %q", what, err, got, want)
	}
}

// equal compares rows. An empty slice equals a nil one, because not all engines tell them apart.
func (w *world) equal(what string, got, want any) {
	w.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		w.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (w *world) find(id driver.OperationID) driver.Known {
	w.Helper()
	k, err := w.b.Find(w.Context(), id) // always through the other store
	w.must(err)
	return k
}

// operation returns an operation that must exist.
func (w *world) operation(id driver.OperationID) driver.Operation {
	w.Helper()
	k := w.find(id)
	if k.Operation == nil {
		w.Fatalf("operation %s doesn't exist", id)
	}
	return *k.Operation
}

func (w *world) now() time.Time { return w.find(driver.OperationID{}).Now }

// ana is the caller of the tests. Her names have upper and lower case, blanks, and letters outside ASCII.
func ana() driver.Caller {
	return driver.Caller{IdentityProvider: "https://id.example/Å", Tenant: "Acme GmbH", Principal: "Añá López"}
}

func credit() driver.Intent {
	return driver.Intent{Kind: "credit.create", Details: `{"account":"A-1187 é","amount":"250.00"}`}
}

// approval returns what issues the grant with a name.
func (w *world) approval(name string) driver.Issuance {
	id := w.a.Identity()
	use := driver.Use{Issuer: id.Realm, Namespace: ana().Tenant, Name: name}
	return driver.Issuance{
		StoreID: id.StoreID, ID: rules.OperationID(id.Secret, use, ana()), Use: use,
		By: "Bob", For: ana(), Intent: credit(), Lifetime: time.Hour,
	}
}

// issued issues a grant and returns a request that uses it.
func (w *world) issued(name string) driver.NewOperation {
	w.Helper()
	i := w.approval(name)
	w.granted(i)
	return w.request(i.Use, driver.TermsStored)
}

// keyed returns a request under an idempotency key.
func (w *world) keyed(key string) driver.NewOperation {
	return w.request(driver.Use{Name: key}, driver.TermsNone)
}

// signed returns a request under a grant of another issuer.
func (w *world) signed(name string, issued, expires time.Time) driver.NewOperation {
	n := w.request(driver.Use{Issuer: "https://issuer.example", Name: name}, driver.TermsSigned)
	n.IssuedAt, n.ExpiresAt = issued, expires
	return n
}

func (w *world) request(use driver.Use, terms driver.Terms) driver.NewOperation {
	id := w.a.Identity()
	caller := ana()
	caller.Scopes, caller.Generation = []string{"credits", "réfunds"}, "7"
	return driver.NewOperation{
		StoreID: id.StoreID, ID: rules.OperationID(id.Secret, use, caller), Use: use, Intent: credit(), Caller: caller,
		Terms: terms, Lease: w.tm.ExecutionLease, CallWindow: w.tm.CallWindow, Permission: true,
	}
}

// admit admits an operation. It must succeed.
func (w *world) admit(n driver.NewOperation) driver.Operation {
	w.Helper()
	o, ok, err := w.a.Admit(w.Context(), n)
	w.must(err)
	if !ok {
		w.Fatalf("%v wasn't admitted", n.Use)
	}
	return o
}

// notAdmitted checks that an admission is refused and writes nothing.
func (w *world) notAdmitted(why string, n driver.NewOperation) {
	w.Helper()
	before := w.find(n.ID).Operation
	if _, ok, err := w.a.Admit(w.Context(), n); ok || err != nil {
		w.Errorf("%s: admitted = %v, error = %v; want neither", why, ok, err)
	}
	w.equal(why+": the row", w.find(n.ID).Operation, before)
}

// settled admits an operation under a key and settles it.
func (w *world) settled(key string) driver.Operation {
	w.Helper()
	o := w.admit(w.keyed(key))
	return w.change(o.ID, func(o *driver.Operation, now time.Time) {
		o.Status, o.Result, o.Reason, o.SettledAt, o.RecoverAt = driver.Succeeded, []byte("credit-9"), "done", now, time.Time{}
	})
}

// change writes an operation as a decision would, and returns it.
func (w *world) change(id driver.OperationID, edit func(o *driver.Operation, now time.Time)) driver.Operation {
	w.Helper()
	w.must(w.a.Change(w.Context(), id, func(o driver.Operation, now time.Time) (driver.Change, error) {
		edit(&o, now)
		return driver.Change{Write: true, Next: o}, nil
	}))
	return w.operation(id)
}

// race runs do n times at the same moment.
func race(n int, do func(i int)) {
	var wg sync.WaitGroup
	start := make(chan struct{})
	for i := range n {
		wg.Go(func() { <-start; do(i) })
	}
	close(start)
	wg.Wait()
}

// canceled returns a context that has already ended.
func canceled(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}
