//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/internal/testkit/servetest"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file fails over to standbys that lack confirmed writes, and repairs the store as the manual says. The other
// tests' verdict doesn't apply, because it forbids such a loss.

const (
	drillToken  = "7f3c9a1e5b8d2046c1e7a9f30b5d8264"
	drillConfig = `
store_password_file: password
listen: 127.0.0.1:0
credentials:
  shop: {token_file: token, rights: [execute, evidence, on_behalf], requests_per_second: 100000}
`
	drillCallers = 6
	lostPayments = 30 // how many the standby lacks, at least
)

type refund struct{ Order int64 }

func (refund) Kind() string { return "refund" }

// A lossDrill has servers on one store, and a queue of refunds that delivers each job several times.
type lossDrill struct {
	*testing.T
	binary, dir string
	store       string // its URL
	servers     []*servetest.Server
	clients     []*client.Client
	orders      atomic.Int64 // the latest order
	isLimited   atomic.Bool  // whether the provider's rate limit rejects some orders

	mu       sync.Mutex
	payments map[int64][]string // the provider's records: the operation IDs of each order's payments
}

func newLossDrill(t *testing.T, binary, store string, servers int) *lossDrill {
	d := &lossDrill{T: t, binary: binary, dir: t.TempDir(), store: store, payments: map[int64][]string{}}
	d.write("token", drillToken)
	d.write("password", password)
	d.write("pawl.yaml", "store: "+strings.Replace(store, ":"+password+"@", "@", 1)+drillConfig)
	await(t, "the store exists", func() error { _, err := d.tryPawl("migrate", "--create"); return err })
	d.servers, d.clients = make([]*servetest.Server, servers), make([]*client.Client, servers)
	for i := range servers {
		d.startServer(i)
	}
	return d
}

func (d *lossDrill) write(name, text string) {
	must.Succeed(d, os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600))
}

func (d *lossDrill) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(d.Context(), d.binary, args...)
	c.Dir, c.Env = d.dir, []string{"PAWL_CONFIG=pawl.yaml", "PAWL_STRICT_KINDS=false", "HOME=" + d.dir}
	return c
}

func (d *lossDrill) tryPawl(args ...string) (string, error) {
	out, err := d.command(args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("pawl %s: %w: %s%s", strings.Join(args, " "), err, out, exit.Stderr)
	}
	return string(out), err
}

func (d *lossDrill) pawl(args ...string) (out string) {
	d.Helper()
	await(d, "the command succeeds", func() (err error) {
		out, err = d.tryPawl(args...)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() != 4 {
			d.Fatal(err)
		}
		return err
	})
	return out
}

func (d *lossDrill) startServer(i int) {
	d.servers[i] = servetest.Start(d, d.command("serve"))
	c := must.Value(client.Open(d.servers[i].URL, drillToken, &client.Options{Logger: discardLogger}))
	d.Cleanup(func() { _ = c.Close() })
	d.clients[i] = c
}

// deliver submits the first revision of an order through a server, and pays it if Pawl allows that.
func (d *lossDrill) deliver(ctx context.Context, server int, principal string, order int64) error {
	_, err := d.deliverRevision(ctx, server, principal, order, 1)
	return err
}

// deliverRevision is deliver for any revision. The provider declines the first revision of every tenth order, and its
// rate limit can reject as many others.
func (d *lossDrill) deliverRevision(
	ctx context.Context, server int, principal string, order int64, revision int,
) (pawl.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request := pawl.Request{
		Under: pawl.Key(fmt.Sprint("refund-", order)), Revision: revision,
		Caller: pawl.Caller{Principal: principal}, Intent: refund{order},
	}
	return client.ExecuteFunc(ctx, d.clients[server%len(d.clients)], request, func(
		_ context.Context, call pawl.Call[refund],
	) (pawl.Outcome, error) {
		switch {
		case order%10 == 3 && revision == 1:
			return pawl.Failed("card_declined"), nil
		case order%10 == 7 && d.isLimited.Load():
			return pawl.TryLater("rate limit", time.Second), nil
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.payments[order] = append(d.payments[order], call.OperationID)
		return pawl.Succeeded("paid"), nil
	})
}

// startLoad delivers new orders, and recent ones again through another server, until stop is called.
func (d *lossDrill) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(d.Context())
	var callers sync.WaitGroup
	for caller := range drillCallers {
		callers.Go(func() {
			for turn := caller; wait.Sleep(ctx, 20*time.Millisecond); turn++ {
				order := d.orders.Add(1)
				_ = d.deliver(ctx, turn, "alice", order)
				_ = d.deliver(ctx, turn+1, "alice", max(1, order-int64(turn%lostPayments)))
			}
		})
	}
	stop = func() {
		cancel()
		callers.Wait()
	}
	d.Cleanup(stop)
	return stop
}

func (d *lossDrill) paidOrders() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.payments)
}

func (d *lossDrill) awaitPayments(more int) {
	want := d.paidOrders() + more
	await(d, "more orders are paid", func() error { return errUnless(d.paidOrders() >= want) })
}

// awaitStop waits until a server's readiness gives the reason, and checks that no new process can use the store.
func (d *lossDrill) awaitStop() {
	const reason = "has lost confirmed writes"
	await(d, "the store is stopped", func() error {
		response, err := http.Get(d.servers[0].URL + "/readyz")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return errors.Join(err, errUnless(strings.Contains(string(body), reason)))
	})
	for _, args := range [][]string{{"check"}, {"serve"}, {"status", "refund-1", "--for", "alice"}, {"migrate"}} {
		if _, err := d.tryPawl(args...); err == nil || !strings.Contains(err.Error(), reason) {
			d.Errorf("in a stopped store, pawl %s returned %v", args[0], err)
		}
	}
}

// providerRecords returns the payments as a file for pawl import. It has only their IDs.
func (d *lossDrill) providerRecords() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	list := "kind,status,id\n"
	for _, ids := range d.payments {
		list += "refund,succeeded," + ids[0] + "\n"
	}
	return list
}

// repair follows docs/operating/restore.md with a list of the lost actions.
func (d *lossDrill) repair(list string) {
	if _, err := d.tryPawl("resume", "pawl.store"); err == nil || !strings.Contains(err.Error(), "stays stopped") {
		d.Errorf("before the repair, pawl resume returned %v", err)
	}
	d.pawl("invalidate-grants")
	d.importList(list)
	await(d, "the store is resumed", func() error { // a slow server can still add IDs
		if rest := d.pawl("admin-log", "--lost"); strings.Count(rest, "\n") > 1 {
			d.importList(rest)
		}
		_, err := d.tryPawl("resume", "pawl.store")
		return err
	})
}

func (d *lossDrill) importList(list string) {
	d.write("lost.csv", list)
	_, err := d.tryPawl("import", "lost.csv", "--kind", "refund", "--ids-never-reused")
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 6 { // 6 lists actions to check
		must.Succeed(d, err)
	}
}

// finishOrders takes the repair's last step for each unpaid order from first on. An operator confirms what is in doubt,
// and the application moves on to the next revision.
func (d *lossDrill) finishOrders(first int64) {
	store := enginetest.Open(d, d.store)
	defer store.Close()
	confirmation := admin.Resolution{NoEffect: true, By: "olga", Reason: "the provider has nothing for the order"}
	confirmed := 0
	await(d, "each order is paid", func() error {
		var problems []error
		for order := first; order <= d.orders.Load(); order++ {
			if d.isPaid(order) {
				continue
			}
			op, err := d.deliverRevision(d.Context(), int(order), "alice", order, 1)
			if op.NextStep == pawl.StepCorrect {
				op, err = d.deliverRevision(d.Context(), int(order), "alice", order, 2)
			}
			problems = append(problems, err)
			id, idErr := rules.ParseID(op.ID)
			if err == nil || idErr != nil || op.NewIDSafe {
				continue
			}
			problems = append(problems, store.Change(d.Context(), id, rules.SkipQuietPeriod))
			if stored, _, _ := admin.History(d.Context(), store, op.ID); stored.MayHaveBeenCalled && !d.isPaid(order) {
				_, err = admin.Resolve(d.Context(), store, op.ID, confirmation)
				problems = append(problems, err)
				confirmed++
			}
		}
		return errors.Join(problems...)
	})
	if confirmed == 0 {
		d.Error("no order needed a confirmation, so the failover has hit no held action")
	}
}

func (d *lossDrill) isPaid(order int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.payments[order]) > 0
}

// redeliver delivers each order from first on again, as principal, and checks that none has been paid twice.
func (d *lossDrill) redeliver(first int64, principal string) {
	var callers sync.WaitGroup
	for caller := range int64(drillCallers) {
		callers.Go(func() {
			for order := first + caller; order <= d.orders.Load(); order += drillCallers {
				_ = d.deliver(d.Context(), int(order), principal, order)
			}
		})
	}
	callers.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	for order, ids := range d.payments {
		if len(ids) > 1 {
			d.Errorf("the order %d was paid %d times", order, len(ids))
		}
	}
}

// A lossPlan is one way to lose writes, and to find them again.
type lossPlan struct {
	startLagging, failOver func()
	exportOldPrimary       func() string // nil to use the provider's records
	killsServer            bool          // the last server dies with the primary
}

// survive runs a lossy failover and its repair under load.
func (d *lossDrill) survive(p lossPlan) {
	first, last := d.orders.Load()+1, len(d.servers)-1
	d.isLimited.Store(true)
	stopLoad := d.startLoad()
	d.awaitPayments(drillCallers)
	p.startLagging()
	d.awaitPayments(lostPayments)
	if p.killsServer {
		_ = d.servers[last].Stop(os.Kill)
	}
	p.failOver()
	d.awaitStop()
	if p.exportOldPrimary != nil {
		d.repair(p.exportOldPrimary())
	} else {
		d.repair(d.providerRecords())
	}
	d.awaitPayments(drillCallers)
	stopLoad()
	if p.killsServer {
		d.startServer(last)
	}
	d.isLimited.Store(false)
	d.finishOrders(first)
	d.redeliver(first, "alice")
	if !p.killsServer { // otherwise, nothing has the names of the dead server's keys
		d.redeliver(first, "bob")
	}
	d.Logf("%d orders are paid", d.paidOrders())
}

func TestLossyFailoversPayNothingTwice(t *testing.T) { // [A22, A23, X6]
	needtest.SecondTier(t, needtest.Slow)
	binary := releasedtest.BuildCurrent(t)
	rounds := 2
	if faultDuration(t) > 0 {
		rounds = 10
	}
	var running sync.WaitGroup // t.Parallel would run only as many set-ups as there are cores.
	defer running.Wait()
	for name, setUp := range map[string]struct {
		servers               int
		isPooled, killsServer bool
	}{
		"one server":                  {servers: 1},
		"three servers":               {servers: 3},
		"three behind PgBouncer":      {servers: 3, isPooled: true},
		"three, one of which is lost": {servers: 3, killsServer: true},
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				primary := pgtest.Start(t, pgtest.NewestVersion(t), nil)
				link := pgtest.NewLink(t, primary)
				store := link.DSN()
				if setUp.isPooled {
					store = link.Pooler(t)
				}
				d := newLossDrill(t, binary, store, setUp.servers)
				for round := range rounds {
					standby := primary.Standby(t) // also restarts the primary, which must stop nothing
					plan := d.planFailover(link, primary, standby)
					if plan.killsServer = setUp.killsServer; plan.killsServer || round%2 == 1 {
						plan.exportOldPrimary = nil
					}
					d.survive(plan)
					primary.Kill(t)
					primary = standby
				}
			})
		})
	}
}

func (d *lossDrill) planFailover(link pgtest.Link, primary, standby *pgtest.Server) lossPlan {
	return lossPlan{
		startLagging: func() {
			primary.Reload(d, "synchronous_standby_names", "")
			standby.Stop(d)
		},
		failOver: func() {
			primary.Kill(d)
			standby.Restart(d)
			standby.Promote(d)
			link.PointAt(d, standby)
		},
		exportOldPrimary: func() string {
			primary.Restart(d)
			export := d.command("operations", "--csv", "--store", primary.DSN("postgres", "postgres"))
			export.Env = []string{"HOME=" + d.dir}
			return string(must.Value(export.Output()))
		},
	}
}

// The cluster is that of deploy/patroni.yaml, without its synchronous mode. Patroni rewinds the former primary, so only
// the provider has the lost actions.
func TestTortureOfAnAsynchronousCluster(t *testing.T) { // [A22, A23]
	needtest.SecondTier(t, needtest.Slow)
	if faultDuration(t) == 0 {
		t.Skipf("this test needs %s", lengthVariable)
	}
	needCluster(t)
	binary := needtest.Getenv(programsVariable)
	if !inSandbox() {
		binary = releasedtest.BuildCurrent(t)
	}
	sandbox(t, []string{programsVariable + "=" + binary}, func(dir string) {
		c := &cluster{run: &run{T: t}, zones: newMachines(t, dir, pgtest.Versions(t)[0], "a", "b", "c")}
		c.isAsynchronous = true
		var addresses []string
		for _, z := range c.zones {
			c.configure(z)
			z.boot()
			addresses = append(addresses, z.address)
		}
		c.awaitHealthy()
		d := newLossDrill(t, binary, dsn(addresses...), 3)
		for end := time.Now().Add(faultDuration(t)); !t.Failed(); {
			primary, standbys := c.awaitHealthy()
			var rejoin, reconnect func()
			d.survive(lossPlan{
				startLagging: func() { rejoin = primary.partition(standbys...) },
				failOver: func() {
					reconnect = primary.partition(nil) // A dead host closes no connection.
					primary.kill()
				},
			})
			if time.Now().After(end) {
				return
			}
			rejoin()
			reconnect()
			primary.boot()
		}
	})
}
