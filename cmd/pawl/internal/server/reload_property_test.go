package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// A ruleType is a kind's approval rule in a modelFile.
type ruleType int

const (
	noRule ruleType = iota
	autoRule
	manualRule
)

// A modelFile is a configuration file, in a form from which the test can tell what it allows.
type modelFile struct {
	clients  map[string][]string // the kinds that each credential is limited to, or nil
	isStrict bool
	kinds    map[string]ruleType
	flaw     string // text that makes the server reject the file
}

func modelClients() []string { return []string{"a", "b", "c"} }
func modelKinds() []string   { return []string{"x", "y", "z"} }

func randomFile(r *rand.Rand) modelFile {
	f := modelFile{clients: map[string][]string{}, isStrict: r.IntN(3) > 0, kinds: map[string]ruleType{}}
	for _, name := range modelClients() {
		switch r.IntN(4) {
		case 0:
		case 1:
			f.clients[name] = []string{modelKinds()[r.IntN(3)]}
		default:
			f.clients[name] = nil
		}
	}
	for _, kind := range modelKinds() {
		if r.IntN(3) > 0 {
			f.kinds[kind] = ruleType(r.IntN(3))
		}
	}
	return f
}

// randomFlaw returns an error that the parser, Load, the reading of files, or only the store's timings reveal.
func randomFlaw(r *rand.Rand) string {
	flaws := []string{
		"people: [",
		"log_lvl: info",
		"log_level: loud",
		"signing_keys: missing.keys",
		"console: {tokens: true}",
		"- {kind: rare, answer_within: 1440h}",
	}
	return flaws[r.IntN(len(flaws))]
}

func (f modelFile) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "store: sqlite:pawl.db\nstrict_kinds: %t\n", f.isStrict)
	text.WriteString("credentials:\n  carol: {token_file: carol.token, rights: [audit]}\n")
	for _, name := range modelClients() {
		if limits, ok := f.clients[name]; ok {
			fmt.Fprintf(&text, "  %s: {token_file: %[1]s.token, principal: %[1]s, rights: [execute]", name)
			if limits != nil {
				fmt.Fprintf(&text, ", kinds: %s", limits)
			}
			text.WriteString("}\n")
		}
	}
	kinds, approvals := "kinds:\n  other: {}\n  rare: {}\n", "approvals:\n- {kind: other}\n"
	for _, kind := range modelKinds() {
		rule, ok := f.kinds[kind]
		if ok {
			kinds += "  " + kind + ": {}\n"
		}
		if rule != noRule {
			approvals += fmt.Sprintf("- {kind: %s, free: %t}\n", kind, rule == autoRule)
		}
	}
	return text.String() + kinds + approvals + f.flaw
}

// An attempt is a client's try to run an action that no approver sees.
type attempt struct {
	client, kind string
	isRequest    bool // it requests approval, instead of sending a key
}

func allAttempts() (all []attempt) {
	for _, client := range modelClients() {
		for _, kind := range modelKinds() {
			all = append(all, attempt{client: client, kind: kind}, attempt{client: client, kind: kind, isRequest: true})
		}
	}
	return all
}

// allows reports whether a server that has only f runs an attempt's action.
func (f modelFile) allows(a attempt) bool {
	limits, isClient := f.clients[a.client]
	rule, isNamed := f.kinds[a.kind]
	if !isClient || limits != nil && !slices.Contains(limits, a.kind) {
		return false
	}
	if a.isRequest {
		return rule == autoRule
	}
	return rule == noRule && (isNamed || !f.isStrict)
}

// A delayedBody is the body of a request that the server has authenticated, but that is still arriving.
type delayedBody struct {
	io.Reader
	wait func()
}

func (b delayedBody) Read(p []byte) (int, error) {
	b.wait()
	return b.Reader.Read(p)
}

// runs reports whether the server lets an attempt's action run under a name. It calls wait before each read of the
// first request's body.
func (a attempt) runs(p *process, name string, wait func()) bool {
	send := func(path, body string) int {
		r := httptest.NewRequest(http.MethodPost, path, delayedBody{Reader: strings.NewReader(body), wait: wait})
		r.Header.Set("Authorization", "Bearer "+tokenOf(a.client))
		w := httptest.NewRecorder()
		p.handler.ServeHTTP(w, r)
		return w.Code
	}
	intent := fmt.Sprintf(`"intent": {"kind": %q, "details": {}}`, a.kind)
	form := "key"
	if a.isRequest {
		form = "grant"
		if send("/v1/approvals", fmt.Sprintf(`{"id": %q, %s}`, name, intent)) != http.StatusOK {
			return false
		}
	}
	return send("/v1/tasks", fmt.Sprintf(`{"under": {%q: %q}, %s}`, form, name, intent)) == http.StatusCreated
}

// TestReloadRunsNothingThatNeitherFileAllows reloads random pairs of files, while callers are running or in flight.
//
// The rule has two exceptions, which the files therefore don't vary: a rejected file's tls_client_ca applies, and the
// settings that need a restart keep their values.
func TestReloadRunsNothingThatNeitherFileAllows(t *testing.T) { // [Q23]
	d := deploy(t)
	for _, name := range modelClients() {
		d.write(name+".token", tokenOf(name))
	}
	for seed := range uint64(120) {
		r := rand.New(rand.NewPCG(seed, 0))
		before, after := randomFile(r), randomFile(r)
		if r.IntN(2) == 0 {
			after.flaw = randomFlaw(r)
		}
		d.write("pawl.yaml", before.String())
		started := must.Value(config.Load(filepath.Join(d.dir, "pawl.yaml"), nil))
		d.withFaultyStore(started, func(p *process, store *faultyStore) {
			reload := modelReload{deployment: d, process: p, store: store, before: before, after: after}
			reload.run(r.IntN(2) == 0)
		})
		if t.Failed() {
			t.Fatalf("the seed %d reloads\n%s\n\nas\n%s", seed, before, after)
		}
	}
}

// A modelReload is a server that replaces one modelFile with another.
type modelReload struct {
	*deployment
	process       *process
	store         *faultyStore
	before, after modelFile
	names         atomic.Int64
}

// try makes an attempt under a new name, and reports whether it ran. A rejected file allows nothing.
func (m *modelReload) try(a attempt, wait func()) bool {
	ran := a.runs(m.process, fmt.Sprint("action-", m.names.Add(1)), wait)
	if ran && !m.before.allows(a) && (m.after.flaw != "" || !m.after.allows(a)) {
		m.Errorf("%+v has run, although neither file allows it", a)
	}
	return ran
}

func (m *modelReload) run(isStoreDown bool) {
	var callers sync.WaitGroup
	reloaded := make(chan struct{})
	for _, a := range allAttempts() {
		inFlight := make(chan struct{})
		arrive := sync.OnceFunc(func() { close(inFlight) })
		callers.Go(func() {
			defer arrive()
			m.try(a, func() {
				arrive()
				<-reloaded
			})
		})
		<-inFlight
		callers.Go(func() { m.try(a, func() {}) })
	}
	m.store.setDown(isStoreDown)
	m.write("pawl.yaml", m.after.String())
	_ = m.hangUp(m.process) // the store can be down
	if rejection := m.process.current().rejection; (rejection != nil) != (m.after.flaw != "") {
		m.Errorf("the file's rejection is %v", rejection)
	}
	close(reloaded)
	callers.Wait()
	for _, a := range allAttempts() {
		_, isClient := m.after.clients[a.client]
		if m.try(a, func() {}) && !isClient {
			m.Errorf("%+v has run after its client was deleted", a)
		}
	}

	m.store.setDown(false)
	must.Succeed(m, m.process.completeReload(m.Context()))
	for _, a := range allAttempts() {
		ran := m.try(a, func() {})
		if want, isKnown := m.settledResult(a); isKnown && ran != want {
			m.Errorf("after the reload, %+v runs: %t, want %t", a, ran, want)
		}
	}
}

// settledResult returns whether an attempt must run once the store works. A rejected file can leave that open.
func (m *modelReload) settledResult(a attempt) (runs, isKnown bool) {
	hadRule := m.before.kinds[a.kind] != noRule
	if m.after.flaw == "" {
		return m.after.allows(a) && (a.isRequest || !hadRule), true // a kind that has lost its rule stays guarded
	}
	if !hadRule && m.after.kinds[a.kind] != noRule {
		return false, true
	}
	_, wasNamed := m.before.kinds[a.kind]
	_, isNamed := m.after.kinds[a.kind]
	if m.before.isStrict && m.after.isStrict && wasNamed && !isNamed {
		return false, true
	}
	isUnchanged := slices.Equal(m.before.clients[a.client], m.after.clients[a.client])
	return true, isUnchanged && m.before.allows(a) && m.after.allows(a) && wasNamed == isNamed
}
