package server

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

const (
	alertsFile = "../../../../deploy/monitoring/alerts.yaml"

	incidentConfig = `store: sqlite:unused.db
credentials: {shop: {token_file: shop.token, principal: shop, rights: [execute]}}
approvals: [{kind: refund, free: true}]
kinds: {refund: {provider_file: refund.yaml}, deploy: {}}
`
	incidentProvider = `
pause_after: 5
try_later: {statuses: [401], for: 1d}
example: {order: 1}
secret_files: {key: shop.token}
headers: {Authorization: "Bearer {{secrets.key}}"}
request: {path: /refunds, idempotency_key: none, json: {order: "{{details.order}}"}, succeeded: [200], refused: [402]}
record: {status: none, result: id}
`
)

// An incident is a period in which a shop requests one refund a minute.
type incident struct {
	lasts    time.Duration
	statuses []int // of the provider's responses, in rotation; none if it refuses connections

	isPaused, abandonsTask, purgesFail, storeIsLost, serverIsDown bool

	alert  string // one that must fire; if it is empty, none may
	health string // a part of the Health page
}

// A server runs on the simulated clock, and Prometheus evaluates the shipped rules on its scraped metrics.
// Healthy traffic lasts 150 simulated minutes, or a simulated day with PAWL_LONG=1.
func TestEachIncidentIsNoticed(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	needtest.Programs(t, "promtool")
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	const short = 15 * time.Minute
	day := 150 * time.Minute // longer than any rule's range; a whole day takes minutes with the race detector
	if needtest.Long() {
		day = 24 * time.Hour
	}
	paid := []int{200}
	everyTenth := func(status int) []int { return []int{status, 200, 200, 200, 200, 200, 200, 200, 200, 200} }
	for name, in := range map[string]incident{
		"an open breaker":      {lasts: short, alert: "PawlKindPaused", health: "Pawl is holding"},
		"an operator's pause":  {lasts: short, statuses: paid, isPaused: true, alert: "PawlKindPaused", health: "An operator has paused"},
		"rejected credentials": {lasts: short, statuses: []int{401}, alert: "PawlProviderRejectsCredentials", health: "credentials for"},
		"a stalled operation":  {lasts: short, statuses: paid, abandonsTask: true, alert: "PawlOperationStalled", health: "The oldest started"},
		"an escalation":        {lasts: short, statuses: everyTenth(500), alert: "PawlOperationWaitsForPerson", health: "The oldest started"},
		"mass declines":        {lasts: short, statuses: []int{402}, alert: "PawlActionsFail", health: "#never-ran"},
		"failing purges":       {lasts: time.Hour + short, statuses: paid, purgesFail: true, alert: "PawlPurgeLags"},
		"a lost store":         {lasts: short, statuses: paid, storeIsLost: true, alert: "PawlStoreUnreachable"},
		"no server":            {lasts: short, statuses: paid, serverIsDown: true, alert: "PawlNoMetrics"},
		"a healthy day":        {lasts: day, statuses: everyTenth(402)},
	} {
		t.Run(name, func(t *testing.T) {
			c := in.configure(t)
			series := map[string][]string{}
			synctest.Test(t, func(t *testing.T) {
				p := &process{startConfig: c}
				must.Succeed(t, p.loadFirstSnapshot(t.Context()))
				store := &incidentStore{Store: must.Value(memstore.New(nil)), incident: in}
				if in.isPaused { // a kind without actions, so that only the store shows the pause
					must.Succeed(t, store.Pause(t.Context(), "payout", "incident 42"))
				}
				must.Succeed(t, p.assemble(t.Context(), store, func() error {
					in.play(t, p, series)
					in.checkHealth(t, p)
					return nil
				}))
			})
			in.checkAlerts(t, series)
		})
	}
}

// configure starts the provider, and returns the server's configuration.
func (in incident) configure(t *testing.T) config.Config {
	var calls atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(in.statuses[int(calls.Add(1)-1)%len(in.statuses)])
		_, _ = w.Write([]byte(`{"id": "re_1"}`))
	}))
	t.Cleanup(provider.Close)
	host := provider.URL
	if in.statuses == nil {
		host = "http://" + porttest.Reserve(t)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"pawl.yaml": incidentConfig, "refund.yaml": "host: " + host + incidentProvider, "shop.token": tokenOf("shop"),
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return must.Value(config.Load(filepath.Join(dir, "pawl.yaml"), nil))
}

// play runs the refunds, and adds each minute's value of the metrics that the rules use to series.
func (in incident) play(t *testing.T, p *process, series map[string][]string) {
	rules, monitoring := pagetest.Read(t, alertsFile), p.monitoringHandler()
	sample := regexp.MustCompile(`(?m)^((pawl_\w+).*) (\S+)$`)
	if in.abandonsTask {
		post(p, tokenOf("shop"), "/v1/tasks", `{"under": {"key": "a"}, "intent": {"kind": "deploy", "details": {}}}`)
	}
	for minute := range int(in.lasts / time.Minute) {
		if in.serverIsDown && minute > 0 {
			return
		}
		for _, found := range sample.FindAllStringSubmatch(get(monitoring, "/metrics", "").Body.String(), -1) {
			if name := found[1]; strings.Contains(rules, found[2]) {
				missed := slices.Repeat([]string{"_"}, minute-len(series[name]))
				series[name] = append(append(series[name], missed...), found[3])
			}
		}
		const request = `{"id": "refund-%d", "intent": {"kind": "refund", "details": {"order": %[1]d}}}`
		if w := post(p, tokenOf("shop"), "/v1/approvals", request, minute); w.Code != http.StatusOK {
			t.Fatalf("the request got the status %d: %s", w.Code, w.Body)
		}
		time.Sleep(time.Minute)
	}
}

func (in incident) checkHealth(t *testing.T, p *process) {
	if in.health == "" {
		return
	}
	auditor := func(*http.Request) (service.Credential, error) {
		return service.Credential{Caller: pawl.Caller{Principal: "audrey"}, Rights: []service.Right{service.Audit}}, nil
	}
	page := get(must.Value(console.New(p.api, console.Options{URL: "/", User: auditor})), "/health", "").Body.String()
	if !strings.Contains(page, in.health) || strings.Contains(page, "<h1>Nothing") {
		t.Errorf("Health says that all is well, or lacks %q:\n%s", in.health, page)
	}
}

func (in incident) checkAlerts(t *testing.T, series map[string][]string) {
	type object = map[string]any
	var input []object
	for name, values := range series {
		input = append(input, object{"series": name, "values": strings.Join(values, " ")})
	}
	query := object{"eval_time": in.lasts.String(), "expr": `max_over_time(ALERTS{alertstate="firing"}[1d])`}
	if in.alert != "" { // each query must have an empty result
		query["expr"] = fmt.Sprintf(`absent(ALERTS{alertstate="firing", alertname=%q})`, in.alert)
	}
	path := filepath.Join(t.TempDir(), "incident.json")
	must.Succeed(t, os.WriteFile(path, must.Value(json.Marshal(object{
		"rule_files": []string{must.Value(filepath.Abs(alertsFile))},
		"tests":      []object{{"interval": "1m", "input_series": input, "promql_expr_test": []object{query}}},
	})), 0o600))
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// An incidentStore has an incident's faults.
type incidentStore struct {
	*memstore.Store
	incident incident
}

func (s *incidentStore) Purge(ctx context.Context, limit int) (driver.PurgeReport, error) {
	if s.incident.purgesFail && limit > 0 { // without a limit, it only measures the lag
		return driver.PurgeReport{}, driver.Errorf(driver.ErrUnavailable, "disk I/O error")
	}
	return s.Store.Purge(ctx, limit)
}

func (s *incidentStore) Check(ctx context.Context) (driver.Facts, error) {
	if s.incident.storeIsLost {
		return driver.Facts{}, driver.Errorf(driver.ErrUnavailable, "connection refused")
	}
	facts, err := s.Store.Check(ctx)
	facts.Warnings = nil // Health would always report that the store is in memory
	return facts, err
}
