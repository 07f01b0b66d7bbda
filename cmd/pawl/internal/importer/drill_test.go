package importer_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/timings"
)

// The drill follows the manual: work, a backup, more work, a restore, the import, and then every client retries.
//
// It has 147 actions, and runs on SQLite, or with PAWL_LONG=1, on each store. No action is paid twice or reported as
// never run. If the file has only the providers' payments, 11 canceled actions run.
func TestDrill(t *testing.T) {
	for file, hasExport := range map[string]bool{"export": true, "providers' lists": false} {
		t.Run("SQLite/"+file, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runDrill(t, sqliteBackup(t), hasExport) })
		})
		servers := map[string]func(*testing.T) backup{"PostgreSQL": postgresBackup, "MongoDB": mongoBackup}
		for engine, newBackup := range servers {
			t.Run(engine+"/"+file, func(t *testing.T) {
				needtest.LongOnly(t, needtest.Slow)
				t.Parallel()
				runDrill(t, newBackup(t), hasExport)
			})
		}
	}
}

// providers names what each provider supports.
var providers = []string{"dedupe", "lookup", "neither"}

func kindOf(provider string, hasRule bool) string {
	if hasRule {
		return "ask." + provider
	}
	return "pay." + provider
}

// A story has the events of an action before and after the backup.
type story struct{ before, after string }

var stories = []story{
	{before: "pay"},
	{after: "pay"},
	{after: "pay, retry late"},
	{before: "prepare", after: "pay"},
	{before: "prepare", after: "pay, erase"},
	{before: "prepare", after: "stop"},
	{before: "unsent", after: "send"},
	{before: "unsent", after: "cancel"},
	{after: "unsent, cancel"},
	{after: "new"},
	{after: "new, declined"},
}

// isNew reports whether the action is first submitted after the restore.
func (s story) isNew() bool { return strings.HasPrefix(s.after, "new") }

type action struct {
	story
	name, provider, path string
	operationID          string
	token                pawl.Token
	isProviderDown       bool
	wasStopped           bool
	payments             int
}

func (a *action) needsRequest() bool { return a.path == "auto" || a.path == "human" }

func (a *action) kind() string { return kindOf(a.provider, a.needsRequest()) }

func (a *action) details() string {
	amount := "5.00"
	if a.path == "human" {
		amount = "900.00"
	}
	return fmt.Sprintf(`{"amount":%q,"currency":"USD","name":%q}`, amount, a.name)
}

func (a *action) intent() pawl.Intent {
	return must.Value(pawl.NewIntent(a.kind(), []byte(a.details())))
}

func (a *action) under() pawl.SingleUse {
	switch a.path {
	case "key":
		return pawl.Key(a.name)
	case "signed":
		return a.token
	}
	return pawl.Grant{ID: a.name}
}

func newActions() (actions []*action) {
	for _, provider := range providers {
		for _, path := range []string{"key", "stored", "signed", "auto", "human"} {
			for _, s := range stories {
				if startsAtOnce := path == "key" || path == "auto"; s.before == "prepare" && startsAtOnce {
					continue
				}
				name := fmt.Sprintf("%s/%s/%s/%s", provider, path, s.before, s.after)
				actions = append(actions, &action{story: s, name: name, provider: provider, path: path})
			}
		}
	}
	return actions
}

type drill struct {
	*testing.T
	store driver.Store
	gate  *pawl.Gate
	desk  *approvals.Desk

	mu      sync.Mutex // between handlers, which run only while the test waits in the passive gate
	actions []*action
}

type drillHandler struct {
	drill *drill
	kind  string
}

func (h drillHandler) Kind() string { return h.kind }

func (h drillHandler) actionOf(c pawl.Call[pawl.Intent]) *action {
	details := string(must.Value(json.Marshal(c.Intent)))
	return h.drill.actions[slices.IndexFunc(h.drill.actions, func(a *action) bool { return a.details() == details })]
}

func (h drillHandler) Perform(_ context.Context, c pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	h.drill.mu.Lock()
	defer h.drill.mu.Unlock()
	a := h.actionOf(c)
	isDeduplicated := a.provider == "dedupe" && a.payments > 0 && a.operationID == c.OperationID
	a.operationID = c.OperationID
	switch {
	case a.isProviderDown:
		return pawl.NotSent("down"), nil
	case a.after == "new, declined":
		return pawl.Failed("declined"), nil
	case !isDeduplicated:
		a.payments++
	}
	return pawl.Succeeded("paid"), nil
}

type deduplicatingHandler struct{ drillHandler }

func (deduplicatingHandler) Timings() timings.Kind { return timings.Kind{Provider: deduplication()} }

type handlerWithLookup struct{ drillHandler }

func (h handlerWithLookup) Find(_ context.Context, c pawl.Call[pawl.Intent]) (pawl.Intent, pawl.Outcome, error) {
	h.drill.mu.Lock()
	defer h.drill.mu.Unlock()
	if h.actionOf(c).payments == 0 {
		return nil, pawl.Absent(), nil
	}
	return c.Intent, pawl.Succeeded("paid"), nil
}

func (d *drill) start(store driver.Store) {
	var handlers []pawl.Handler
	for _, hasRule := range []bool{false, true} {
		of := func(provider string) drillHandler { return drillHandler{drill: d, kind: kindOf(provider, hasRule)} }
		handlers = append(handlers, pawl.Handle(deduplicatingHandler{of("dedupe")}),
			pawl.Handle(handlerWithLookup{of("lookup")}), pawl.Handle(of("neither")))
	}
	var rules []approvals.Rule
	for _, provider := range providers {
		kind := kindOf(provider, true)
		rules = append(rules, approvals.Rule{Kind: kind, UpTo: "20.00 USD", Free: true}, approvals.Rule{Kind: kind})
	}
	d.store, d.gate = store, newGate(d.T, store, handlers...)
	d.desk = must.Value(approvals.New(d.Context(), d.gate, rules...))
	epoch := must.Value(store.Find(d.Context(), driver.OperationID{})).Epoch
	time.Sleep(time.Until(epoch.Since) + time.Millisecond) // until the store accepts new signed grants
}

func (d *drill) stop() { must.Succeed(d, errors.Join(d.gate.Close(), d.store.Close())) }

// recoverAll runs recovery until it has taken over each open operation.
func (d *drill) recoverAll() {
	start := time.Now()
	filter := driver.Filter{Statuses: []driver.Status{driver.Admitted, driver.Unknown}, Limit: 1000}
	for range time.Tick(time.Second) {
		must.Succeed(d, d.gate.Recover(d.Context()))
		open := must.Value(d.store.Operations(d.Context(), filter)).Items
		if !slices.ContainsFunc(open, func(op driver.Operation) bool { return op.OwnedSince.Before(start) }) {
			return
		}
	}
}

// submit checks that the client gets a success exactly if the action was paid.
func (d *drill) submit(a *action) (err error) {
	if a.needsRequest() {
		_, err = d.desk.Run(d.Context(), approvals.Request{ID: a.name, For: alice, Intent: a.intent()})
	} else {
		_, err = d.gate.Execute(d.Context(), pawl.Request{Under: a.under(), Caller: alice, Intent: a.intent()})
	}
	if (err == nil) != (a.payments > 0) || a.payments > 1 {
		d.Errorf("%s was paid %d times, and its client gets %v", a.name, a.payments, err)
	}
	return err
}

// prepare issues a grant, or submits a request to an approver.
func (d *drill) prepare(a *action) {
	switch a.path {
	case "stored":
		must.Value(d.gate.Issue(d.Context(), pawl.Approval{ID: a.name, By: "bob", For: alice, Intent: a.intent()}))
	case "signed":
		a.token = pawl.Token(must.Value(json.Marshal(driver.SignedGrant{
			Issuer: "outside", ID: a.name, Realm: d.store.Identity().Realm, For: driver.Caller(alice),
			Intent:   driver.Intent{Kind: a.kind(), Details: a.details()},
			IssuedAt: time.Now(), ExpiresAt: time.Now().Add(time.Hour),
		})))
	case "human":
		_ = d.submit(a)
	}
}

// pursue submits an action, and gets the grant or decision that it lacks. Approvers remember what they have stopped.
func (d *drill) pursue(a *action) error {
	err := d.submit(a)
	switch reason := driver.ReasonOf(err); {
	case errors.Is(err, approvals.ErrWaiting):
		decide := d.desk.Approve
		if a.wasStopped {
			decide = d.desk.Deny
		}
		must.Value(decide(d.Context(), bob, must.Value(d.desk.Get(d.Context(), bob, a.name)).Seen, "checked"))
	case (reason == "invalidated" || reason == "no_grant") && !a.wasStopped:
		d.prepare(a)
	default:
		return err
	}
	return d.submit(a)
}

func (d *drill) play(a *action, events string) {
	for event := range strings.SplitSeq(events, ", ") {
		switch event {
		case "prepare":
			d.prepare(a)
		case "pay", "unsent":
			a.isProviderDown = event == "unsent"
			d.prepare(a)
			_ = d.pursue(a)
		case "send":
			a.isProviderDown = false
		case "cancel":
			cancellation := admin.Resolution{By: "operator", Reason: "canceled"}
			must.Value(admin.Resolve(d.Context(), d.store, a.operationID, cancellation))
			a.wasStopped, a.isProviderDown = true, false
		case "erase":
			must.Succeed(d, admin.Erase(d.Context(), d.store, a.operationID))
		case "stop":
			a.wasStopped = true
			if a.needsRequest() {
				_ = d.pursue(a)
			} else {
				must.Succeed(d, d.gate.Revoke(d.Context(), a.under(), pawl.Revocation{By: "bob", Reason: "no"}))
			}
		}
	}
}

// listPayments returns the providers' own records. The provider "neither" doesn't keep operation IDs.
func (d *drill) listPayments() string {
	file := "kind,status,id,key,principal,grant,issuer\n"
	for _, a := range d.actions {
		names := fmt.Sprintf(",,,%q,", a.name)
		switch {
		case a.payments == 0:
			continue
		case a.provider != "neither":
			names = a.operationID + ",,,,"
		case a.path == "key":
			names = fmt.Sprintf(",%q,alice,,", a.name)
		case a.path == "signed":
			names += "outside"
		}
		file += fmt.Sprintf("%s,succeeded,%s\n", a.kind(), names)
	}
	return file
}

func runDrill(t *testing.T, b backup, hasExport bool) {
	d := &drill{T: t, actions: newActions()}
	d.start(enginetest.Open(t, b.original))
	var kinds []string
	for _, a := range d.actions {
		d.play(a, a.before)
		kinds = append(kinds, a.kind())
	}
	d.stop()
	b.take()
	d.start(enginetest.Open(t, b.original))
	for _, a := range d.actions {
		d.play(a, a.after)
	}
	d.recoverAll()
	for _, a := range d.actions {
		if (a.payments == 0) != (a.wasStopped || a.isNew()) {
			t.Fatalf("before the restore, %s was paid %d times", a.name, a.payments)
		}
	}
	file := d.listPayments()
	if hasExport {
		file = exportOf(t, d.store)
	}
	d.stop()

	restored := enginetest.Open(t, b.restored)
	must.Succeed(t, admin.InvalidateGrants(t.Context(), restored))
	if report := importFile(t, restored, file, kinds...); len(report.Disagreements) > 0 {
		t.Errorf("the report is %+v", report)
	}
	d.start(restored)
	for _, a := range d.actions {
		if a.isNew() {
			d.prepare(a)
		}
		if a.after != "pay, retry late" {
			_ = d.pursue(a)
		}
	}
	d.recoverAll()
	stoppedButPaid := 0
	for _, a := range d.actions {
		err := d.pursue(a)
		if a.wasStopped && !hasExport { // a provider doesn't know cancellations
			stoppedButPaid += a.payments
			continue
		}
		isWanted := !a.wasStopped && a.after != "new, declined"
		if (a.payments == 1) != isWanted || errors.Is(err, pawl.ErrPending) {
			t.Errorf("in the end, %s was paid %d times, and its client gets %v", a.name, a.payments, err)
		}
	}
	t.Logf("of %d actions, %d stopped ones ran", len(d.actions), stoppedButPaid)
}
