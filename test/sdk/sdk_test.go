package sdk

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// otherKindSuffix ends the name of a scenario's second kind.
const otherKindSuffix = ".other"

// harness is what all scenarios share.
type harness struct {
	tools
	binary           string
	clientProjectDir string
	server           *server
	throttle         *throttle
}

// throttle carries all requests to the servers, and keeps a busy machine from being overrun.
type throttle struct {
	*http.Transport
	inFlight atomic.Int32
	queueMu  sync.Mutex
}

func (t *throttle) RoundTrip(r *http.Request) (*http.Response, error) {
	if !r.URL.Query().Has("wait") {
		t.inFlight.Add(1)
		defer t.inFlight.Add(-1)
	}
	return t.Transport.RoundTrip(r)
}

// await returns when the servers have room for one more scenario.
func (t *throttle) await() {
	t.queueMu.Lock()
	defer t.queueMu.Unlock()
	for time.Sleep(40 * time.Millisecond); t.inFlight.Load() > 2; {
		time.Sleep(10 * time.Millisecond)
	}
}

// TestClientsRunActionsAtMostOnce runs everything that needs a server. It spends most of its time waiting for leases
// and delays, so all subtests run concurrently, regardless of -parallel.
func TestClientsRunActionsAtMostOnce(t *testing.T) {
	t.Parallel()
	r := &harness{tools: requireTools(t), throttle: &throttle{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}}
	defer r.throttle.CloseIdleConnections()
	r.binary = releasedtest.Build(t, releasedtest.Root(t))
	r.clientProjectDir = r.newProject(t)

	rows, languages := scenarios(), r.languages(t, r.clientProjectDir)
	kinds := kindsOfLanguageTests()
	var subtests []func()
	add := func(name string, k kindConfig, test func(t *testing.T, kind string)) {
		kind := fmt.Sprintf("k%d.refund", len(subtests))
		kinds[kind] = k
		kinds[kind+otherKindSuffix] = k
		subtests = append(subtests, func() { t.Run(name, func(t *testing.T) { r.throttle.await(); test(t, kind) }) })
	}
	shared := map[string]*program{}
	for _, l := range languages {
		shared[l.name] = r.start(t, l)
	}
	matchedMutants := 0
	for _, row := range rows {
		for _, l := range languages {
			if slices.Contains(row.except, l.name) {
				continue
			}
			add(l.name+"/"+row.name, row.kind, func(t *testing.T, kind string) {
				if failed := r.newFixture(t, l, shared[l.name], row, kind).play(row.play); failed != "" {
					t.Error(failed)
				}
			})
		}
		for _, m := range mutants() {
			if m.row != row.name {
				continue
			}
			matchedMutants++
			for _, p := range m.patches {
				add("wrong "+p.language+"/"+m.name, row.kind, func(t *testing.T, kind string) {
					r.checkMutantFails(t, m, p, row, kind)
				})
			}
		}
	}
	if matchedMutants != len(mutants()) {
		t.Fatal("a mistake names a situation that doesn't exist")
	}
	for name, test := range r.languageTests() {
		subtests = append(subtests, func() { t.Run(name, func(t *testing.T) { r.throttle.await(); test(t) }) })
	}

	var err error
	r.server, err = newServer(t.Context(), r.binary, t.TempDir(), kinds)
	must.Succeed(t, err)
	defer r.server.kill()
	var running sync.WaitGroup
	for _, subtest := range subtests {
		running.Go(subtest)
		time.Sleep(time.Millisecond) // they get in line in this order
	}
	running.Wait()
	for name, p := range shared {
		if log := p.log.String(); secretIn(log) != "" || strings.Contains(log, "internal error") {
			t.Errorf("the log of %s has a secret or an internal error:\n%s", name, log)
		}
	}
}

func (r *harness) start(t *testing.T, l language) *program {
	p, err := start(t.Context(), l)
	must.Succeed(t, err)
	t.Cleanup(p.kill)
	return p
}

func (r *harness) newFixture(t *testing.T, l language, shared *program, row scenario, name string) *fixture {
	w := &fixture{
		ctx:           t.Context(),
		language:      l,
		sharedProgram: shared,
		server:        r.server,
		http:          &http.Client{Transport: r.throttle},
		kind:          name,
		stepTimeout:   2 * time.Minute,
	}
	if row.ownServer {
		w.http.Transport = r.throttle.Transport // its faults must not hold up the others
		var err error
		w.server, err = newServer(t.Context(), r.binary, t.TempDir(), map[string]kindConfig{name: row.kind})
		must.Succeed(t, err)
		t.Cleanup(w.server.kill)
	}
	return w
}

// checkMutantFails shows that a scenario fails for a patched copy of a package.
func (r *harness) checkMutantFails(t *testing.T, m mutant, p patch, row scenario, kind string) {
	project := t.TempDir()
	must.Succeed(t, os.CopyFS(project, os.DirFS(r.clientProjectDir)))
	file := filepath.Join(project, pythonPackage, p.file)
	if p.language == typescript {
		file = filepath.Join(project, nodePackage, "dist", p.file)
	}
	text := read(t, file)
	if n := strings.Count(text, p.original); n != 1 {
		t.Fatalf("%s has %q %d times; change the patch", p.file, p.original, n)
	}
	needtest.LongOnly(t, needtest.PlantedBugs) // every run checks that the patch applies
	must.Succeed(t, os.WriteFile(file, []byte(strings.Replace(text, p.original, p.mutated, 1)), 0o600))
	languages := r.languages(t, project)
	l := languages[slices.IndexFunc(languages, func(l language) bool { return l.name == p.language })]
	program := r.start(t, l)
	w := r.newFixture(t, l, program, row, kind)
	if m.wantFailure == neverEnds {
		w.endsWithin = 8 * time.Second
	}
	w.programs = append(w.programs, program)
	if failed := w.play(row.play); !strings.Contains(string(failed), m.wantFailure) {
		t.Errorf("the verdict is %q, and must have %q", failed, m.wantFailure)
	}
}
