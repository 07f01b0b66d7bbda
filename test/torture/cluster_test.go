//go:build linux

package torture

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/pgstore"
)

// cluster is three zones, each with etcd, Patroni, and PostgreSQL, configured by deploy/patroni.yaml.
type cluster struct {
	*run
	zones     []*machine
	probeGate *pawl.Gate // has the default timings, and no fault of its own
	delays    []time.Duration

	isAsynchronous bool // any standby may take over, although it lacks commits
}

func needCluster(t *testing.T) {
	needMachinePrograms(t)
	needtest.Programs(t, "patroni", "etcd")
	if help, _ := exec.Command("etcd", "--help").CombinedOutput(); !bytes.Contains(help, []byte("--enable-v2")) {
		needtest.Missing(t, "the cluster needs etcd 3.4 or 3.5")
	}
}

func newCluster(t *testing.T, dir string) (*run, string, faultPlan) {
	c := &cluster{run: &run{T: t}, zones: newMachines(t, dir, pgtest.Versions(t)[0], "a", "b", "c")}
	p := newProxy()
	s := faultPlan{small: p.faults(), outageGap: 2 * time.Second, outages: c.faults(p)}
	var direct, proxied []string
	for _, z := range c.zones {
		c.configure(z)
		z.boot()
		direct, proxied, s.clocks = append(direct, z.address),
			append(proxied, p.listenFor(t, z.address+":5432")),
			append(s.clocks, z.clock)
	}
	c.awaitHealthy()
	await(t, "the store is replicated", func() error {
		return opentest.Close(opentest.OpenOrCreate(t.Context(), pgstore.Open, pgstore.Create, dsn(direct...),
			&pgstore.Options{Replicated: true, Timings: shortTimings(), Logger: discardLogger}))
	})
	c.run = newRun(t, dsn(direct...))
	c.createProbeGate(dsn(direct...))
	c.watch(replicatedWrite, direct...)
	t.Cleanup(func() {
		if slices.Sort(c.delays); c.delays != nil {
			c.logLine("Pawl admitted again after a new primary's first write: median %v, longest %v",
				c.delays[len(c.delays)/2], slices.Max(c.delays))
		}
	})
	if faultDuration(t) == 0 {
		s.outages = s.outages[:1]
	} else {
		s.slowdowns = []fault{c.slowCommits(c.holdStandbys)}
	}
	return c.run, dsn(proxied...), s
}

// docSnippets returns two code blocks from the cluster's documentation: creating the store, and the check's output.
func (c *cluster) docSnippets() (create, shown string) {
	page, err := os.ReadFile("../../docs/operating/cluster.md")
	must.Succeed(c, err)
	code := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	return code[0][1], strings.TrimSpace(code[1][1])
}

// configure changes only addresses, paths, the size of PostgreSQL's log, and if requested, the synchronous mode.
func (c *cluster) configure(z *machine) {
	const parameters = "      parameters:\n"
	localize := strings.NewReplacer("10.0.0.0/8", "192.0.2.0/24", "10.0.0.", "192.0.2.",
		"/var/lib/postgresql/pawl", z.file("disk/data"), "/usr/lib/postgresql/15/bin", z.file("bin"),
		"synchronous_mode: true", fmt.Sprint("synchronous_mode: ", !c.isAsynchronous),
		"patroni patroni.yaml", "while :; do patroni patroni.yaml; sleep 1; done",
		parameters, parameters+"        max_wal_size: 64MB\n        min_wal_size: 32MB\n"+
			"        unix_socket_directories: ''\n")
	config, err := os.ReadFile("../../deploy/patroni.yaml")
	must.Succeed(c, err)
	must.Succeed(c, os.WriteFile(z.file("patroni.yaml"), []byte(localize.Replace(string(config))), 0o644))
	start, err := os.ReadFile("../../deploy/patroni.sh")
	must.Succeed(c, err)
	z.script = localize.Replace(string(start))
	z.env = []string{
		"NAME=" + z.name, "ADDRESS=" + z.address,
		"SUPERUSER_PASSWORD=" + password, "REPLICATION_PASSWORD=" + password, "API_PASSWORD=" + password,
	}
}

// createProbeGate creates a second store, as documented. The store stays open until the sandbox exits, because Close
// can block on a dead zone.
func (c *cluster) createProbeGate(storeURL string) {
	create, shown := c.docSnippets()
	await(c, "pawl check shows the guarantee", func() error {
		cmd := exec.Command("sh", "-ec", create)
		cmd.Env = []string{"PATH=" + needtest.Getenv(programsVariable), "PAWL_STORE=" + storeURL, "PAWL_SCHEMA=witness"}
		if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte(shown)) {
			return fmt.Errorf("%v: %s", err, out)
		}
		store, err := opentest.OpenOrCreate(c.ctx, pgstore.Open, pgstore.Create, storeURL,
			&pgstore.Options{Schema: "witness", Logger: discardLogger})
		if err == nil {
			c.probeGate, err = pawl.New(c.ctx, store, &pawl.Config{Logger: discardLogger})
		}
		return err
	})
}

// patroni calls a zone's REST API.
func (m *machine) patroni(method, path, body string) ([]byte, error) {
	request, err := http.NewRequest(method, "http://patroni:"+password+"@"+m.address+":8008"+path,
		strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{
		Transport: &http.Transport{DisableKeepAlives: true},
		Timeout:   30 * time.Second,
	}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s: %s", path, m.name, response.Status, text)
	}
	return text, err
}

// awaitHealthy waits until both standbys stream, and Patroni may promote one of them. It returns that one first.
func (c *cluster) awaitHealthy() (primary *machine, standbys []*machine) {
	since := time.Now()
	await(c, "the cluster is whole", func() error {
		time.Sleep(400 * time.Millisecond) // Patroni's answers are expensive.
		for i, z := range c.zones {
			behind, err := c.nonStreamingStandbys(z)
			if err != nil || behind != nil {
				if behind != nil && c.probeGate != nil && time.Since(since) > 25*time.Second {
					c.reinitStandbys(behind)
					since = time.Now().Add(30 * time.Second) // Another request would cancel the copy.
				}
				continue
			}
			primary, standbys = z, slices.Delete(slices.Clone(c.zones), i, i+1)
			for range standbys {
				slices.Reverse(standbys)
				if _, err := standbys[0].patroni("GET", "/synchronous", ""); err == nil || c.isAsynchronous {
					return nil
				}
			}
		}
		return errors.New("no primary has two standbys, of which one is synchronous")
	})
	return primary, standbys
}

// nonStreamingStandbys returns the standbys that don't stream from a zone. The error is nil only if the zone has the
// primary.
func (c *cluster) nonStreamingStandbys(primary *machine) (standbys []*machine, _ error) {
	type stream struct {
		Name  string `json:"application_name"`
		State string
	}
	var status struct{ Replication []stream }
	text, err := primary.patroni("GET", "/primary", "")
	if err := cmp.Or(err, json.Unmarshal(text, &status)); err != nil {
		return nil, err
	}
	for _, z := range c.zones {
		if z != primary && !slices.Contains(status.Replication, stream{z.name, "streaming"}) {
			standbys = append(standbys, z)
		}
	}
	return standbys, nil
}

// reinitStandbys does what the manual tells an operator to do with standbys that don't follow a new primary.
func (c *cluster) reinitStandbys(standbys []*machine) {
	for _, z := range standbys {
		if _, err := z.patroni("POST", "/reinitialize", `{"force": true}`); err == nil {
			c.logLine("the standby %s doesn't follow, and gets a new copy", z.name)
			c.count("standbys that needed patronictl reinit", 1)
		}
	}
}

func (c *cluster) faults(p *proxy) []fault {
	killZone := func(z *machine, others ...*machine) func() {
		heal := z.partition(append(others, nil)...) // A dead host closes no connection.
		z.kill()
		return func() { heal(); z.boot() }
	}
	return []fault{
		{"primary's zone killed", 2, c.outage(func(primary *machine, standbys []*machine) func() {
			return killZone(primary, standbys[1], standbys[0])
		})},
		{"primary cut off from its standbys, and still running", 2, c.outage(func(
			primary *machine, standbys []*machine,
		) func() {
			heal := primary.partition(standbys[1], standbys[0])
			// The driver cancels the commit of a broken connection. The primary then shows rows that no standby has.
			for range 4 {
				time.Sleep(500 * time.Millisecond)
				p.breakAll()
			}
			return heal
		})},
		{"primary's database killed", 3, c.outage(func(primary *machine, _ []*machine) func() {
			shell(c.T, `nsenter --target $1 --pid sh -c "kill -KILL $(head -n 1 "$2")"`,
				fmt.Sprint(primary.initCmd.Process.Pid), primary.file("disk/data/postmaster.pid"))
			return func() {}
		})},
		{"switchover", 6, c.outage(func(primary *machine, standbys []*machine) func() {
			var asking sync.WaitGroup
			asking.Go(func() {
				if _, err := primary.patroni("POST", "/switchover",
					fmt.Sprintf(`{"leader": %q, "candidate": %q}`, primary.name, standbys[0].name),
				); err != nil {
					c.logLine("%v", err)
				}
			})
			return asking.Wait
		})},
		{"synchronous standby's zone killed", 1, func(*rand.Rand) bool {
			primary, standbys := c.awaitHealthy()
			defer killZone(standbys[0], primary, standbys[1])()
			await(c, "commits wait for the other standby", c.progress())
			return true
		}},
	}
}

// outage harms the primary, and measures how soon the witness admits again. It counts only if a standby takes over.
func (c *cluster) outage(inject func(primary *machine, standbys []*machine) (repair func())) func(*rand.Rand) bool {
	return func(*rand.Rand) bool {
		primary, standbys := c.awaitHealthy()
		ctx, cancel := context.WithTimeout(c.ctx, waitTimeout)
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		admissions, writes := make(chan time.Time), make(chan time.Time, len(standbys))
		var seen observations
		running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				running.Go(func() { seen.add(fmt.Sprint("the witness's error: ", c.admit(ctx, admissions))) })
			}
		})
		for _, z := range standbys {
			running.Go(func() { z.firstWrite(ctx, writes, &seen) })
		}
		wait.Sleep(ctx, 500*time.Millisecond) // so that the witness has connections to lose
		begun := time.Now()
		defer inject(primary, standbys)()
		select {
		case <-ctx.Done():
			return false
		case <-time.After(time.Minute):
			c.logLine("no standby took over")
			return false
		case written := <-writes:
			select {
			case admitted := <-admissions:
				delay := max(0, admitted.Sub(written)).Round(time.Millisecond)
				c.delays = append(c.delays, delay)
				c.logLine("change %d: the new primary wrote after %.1fs, and Pawl admitted %v later",
					c.count(failovers, 1), written.Sub(begun).Seconds(), delay)
				if delay > time.Second {
					c.logLine("in between:%s", seen.since(written))
				}
			case <-ctx.Done():
				c.Error("the new primary accepts writes, and Pawl admits nothing")
			}
			return true
		}
	}
}

// admit issues and uses a grant. If anything listens, it sends the time of the provider call.
func (c *cluster) admit(ctx context.Context, admissions chan<- time.Time) error {
	t := orderSpec{Name: uuid.NewString(), Kind: noDedupKind}
	grant, err := c.probeGate.Issue(ctx, pawl.Approval{ID: t.Name, By: "bob", For: alice, Intent: t.intent()})
	if err != nil {
		return err
	}
	_, err = pawl.ExecuteFunc(ctx, c.probeGate, pawl.Request{Under: grant, Caller: alice}, func(
		context.Context, pawl.Call[pawl.Intent],
	) (pawl.Outcome, error) {
		select {
		case admissions <- time.Now():
		default:
		}
		return pawl.Succeeded(nil), nil
	})
	return err
}

// firstWrite sends the time at which a standby, now promoted, replicates its first commit. It doesn't use Pawl.
func (m *machine) firstWrite(ctx context.Context, writes chan<- time.Time, seen *observations) {
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, dsn(m.address))
		if err != nil {
			continue
		}
		for written := false; err == nil && !written; written, err = replicatedWrite(ctx, conn) {
			time.Sleep(25 * time.Millisecond)
		}
		if err == nil {
			writes <- time.Now()
			for state := ""; conn.QueryRow(ctx, replicationState).
				Scan(&state) == nil; time.Sleep(200 * time.Millisecond) {
				seen.add(m.name + ": " + state)
			}
			<-ctx.Done()
		}
		_ = conn.Close(ctx)
	}
}

// replicatedWrite reports whether a commit reached a standby. Its acknowledgment doesn't prove that: a standby that is
// ahead on the previous timeline acknowledges a few commits that it never receives. All later commits wait until
// Patroni has rewound a standby.
func replicatedWrite(ctx context.Context, conn *pgx.Conn) (sent bool, _ error) {
	var position *string
	err := conn.QueryRow(ctx,
		"SELECT CASE WHEN NOT pg_is_in_recovery() THEN pg_logical_emit_message(true, 'probe', '')::text END",
	).Scan(&position)
	if err == nil && position != nil {
		err = conn.QueryRow(ctx,
			"SELECT EXISTS (SELECT FROM pg_stat_replication WHERE sent_lsn >= $1::text::pg_lsn)", position,
		).Scan(&sent)
	}
	return sent, err
}

// replicationState writes nothing, because a write can end the wait of other commits.
const replicationState = `SELECT format('synchronous_standby_names is %L; standbys: %s; sessions wait for: %s', current_setting('synchronous_standby_names'),
	(SELECT string_agg(concat_ws(' ', application_name, state, sync_state), ', ') FROM pg_stat_replication),
	(SELECT string_agg(DISTINCT wait_event, ', ') FROM pg_stat_activity WHERE state = 'active' AND application_name = 'pawl'))`

// observations show whether the cluster or Pawl made a failover slow. They have the last time of each text.
type observations struct{ last sync.Map }

func (o *observations) add(text string) { o.last.Store(text, time.Now()) }

func (o *observations) since(start time.Time) string {
	var lines []string
	for text, at := range o.last.Range {
		if d := at.(time.Time).Sub(start); d >= 0 {
			lines = append(lines, fmt.Sprintf("\n\tuntil %5.2fs, %s", d.Seconds(), text))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
