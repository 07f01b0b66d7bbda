package sdk

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/pgstore"
)

// An instance is one process of an application that executes signed grants, and recovers those of other processes.
type instance interface {
	do(command) message
	kill()
}

// startInstance starts an instance that uses a server, and calls w.provider.
type startInstance func(w *fixture, serverURL string) instance

func TestPackagesUseAGrantOnceOnTwoServers(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	binary := releasedtest.BuildCurrent(t)
	for _, l := range s.languages(t, s.newProject(t)) {
		if l.name != pythonSync && l.name != typescript {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			playOnTwoServers(t, binary, l, func(w *fixture, serverURL string) instance {
				a := w.open(setup{hasLookup: true, ownProcess: true})
				a.do(command{Do: "open", Server: serverURL, Token: appToken, Kinds: []string{w.kind}, Find: true})
				a.do(command{Do: "worker"})
				return a
			})
		})
	}
}

// A cluster is two servers on one PostgreSQL database, each with an instance of the application.
type cluster struct {
	*fixture
	servers   [2]*server
	instances [2]instance
	start     startInstance
}

func playOnTwoServers(t *testing.T, binary string, l language, start startInstance) {
	const kind = "credit.create"
	url := enginetest.Postgres.NewURL(t)
	must.Succeed(t,
		opentest.Close(pgstore.Create(t.Context(), url, &pgstore.Options{Realm: realm, Timings: shortBounds()})))
	first := must.Value(configureServer(binary, t.TempDir(), url,
		map[string]kindConfig{kind: {shortLease: true, rule: "none"}, "other": {}}))
	first.createdAt = time.Now()
	c := &cluster{start: start, servers: [2]*server{first, {binary: binary, dir: first.dir}}}
	for _, s := range c.servers {
		s.listen = porttest.Reserve(t)
		must.Succeed(t, s.start())
		t.Cleanup(s.kill)
	}
	c.fixture = &fixture{
		ctx: t.Context(), language: l, server: first, http: &http.Client{}, kind: kind, stepTimeout: 2 * time.Minute,
	}
	if failed := c.play(func(*fixture) {
		c.startInstances()
		c.useConcurrently()
		c.killDuringTheCall()
		c.raceWithRevocations()
	}); failed != "" {
		t.Error(failed)
	}
}

func (c *cluster) startInstances() {
	for i, s := range c.servers {
		c.instances[i] = c.start(c.fixture, s.url())
	}
}

func (c *cluster) grantFor(order string) command {
	return command{Do: "execute", ID: order, SignedGrant: c.sign(c.claims(order)), Wait: 100}
}

// concurrently runs the functions at the same time, and fails the scenario if one of them does.
func concurrently(steps ...func()) {
	failures := make(chan any, len(steps))
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() {
			defer func() { failures <- recover() }()
			step()
		})
	}
	running.Wait()
	for range steps {
		if failure := <-failures; failure != nil {
			panic(failure)
		}
	}
}

func (c *cluster) wantCalls(want int) {
	if calls := len(c.provider.callsOf("perform")); calls != want {
		c.failf("the provider got %d calls, want %d", calls, want)
	}
}

// useConcurrently uses one grant 50 times, and again after everything has restarted. Invalid uses come first.
func (c *cluster) useConcurrently() {
	execute := c.grantFor("17")
	for cause, invalid := range c.invalidUses(execute) {
		if m := c.want(c.instances[0].do(invalid), "NotAllowed"); !strings.Contains(m.Text, cause) {
			c.failf("the error doesn't have %q: %s", cause, m.Text)
		}
	}
	var uses []func()
	for i := range 50 {
		uses = append(uses, func() { c.want(c.instances[i%2].do(execute), "done") })
	}
	concurrently(uses...)
	c.wantCalls(1)

	for i, s := range c.servers {
		c.instances[i].kill()
		s.kill()
		c.check(s.start())
	}
	c.startInstances()
	if m := c.want(c.instances[1].do(execute), "done"); !strings.Contains(fmt.Sprint(m.Value), refundID) {
		c.failf("a replay returns %v", m.Value)
	}
	c.wantCalls(1)
}

func (c *cluster) killDuringTheCall() {
	execute := c.grantFor("18")
	victim := c.instances[0]
	c.provider.stubCalls("perform", func(call message) command {
		reply := c.provider.refund(call)
		victim.kill()
		return reply
	})
	func() {
		defer func() { _ = recover() }() // the scenario would fail because the program has ended
		victim.do(execute)
	}()
	c.want(c.instances[1].do(execute), "done")
	c.wantCalls(2)
	if len(c.provider.callsOf("find")) == 0 {
		c.failf("the outcome wasn't looked up")
	}
	c.instances[0] = c.start(c.fixture, c.servers[0].url())
}

func (c *cluster) raceWithRevocations() { // [R1]
	calls := len(c.provider.callsOf("perform"))
	for i := range 20 {
		execute := c.grantFor(fmt.Sprint("race ", i))
		var used message
		var revokeErr error
		concurrently(
			func() { used = c.instances[1].do(execute) },
			func() {
				c.sleep(time.Duration(i) * 200 * time.Microsecond) // so that each side wins sometimes
				revokeErr = c.revoke(execute)
			})
		switch got := cmp.Or(used.Error, used.Status); {
		case got == "done" && driver.ReasonOf(revokeErr) == "used":
			calls++
		case got != "refused" || revokeErr != nil:
			c.failf("the use returns %s (%s), and the revocation %v", got, used.Text, revokeErr)
		}
		c.wantCalls(calls)
	}
}
