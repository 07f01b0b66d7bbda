package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// reload does what SIGHUP does for a file that loads as c, and returns the error that the server would log.
func (p *process) reload(ctx context.Context, c config.Config) error {
	p.load = func() (config.Config, error) { return c, nil }
	p.reloadFile(ctx)
	return errors.Join(p.current().err(), p.completeReload(ctx))
}

// readsFile makes p reload the deployment's configuration file.
func (d *deployment) readsFile(p *process) {
	p.configPath = filepath.Join(d.dir, "pawl.yaml")
	p.load = func() (config.Config, error) { return config.Load(p.configPath, nil) }
}

// hangUp is like process.reload for the deployment's configuration file.
func (d *deployment) hangUp(p *process) error {
	d.readsFile(p)
	p.reloadFile(d.Context())
	return errors.Join(p.current().err(), p.completeReload(d.Context()))
}

// A faultyStore calls fault, if it is set, before each call that only a reload makes.
type faultyStore struct {
	driver.Store
	fault atomic.Pointer[func() error]
}

func (s *faultyStore) inject() error {
	if fault := s.fault.Load(); fault != nil {
		return (*fault)()
	}
	return nil
}

func (s *faultyStore) setDown(isDown bool) {
	s.fault.Store(nil)
	if isDown {
		s.fault.Store(new(func() error { return driver.Errorf(driver.ErrUnavailable, "the store is down") }))
	}
}

func (s *faultyStore) Guard(ctx context.Context, kinds []string) error {
	if err := s.inject(); err != nil {
		return err
	}
	return s.Store.Guard(ctx, kinds)
}

func (s *faultyStore) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	if f.Stage == driver.StageWaiting {
		if err := s.inject(); err != nil {
			return driver.Page[driver.Known]{}, err
		}
	}
	return s.Store.Requests(ctx, f)
}

// withFaultyStore calls do with a server that has started with c, and that reloads the deployment's file.
func (d *deployment) withFaultyStore(c config.Config, do func(*process, *faultyStore)) {
	d.Helper()
	p := &process{startConfig: c}
	d.readsFile(p)
	must.Succeed(d, p.loadFirstSnapshot(d.Context()))
	store := &faultyStore{Store: must.Value(memstore.New(nil))}
	defer store.Close()
	must.Succeed(d, p.assemble(d.Context(), store, func() error {
		do(p, store)
		return nil
	}))
}

// runReloads runs the reload loop until stop is called. hangUp returns once the loop has received the signal.
func runReloads(ctx context.Context, p *process) (hangUp, stop func()) {
	hangups := make(chan os.Signal)
	p.hangups = hangups
	ctx, cancel := context.WithCancel(ctx)
	var reloading sync.WaitGroup
	reloading.Go(func() { p.reloadUntil(ctx) })
	stop = func() {
		cancel()
		reloading.Wait()
	}
	return func() { hangups <- syscall.SIGHUP }, stop
}

func (d *deployment) wantStatus(p *process, key, kind string, want int) {
	d.Helper()
	if w := post(p, appsToken, "/v1/tasks", keyJSON, key, kind); w.Code != want {
		d.Errorf("the key %s of the kind %s gets %d %s, want %d", key, kind, w.Code, w.Body, want)
	}
}

func TestFirstRuleSuspendsItsKindUntilTheStoreHasIt(t *testing.T) { // [Q5, Q23]
	d := deployBob(t)
	synctest.Test(t, func(t *testing.T) {
		d.T = t
		d.withFaultyStore(d.load(appCredential), func(p *process, store *faultyStore) {
			hangUp, stop := runReloads(t.Context(), p)
			defer stop()
			d.wantStatus(p, "earlier", "pay", http.StatusCreated)
			store.setDown(true)
			d.load(appCredential + twoApprovers)
			hangUp()
			synctest.Wait()
			d.wantStatus(p, "new", "pay", http.StatusServiceUnavailable)
			d.wantStatus(p, "earlier", "pay", http.StatusConflict)
			d.wantStatus(p, "new mail", "mail", http.StatusCreated)
			w := post(p, appsToken, "/v1/approvals", requestJSON, "t-1", "")
			if w.Code != http.StatusServiceUnavailable {
				t.Errorf("a request gets %d %s", w.Code, w.Body)
			}
			if !p.reloadFailed.Load() {
				t.Error("the metric doesn't show the failure")
			}

			store.setDown(false)
			time.Sleep(retryInterval)
			synctest.Wait()
			d.wantStatus(p, "new", "pay", http.StatusForbidden)
			if p.reloadFailed.Load() {
				t.Error("the metric still shows the failure")
			}
		})
	})
}

func TestLaterFileReplacesOneThatTheStoreMissed(t *testing.T) { // [Q23]
	d := deployBob(t)
	d.withFaultyStore(d.load(appCredential+twoApprovers), func(p *process, store *faultyStore) {
		store.setDown(true)
		if p.reload(t.Context(), d.load(appCredential+"approvals: [{kind: pay, free: true}, {kind: mail}]")) == nil {
			t.Error("the reload hides the store's error")
		}
		store.setDown(false)
		must.Succeed(t, p.reload(t.Context(), d.load(appCredential+twoApprovers)))
		if w := post(p, appsToken, "/v1/approvals", requestJSON, "t-1", ""); w.Code != http.StatusAccepted {
			t.Errorf("under the restored rule, a request gets %d %s", w.Code, w.Body)
		}
		d.wantStatus(p, "1", "mail", http.StatusCreated)
	})
}

func TestRemovalDoesNotWaitForTheStore(t *testing.T) { // [Q23]
	d := deployBob(t)
	d.withFaultyStore(d.load(appCredential), func(p *process, store *faultyStore) {
		hangUp, stop := runReloads(t.Context(), p)
		defer stop()
		called, release := make(chan struct{}), make(chan struct{})
		defer close(release)
		store.fault.Store(new(sync.OnceValue(func() error {
			close(called)
			<-release
			return nil
		})))
		d.load(appCredential + twoApprovers)
		hangUp()
		<-called
		d.load(twoApprovers)
		hangUp()
		hangUp() // the loop has applied the first signal's file when it receives this one
		d.wantStatus(p, "1", "mail", http.StatusUnauthorized)
	})
}

func TestRemovedAndAddedApproversDoNotCountTogether(t *testing.T) { // [Q11, Q23]
	d := deployBob(t)
	approver := func(name string) string { return d.token(name, "rights: [approve], principal: "+name) }
	d.withFaultyStore(d.load(appCredential+approver("bob")+twoApprovers), func(p *process, store *faultyStore) {
		post(p, appsToken, "/v1/approvals", requestJSON, "t-1", "")
		approve(p, tokenOf("bob"), "t-1")
		store.setDown(true)
		if p.reload(t.Context(), d.load(appCredential+approver("dana")+twoApprovers)) == nil {
			t.Fatal("the reload has invalidated the approval")
		}
		r := approve(p, tokenOf("dana"), "t-1")
		if r.Status != "waiting" || !slices.Equal(r.Approved, []string{"dana"}) {
			t.Errorf("the request is %q, and approved by %q", r.Status, r.Approved)
		}
	})
}

func TestNewApprovalCountsAfterARoleMovesToAGroup(t *testing.T) { // [Q11]
	d := deployBob(t)
	token := d.identityProvider()(claims{"sub": "u-1", "email": "bob@example.com", "groups": []string{"leads"}})
	const rest = "approvals: [{kind: pay, role: lead}]\n" +
		"identity_providers: {login: {audience: pawl, keys: keys.json, scopes: groups, user: email, " +
		"rights: {leads: [approve]}}}\npeople_domain: example.com\n"
	listed := d.load(appCredential + rest + "people: {alice: {}, bob@example.com: {roles: [lead]}}")
	d.withFaultyStore(listed, func(p *process, _ *faultyStore) {
		must.Succeed(t, p.reload(t.Context(), d.load(appCredential+rest+"people: {alice: {}}\nroles: {lead: [leads]}")))
		post(p, appsToken, "/v1/approvals", requestJSON, "t-1", "")
		if r := approve(p, token, "t-1"); r.Status != "approved" {
			t.Errorf("the request is %q", r.Status)
		}
	})
}

func TestCheckFileUsesTheStoresTimings(t *testing.T) {
	d := deployBob(t)
	c := d.load(appCredential + "approvals: [{kind: pay, answer_within: 96h}]")
	if _, err := CheckFile(t.Context(), c); err != nil {
		t.Errorf("without a store, the error is %v", err)
	}
	short := &sqlitestore.Options{Timings: timings.Timings{MaxGrantLifetime: 48 * time.Hour}}
	must.Succeed(t, must.Value(sqlitestore.Create(t.Context(), filepath.Join(d.dir, "pawl.db"), short)).Close())
	if _, err := CheckFile(t.Context(), c); err == nil {
		t.Error("the check accepts a duration that the store doesn't allow")
	}
}

func TestDeletedKindWithAProviderFileStartsNothing(t *testing.T) { // [Q23]
	started := config.Config{Kinds: map[string]config.Kind{"pay": {ProviderFile: "pay.yaml"}, "mail": {}}}
	next := config.Config{StrictKinds: new(true), Kinds: map[string]config.Kind{"sms": {}}}
	if kinds := next.KindsThatNeedRestart(started); !slices.Equal(kinds, []string{"pay"}) {
		t.Errorf("the unavailable kinds are %q", kinds)
	}
}

func TestRejectedFileSuspendsTheKindsThatItRestricts(t *testing.T) { // [Q23]
	const kinds = "kinds: {pay: {}, mail: {}, sms: {}}\n"
	for name, edit := range map[string]string{
		"deleted":                     "kinds: {mail: {}, sms: {}}\napprovals: [{kind: sms, answer_within: 1440h}]",
		"deleted in invalid YAML":     "kinds: {mail: {}, sms: {}}\napprovals: [{kind: sms}",
		"deleted beside a typo":       "kinds: {mail: {}, sms: {}}\napprovals: [{kind: sms}]\nlistn: x",
		"a first rule with a typo":    kinds + "approvals: [{kind: sms}, {kind: pay, poeple: 2}]",
		"a first rule without a dash": kinds + "approvals:\n  kind: pay",
		"a first rule in invalid YAML": kinds + "approvals:\n- kind: sms\n\n- kind: 'pay'\n role: lead\n" +
			"webhooks: {bank: {kind: mail}}",
	} {
		t.Run(name, func(t *testing.T) {
			d := deployBob(t)
			const running = kinds + "approvals: [{kind: sms}]"
			d.withFaultyStore(d.load(appCredential+running), func(p *process, _ *faultyStore) {
				d.failReload(p, strings.NewReplacer(running, edit).Replace)
				p.rereadFiles(t.Context())
				d.wantStatus(p, "1", "pay", http.StatusServiceUnavailable)
				d.wantStatus(p, "2", "mail", http.StatusCreated)
				if w := get(p.monitoringHandler(), "/readyz", ""); w.Code != http.StatusOK {
					t.Errorf("/readyz returns %d", w.Code)
				}
				must.Succeed(t, d.hangUp(p))
				d.wantStatus(p, "1", "pay", http.StatusCreated)
			})
		})
	}
}

func TestKindThatNeedsARestartSaysSo(t *testing.T) {
	d := deployBob(t)
	d.withServer(appCredential+"strict_kinds: true\nkinds: {mail: {}}", func(p *process) {
		for _, isStrict := range []bool{true, false} {
			text := fmt.Sprintf("strict_kinds: %t\nkinds: {mail: {}, pay: {call_timeout: 5s}}", isStrict)
			must.Succeed(t, p.reload(t.Context(), d.load(appCredential+text)))
			w := post(p, appsToken, "/v1/tasks", keyJSON, "1", "pay")
			if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "restart the server") {
				t.Errorf("with strict_kinds: %t, the kind gets %d %s", isStrict, w.Code, w.Body)
			}
		}
	})
}
