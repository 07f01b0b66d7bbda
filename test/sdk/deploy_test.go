package sdk

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// An appVersion is what one version of an application declares about its action.
type appVersion struct {
	fields     []string
	kindSuffix string
	method     string // "ask" or "once"
	rule       string // as in kindConfig
}

// appChanges returns the first and the second version of each change in the guide "Change an action".
func appChanges() map[string][2]appVersion {
	original := appVersion{fields: []string{"order", "amount"}, method: "ask"}
	with := func(change func(*appVersion)) appVersion {
		v := original
		change(&v)
		return v
	}
	return map[string][2]appVersion{
		"add a field":    {original, with(func(v *appVersion) { v.fields = []string{"order", "amount", "note?"} })},
		"rename a field": {original, with(func(v *appVersion) { v.fields = []string{"order", "total"} })},
		"remove a field": {original, with(func(v *appVersion) { v.fields = []string{"order"} })},
		"rename a kind":  {original, with(func(v *appVersion) { v.kindSuffix = ".v2" })},
		"add the first rule": {
			with(func(v *appVersion) { v.method, v.rule = "once", "none" }),
			with(func(v *appVersion) { v.rule = "free: true" }),
		},
		"add a manual rule": {with(func(v *appVersion) { v.method, v.rule = "once", "none" }), original},
	}
}

// detailsOf returns what this version requests for an order.
func (v appVersion) detailsOf(order string) details {
	d := details{}
	for _, field := range v.fields {
		d[strings.TrimSuffix(field, "?")] = amount
	}
	d["order"] = order
	return d
}

// providerFileLanguage stands for an application that lets the server call the provider.
const providerFileLanguage = "provider file"

// A deployment is one change in one language. Each of its orders is named after the state that the deploy finds it in.
type deployment struct {
	*fixture
	versions [2]appVersion
	orders   []string
	billing  *httptest.Server // only with a provider file
	app      *app
}

// TestDeployCausesNoHarm deploys a second version of each application, and then rolls it back. All of them share one
// server, which restarts with a new configuration each time.
func TestDeployCausesNoHarm(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	languages := s.languages(t, s.newProject(t))
	languages = slices.DeleteFunc(languages, func(l language) bool { return l.name == pythonAsync })
	languages = append(languages, languages[0])
	languages[len(languages)-1].name = providerFileLanguage

	server := must.Value(newServer(t.Context(), releasedtest.BuildCurrent(t), t.TempDir(),
		map[string]kindConfig{"unused": {}}))
	t.Cleanup(server.kill)
	deployments := map[string]*deployment{}
	for _, l := range languages {
		for name, versions := range appChanges() {
			d := newDeployment(t, server, l, fmt.Sprintf("k%d.credit", len(deployments)), versions)
			deployments[l.name+", "+name] = d
		}
	}
	for _, phase := range []struct {
		name    string
		version int
		play    func(*deployment)
	}{
		{"before the deploy", 0, (*deployment).leaveOpenWork},
		{"after the deploy", 1, (*deployment).retryOnSecondVersion},
		{"after the rollback", 0, (*deployment).finishOpenWork},
	} {
		kinds := map[string]kindConfig{}
		for _, d := range deployments {
			maps.Copy(kinds, d.kindsOf(t, phase.version))
		}
		server.kill()
		must.Succeed(t, server.configure("sqlite:pawl.db", kinds))
		must.Succeed(t, server.start())
		for _, d := range deployments {
			if d.addsRule() && phase.name == "after the rollback" {
				s.run(t, server.dir, nil, server.binary, "release", d.kind, "--config", "pawl.yaml")
			}
		}
		var running sync.WaitGroup
		var failed sync.Map
		for name, d := range deployments {
			running.Go(func() {
				if failure := d.playPhase(phase.version, phase.play); failure != nil {
					t.Errorf("%s, %s: %v", name, phase.name, failure)
					failed.Store(name, true)
				}
			})
		}
		running.Wait()
		for name := range failed.Range {
			delete(deployments, name.(string))
		}
	}
}

// A request waits while its rule is removed, and its action runs under a key. Then the rule returns.
func TestDenialDoesNotHideAKeyedAction(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	binary := releasedtest.BuildCurrent(t)
	for _, l := range s.languages(t, s.newProject(t)) {
		if l.name == golang || l.name == pythonAsync { // package approvals tests Go, whose calls name a key or a grant
			continue
		}
		server := must.Value(newServer(t.Context(), binary, t.TempDir(), map[string]kindConfig{"a.b": {}}))
		t.Cleanup(server.kill)
		d := newDeployment(t, server, l, "a.b", appChanges()["add a manual rule"])
		restart := func(k kindConfig) {
			server.kill()
			d.check(server.configure("sqlite:pawl.db", map[string]kindConfig{"a.b": k, "unused": {}}))
			d.check(server.start())
		}
		failure := d.playPhase(0, func(d *deployment) {
			repeat := d.submit(1, "17")
			d.want(d.app.do(repeat), "waiting")
			restart(kindConfig{rule: "none"})
			s.run(t, server.dir, nil, binary, "release", "a.b", "--config", "pawl.yaml")
			d.want(d.app.do(d.submit(0, "17")), "done")
			restart(kindConfig{})
			if err := d.answer("bob", "17", true); driver.ReasonOf(err) != "used_as_key" {
				d.failf("the approval returns %v", err)
			}
			d.check(d.answer("bob", "17", false))
			for _, repeat.Do = range []string{"ask", "status", "execute", "withdraw"} {
				d.want(d.app.do(repeat), "done")
			}
		})
		if failure != nil {
			t.Errorf("%s: %v", l.name, failure)
		}
	}
}

func newDeployment(t *testing.T, s *server, l language, kind string, versions [2]appVersion) *deployment {
	w := &fixture{
		ctx: t.Context(), language: l, server: s, http: &http.Client{}, kind: kind,
		stepTimeout: 2 * time.Minute, change: make(chan struct{}),
	}
	w.provider = &provider{fixture: w, isShared: true, scripts: map[string][]script{}}
	w.proxy = newProxy(w)
	t.Cleanup(w.proxy.Close)
	d := &deployment{fixture: w, versions: versions, orders: []string{"finished", "not sent", "unknown"}}
	if versions[0].method == "ask" {
		d.orders = append(d.orders, "waiting", "approved")
	}
	if l.name == providerFileLanguage {
		d.billing = httptest.NewServer(billingAPI{w})
		t.Cleanup(d.billing.Close)
	}
	return d
}

// addsRule reports whether the deploy switches from keys to approval requests, and its rollback switches back.
func (d *deployment) addsRule() bool { return d.versions[0].method != d.versions[1].method }

// kindsOf returns the server's settings for a version. The first version's kind keeps its rule after a rename.
func (d *deployment) kindsOf(t *testing.T, version int) map[string]kindConfig {
	v := d.versions[version]
	k := kindConfig{rule: v.rule}
	if d.billing != nil {
		k.providerFile = filepath.Join(t.TempDir(), "billing.yaml")
		must.Succeed(t, os.WriteFile(k.providerFile, []byte(providerFileOf(d.billing.URL, v)), 0o600))
	}
	kinds := map[string]kindConfig{d.kind: {rule: v.rule}}
	kinds[d.kind+v.kindSuffix] = k
	return kinds
}

func providerFileOf(url string, v appVersion) string {
	var example, body, compared []string
	optional := ""
	for _, field := range v.fields {
		name, isOptional := strings.CutSuffix(field, "?")
		example = append(example, name+`: "1"`)
		body = append(body, fmt.Sprintf(`%s: "{{details.%[1]s}}"`, name))
		compared = append(compared, name+": "+name)
		if isOptional {
			optional = "optional: [" + name + "]"
		}
	}
	return fmt.Sprintf(`
host: %s
example: {%s}
%s
request: {path: /credits, headers: {Idempotency-Key: "{{operation_id}}"}, json: {%s}, succeeded: [200]}
try_later: {statuses: [429], for: 1h}
lookup: {path: "/credits/{{operation_id}}", absent: [404]}
record: {result: id, status: none, details: {%s}}
`, url, strings.Join(example, ", "), optional, strings.Join(body, ", "), strings.Join(compared, ", "))
}

// playPhase runs one version of the application, and returns what went wrong.
func (d *deployment) playPhase(version int, play func(*deployment)) (failure any) {
	defer func() { failure = recover() }()
	v, l := d.versions[version], d.language
	l.env = append(slices.Clone(l.env), kindVariable+"="+d.kind+v.kindSuffix)
	p, err := start(d.ctx, l)
	d.check(err)
	defer p.kill()
	d.app = &app{fixture: d.fixture, program: p, name: "app"}
	open := command{Fields: v.fields, Find: true}
	if d.billing == nil {
		open.Kinds = []string{d.kind + v.kindSuffix}
	}
	d.app.register(open)
	play(d)
	d.app.do(command{Do: "close"})
	d.checkCalls()
	d.checkSecrets(p.log.String())
	cantRead := !slices.Contains(v.fields, "amount") && d.billing == nil
	if cantRead && !strings.Contains(p.log.String(), d.requestID("waiting")) {
		d.failf("no warning names the request that this version can't run:\n%s", p.log.String())
	}
	return nil
}

// checkCalls fails if the provider got a second call that took effect, or a call without exactly the approved values.
func (d *deployment) checkCalls() {
	d.checkProvider()
	for _, call := range d.provider.callsOf("perform") {
		order, _ := call.Details["order"].(string)
		approved := d.versions[0].detailsOf(order)
		if order == "new" {
			approved = d.versions[1].detailsOf(order)
		}
		if !maps.Equal(call.Details, approved) {
			d.failf("the provider got %v, but %v was approved", call.Details, approved)
		}
	}
}

// submit sends an order's original details, as a job that is retried does.
func (d *deployment) submit(version int, order string) command {
	v := d.versions[version]
	return command{Do: v.method, ID: order, Kind: d.kind + v.kindSuffix, Details: d.versions[0].detailsOf(order)}
}

func (d *deployment) leaveOpenWork() {
	// Until the deploy, neither a retry nor a lookup gets further.
	d.provider.stubAll(func(call message) (command, bool) {
		switch {
		case call.Function == "find":
			return timeout(), true
		case call.Details["order"] == "not sent":
			return command{Do: "not send", Reason: "no connection"}, true
		case call.Details["order"] == "unknown":
			return d.provider.refundThen(timeout())(call), true
		}
		return command{}, false
	})
	for _, order := range d.orders {
		m := d.app.do(d.submit(0, order))
		if d.versions[0].method == "ask" && order != "waiting" {
			d.check(d.answer("bob", order, true))
			if order != "approved" {
				m = d.app.do(d.submit(0, order))
			}
		}
		d.want(m, cmp.Or(map[string]string{"finished": "done", "unknown": "unknown"}[order], "waiting"))
	}
}

func (d *deployment) retryOnSecondVersion() {
	d.provider.stubAll(nil)
	second := d.versions[1]
	if slices.Contains(d.orders, "waiting") {
		d.check(d.answer("bob", "waiting", true))
	}
	d.retryAll()
	d.app.do(command{Do: "worker"})

	// Once Pawl has started a later request on its own, it has also tried all the open work.
	request := d.submit(1, "new")
	request.Details = second.detailsOf("new")
	if d.app.do(request).Status == "waiting" && second.rule == "" {
		d.check(d.answer("bob", "new", true))
	}
	d.awaitDone(command{Do: "status", ID: "new", Kind: request.Kind})
	d.retryAll()
	for _, order := range d.orders { // a user clicks again, and the new code builds the details
		click := d.submit(1, order)
		click.Details = second.detailsOf(order)
		d.want(d.app.begin(click).result(), "done", "waiting", "unknown", "Unavailable", "Reused")
	}
	if d.addsRule() && second.rule == "" { // the application exits before its worker starts this one
		d.want(d.app.do(d.submit(1, "approved late")), "waiting")
		d.check(d.answer("bob", "approved late", true))
		d.orders = append(d.orders, "approved late")
	}
}

// retryAll checks the second version's replies. Every order runs in the end, so none may get a final rejection.
func (d *deployment) retryAll() {
	for _, order := range d.orders {
		allowed := []string{"done", "waiting", "unknown", "Unavailable"}
		switch {
		case d.versions[1].kindSuffix != "":
			allowed = []string{"Reused", "Unavailable"}
		case order == "finished":
			d.want(d.app.do(d.submit(1, order)), "done")
		}
		d.want(d.app.begin(d.submit(1, order)).result(), allowed...)
	}
}

func (d *deployment) finishOpenWork() {
	if d.addsRule() { // the job queue retries, under keys, the orders that were approved [Q20]
		d.want(d.app.do(d.submit(0, "new")), "done")
		d.want(d.app.begin(d.submit(0, d.orders[len(d.orders)-1])).result(), "done", "unknown", "Unavailable")
	}
	d.app.do(command{Do: "worker"})
	for _, order := range d.orders {
		d.awaitDone(d.submit(0, order))
	}
	if made, want := d.provider.refundCount(), len(d.orders)+1; made != want {
		d.failf("the provider made %d refunds, want %d", made, want)
	}
	list, err := d.adminClient().Operations(d.ctx, admin.Filter{Kinds: []string{d.kind}})
	d.check(err)
	for _, op := range list.Operations {
		if len(op.DuplicateSuspected) > 0 {
			d.failf("the operation with the details %s is a suspected duplicate", op.Details)
		}
	}
}

func (d *deployment) awaitDone(c command) {
	for limit := time.Now().Add(d.stepTimeout); ; d.sleep(200 * time.Millisecond) {
		m := d.want(d.app.do(c), "done", "waiting", "unknown", "nothing")
		if m.Status == "done" {
			return
		}
		if time.Now().After(limit) {
			d.failf("the order %q is still %s: %s", c.ID, m.Status, m.Text)
		}
	}
}
