package core_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// This fixture runs several gates, a store, and a provider together, with faults between them.

// credit is the intent of these tests.
type credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

func (credit) Kind() string { return "credit.create" }

var (
	ana        = pawl.Caller{Principal: "ana", Tenant: "acme"}
	credit250  = credit{"A-1187", "250.00"}
	keyRequest = func(key string) pawl.Request {
		return pawl.Request{Under: pawl.Key(key), Caller: ana, Intent: credit250}
	}
)

// deduplication describes a provider that deduplicates by idempotency key.
var deduplication = timings.Provider{
	AtomicKeys: true, SameParameters: true, KeepsKeysFor: 5 * time.Minute, ClockDifference: 10 * time.Second,
}

// fixture is one shared store, the processes on it, and a provider. After each write, it compares the store
// with the provider's records.
type fixture struct {
	*testing.T
	store  driver.Store
	bank   *bank
	signer *grantSigner
	config pawl.Config // of each process that starts
	wrap   func(*storeConn) driver.Store

	mu          sync.Mutex
	clockOffset time.Duration // how far the store's clock is ahead
	restored    bool          // an older backup replaced the store's rows
	violations  []string
	events      []pawl.Event
	logs        strings.Builder
	processes   []*process
	inFlight    sync.WaitGroup // calls to the store or the provider that are still in flight
}

// scenario runs play in a synctest bubble, where time passes only while all goroutines are blocked. It fails the test
// for each violation of a guarantee.
func scenario(t *testing.T, play func(*fixture)) {
	t.Helper()
	for _, violation := range collectViolations(t, play) {
		t.Error(violation)
	}
}

func collectViolations(t *testing.T, play func(*fixture)) (violations []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t}
		w.bank = &bank{
			fixture: w, calls: map[string]int{}, first: map[string]time.Time{}, credits: map[string][]credit{},
		}
		w.signer = &grantSigner{grants: map[string]driver.SignedGrant{}}
		w.config = pawl.Config{Verifier: w.signer, Logger: slog.New(slog.NewTextHandler(w, nil)), OnEvent: w.onEvent}
		w.store = w.newStore("support")
		time.Sleep(time.Minute) // a new store refuses signed grants that were issued before it
		defer func() { violations = w.violations }()
		defer w.end()
		play(w)
	})
	return violations
}

func (w *fixture) newStore(realm string) driver.Store {
	s, err := memstore.New(&memstore.Options{
		Realm: realm, Timings: timings.Timings{RecoveryInterval: 10 * time.Second}, Now: w.now,
	})
	w.must(err)
	return s
}

// storeWith returns another store, with these timings.
func (w *fixture) storeWith(t timings.Timings) driver.Store {
	s, err := memstore.New(&memstore.Options{Realm: "support", Timings: t, Now: w.now})
	w.must(err)
	return s
}

// now is the store's clock.
func (w *fixture) now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Add(w.clockOffset)
}

func (w *fixture) end() {
	for _, p := range w.processes {
		w.must(p.Close())
	}
	w.inFlight.Wait()
}

// Write implements io.Writer for the log.
func (w *fixture) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logs.Write(line)
}

func (w *fixture) onEvent(_ context.Context, e pawl.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, e)
}

func (w *fixture) addViolationf(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

// process is a gate with a link of its own to the shared store.
type process struct {
	*pawl.Gate
	conn *storeConn
}

// start starts another process. Without handlers, it has the bank's.
func (w *fixture) start(handlers ...pawl.Handler) *process {
	w.Helper()
	if len(handlers) == 0 {
		handlers = []pawl.Handler{w.newHandler(nil)}
	}
	return w.startOn(&storeConn{Store: w.store, fixture: w}, handlers...)
}

func (w *fixture) startOn(l *storeConn, handlers ...pawl.Handler) *process {
	w.Helper()
	var store driver.Store = l
	if w.wrap != nil {
		store = w.wrap(l)
	}
	g, err := pawl.New(w.Context(), store, &w.config, handlers...)
	w.must(err)
	p := &process{g, l}
	w.processes = append(w.processes, p)
	return p
}

func (w *fixture) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// wantErr checks the class of an error. The class "" is that of an internal error.
func (w *fixture) wantErr(what string, err error, want driver.Class) {
	w.Helper()
	if err == nil || driver.ClassOf(err) != want {
		w.Errorf("%s: got the error %v of the class %q, want %q", what, err, driver.ClassOf(err), want)
	}
}

// issue approves a credit for ana.
func (w *fixture) issue(p *process, id string) pawl.Request {
	w.Helper()
	grant, err := p.Issue(w.Context(), pawl.Approval{ID: id, By: "bob", For: ana, Intent: credit250})
	w.must(err)
	return pawl.Request{Under: grant, Caller: ana}
}

// wantOutcome waits for the outcome of a request, and checks it and the number of credits.
func (w *fixture) wantOutcome(p *process, r pawl.Request, want pawl.Status, credits int) pawl.Operation {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), time.Hour)
	defer cancel()
	op, _ := p.Wait(ctx, r)
	if got := w.bank.creditCount(op.ID); op.Status != want || got != credits {
		w.Errorf("the operation is %q (%s) with %d credits, want %q with %d", op.Status, op.Reason, got, want, credits)
	}
	return op
}

func (w *fixture) row(id string) *driver.Operation {
	k, err := w.store.Find(context.WithoutCancel(w.Context()), uuid.MustParse(id))
	if err != nil {
		w.addViolationf("the store: %v", err)
	}
	return k.Operation
}

// checkInvariants compares one operation with the provider's records.
func (w *fixture) checkInvariants(id string) {
	switch o, credits := w.row(id), w.bank.creditCount(id); {
	case credits > 1:
		w.addViolationf("operation %s: %d credits", id, credits)
	case o == nil:
		if credits > 0 && !w.wasRestored() {
			w.addViolationf("operation %s: a credit without an operation", id)
		}
	case credits > 0 && o.Status == driver.Failed:
		w.addViolationf("operation %s: failed, and there is a credit", id)
	case credits == 0 && o.Status == driver.Succeeded:
		w.addViolationf("operation %s: succeeded without a credit", id)
	}
}

func (w *fixture) wasRestored() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.restored
}

// operations returns the store's rows, as a backup would have them.
func (w *fixture) operations() map[driver.OperationID]driver.Operation {
	w.Helper()
	page, err := w.store.Operations(w.Context(), driver.Filter{Limit: 1000})
	w.must(err)
	rows := map[driver.OperationID]driver.Operation{}
	for _, o := range page.Items {
		rows[o.ID] = o
	}
	return rows
}

// restore replaces the store's operations with those of a backup. Grants stay as they were.
func (w *fixture) restore(backup map[driver.OperationID]driver.Operation) {
	w.Helper()
	w.mu.Lock()
	w.restored = true
	w.mu.Unlock()
	var grants []*driver.Grant
	for id := range w.operations() {
		k, err := w.store.Find(w.Context(), id)
		w.must(err)
		o, ok := backup[id]
		if !ok { // with this row, purge deletes it
			o = driver.Operation{ID: id, Status: driver.Failed}
			grants = append(grants, k.Grant)
		}
		w.must(w.store.Change(w.Context(), id, func(driver.Operation, time.Time) (driver.Change, error) {
			return driver.Change{Write: true, Next: o}, nil
		}))
	}
	_, err := w.store.Purge(w.Context(), 1000)
	w.must(err)
	for _, g := range grants {
		if g != nil {
			_, err := w.store.Issue(w.Context(), driver.Issuance{
				StoreID: w.store.Identity().StoreID, ID: g.ID, Use: g.Use,
				By: g.By, For: g.For, Intent: g.Intent, Lifetime: time.Hour,
			})
			w.must(err)
		}
	}
}

// bank is the provider.
type bank struct {
	fixture *fixture
	keyTTL  time.Duration // how long it performs only one call with a key
	mu      sync.Mutex
	calls   map[string]int       // that arrived, by idempotency key
	first   map[string]time.Time // when a key was new
	credits map[string][]credit  // that were performed
}

// create performs a credit.
func (b *bank) create(key string, c credit) (id string) {
	b.mu.Lock()
	b.calls[key]++
	if len(b.credits[key]) == 0 || time.Since(b.first[key]) >= b.keyTTL {
		b.first[key] = time.Now()
		b.credits[key] = append(b.credits[key], c)
	}
	id = fmt.Sprintf("cr_%d", len(b.credits[key]))
	b.mu.Unlock()
	b.fixture.checkInvariants(key)
	return id
}

// find returns the first credit with a key.
func (b *bank) find(key string) (c credit, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.credits[key]) == 0 {
		return credit{}, false
	}
	return b.credits[key][0], true
}

// callCount returns how many calls arrived.
func (b *bank) callCount() (calls int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range b.calls {
		calls += n
	}
	return calls
}

func (b *bank) creditCount(key string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.credits[key])
}

// bankHandler is the bank's handler. A test can replace its calls.
type bankHandler struct {
	bank    *bank
	timings timings.Kind
	perform func(context.Context, pawl.Call[credit]) (pawl.Outcome, error)
	find    func(context.Context, pawl.Call[credit]) (credit, pawl.Outcome, error)
}

// newHandler returns the bank's handler, changed.
func (w *fixture) newHandler(change func(*bankHandler)) pawl.Handler {
	t := bankHandler{bank: w.bank}
	if change != nil {
		change(&t)
	}
	return pawl.Handle[credit](t)
}

// enableDedup makes the bank deduplicate by idempotency key, and the handler declare that.
func (t *bankHandler) enableDedup() {
	t.bank.keyTTL = deduplication.KeepsKeysFor
	t.timings.Provider = deduplication
}

func (t bankHandler) Perform(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
	if t.perform != nil {
		return t.perform(ctx, c)
	}
	return pawl.Succeeded(t.bank.create(c.OperationID, c.Intent)), nil
}

func (t bankHandler) Find(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	if t.find != nil {
		return t.find(ctx, c)
	}
	recorded, ok := t.bank.find(c.OperationID)
	if !ok {
		return recorded, pawl.Absent(), nil
	}
	return recorded, pawl.Succeeded("cr_1"), nil
}

func (t bankHandler) Timings() timings.Kind { return t.timings }

// grantSigner signs grants, and knows the ones that it signed.
type grantSigner struct {
	mu     sync.Mutex
	grants map[string]driver.SignedGrant
}

// Sign implements driver.Signer.
func (n *grantSigner) Sign(_ context.Context, g driver.SignedGrant) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	token := fmt.Sprintf("token %d", len(n.grants))
	n.grants[token] = g
	return token, nil
}

// Verify implements driver.Verifier.
func (n *grantSigner) Verify(_ context.Context, token string) (driver.SignedGrant, error) {
	if strings.HasPrefix(token, "forged ") {
		return driver.SignedGrant{}, driver.Errorf(driver.ErrRefused, "the signature is wrong")
	}
	return n.Read(token)
}

// Read implements driver.Verifier.
func (n *grantSigner) Read(token string) (driver.SignedGrant, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if g, ok := n.grants[strings.TrimPrefix(token, "forged ")]; ok {
		return g, nil
	}
	return driver.SignedGrant{}, driver.Errorf(driver.ErrInvalid, "this isn't a token")
}

// sign returns the token of another issuer's grant for ana.
func (w *fixture) sign(change func(*driver.SignedGrant)) pawl.Token {
	now := w.now().UTC()
	g := driver.SignedGrant{
		Issuer: "https://issuer.example", ID: "grant-1", Realm: "support",
		For:      driver.Caller{Principal: "ana", Tenant: "acme"},
		Intent:   driver.Intent{Kind: "credit.create", Details: `{"account":"A-1187","amount":"250.00"}`},
		IssuedAt: now, ExpiresAt: now.Add(15 * time.Minute),
	}
	if change != nil {
		change(&g)
	}
	token, err := w.signer.Sign(w.Context(), g)
	w.must(err)
	return pawl.Token(token)
}

func (w *fixture) log() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logs.String()
}

// hasEvent reports whether an event matched.
func (w *fixture) hasEvent(match func(pawl.Event) bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.events, match)
}
