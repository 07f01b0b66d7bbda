package telemetry

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

const (
	monitoring = "../deploy/monitoring/"
	docsDir    = "../docs/"
)

// exportedMetrics returns the names of this package's metrics.
func exportedMetrics() []string {
	descriptions := make(chan *prometheus.Desc, 100)
	New(poolStore{}).Describe(descriptions)
	close(descriptions)
	var names []string
	for d := range descriptions {
		names = append(names, regexp.MustCompile(`fqName: "(\w+)"`).FindStringSubmatch(d.String())[1])
	}
	slices.Sort(names)
	return names
}

// metricsInFile returns the metrics that a file names.
func metricsInFile(t *testing.T, path string) []string {
	t.Helper()
	names := regexp.MustCompile(`\bpawl_\w+`).FindAllString(read(t, path), -1)
	for i, name := range names { // Prometheus adds these to the name of a histogram
		names[i] = regexp.MustCompile(`_(bucket|count|sum)$`).ReplaceAllString(name, "")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestMetricsOfFiles(t *testing.T) {
	all := append(exportedMetrics(), metricsInFile(t, "../cmd/pawl/internal/server/monitor.go")...)
	slices.Sort(all)
	for _, path := range []string{monitoring + "dashboard.json", "../docs/reference/metrics.md"} {
		if diff := cmp.Diff(all, metricsInFile(t, path)); diff != "" {
			t.Errorf("%s doesn't have the metrics of this package (-package +file):\n%s", path, diff)
		}
	}
	for _, path := range []string{monitoring + "alerts.yaml", monitoring + "alerts_test.yaml"} {
		for _, name := range metricsInFile(t, path) {
			if !slices.Contains(all, name) {
				t.Errorf("%s has the metric %s, which this package doesn't export", path, name)
			}
		}
	}
}

// Each alert has a test, a line in the guide, and a link to what to do.
func TestAlertsAreExplained(t *testing.T) {
	rules, tests, guide := read(t, monitoring+"alerts.yaml"),
		read(t, monitoring+"alerts_test.yaml"), read(t, docsDir+"operating/monitor.md")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	links := regexp.MustCompile(`runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/([\w./-]+)#?(.*)`).
		FindAllStringSubmatch(rules, -1)
	if len(alerts) == 0 || len(alerts) != len(links) {
		t.Errorf("there are %d alerts, and %d links to guides", len(alerts), len(links))
	}
	for _, alert := range alerts {
		if !strings.Contains(tests, `alertname="`+alert[1]+`"`) {
			t.Errorf("no test in alerts_test.yaml makes %s fire", alert[1])
		}
		if !strings.Contains(guide, "`"+alert[1]+"`") {
			t.Errorf("monitor.md doesn't explain %s", alert[1])
		}
	}
	for _, link := range links {
		headings := regexp.MustCompile(`(?m)^#+ (.*)$`).ReplaceAllStringFunc(read(t, docsDir+link[1]),
			func(heading string) string {
				return "#" + strings.ReplaceAll(strings.ToLower(strings.TrimLeft(heading, "# ")), " ", "-")
			})
		hasAnchor := strings.Contains(headings, "\n#"+link[2]+"\n") ||
			strings.Contains(headings, `<a id="`+link[2]+`"></a>`)
		if !hasAnchor && link[2] != "" {
			t.Errorf("%s has no heading for #%s", link[1], link[2])
		}
	}
}

func TestGuideConfiguresPrometheus(t *testing.T) {
	dir := t.TempDir()
	configuration := regexp.MustCompile("(?s) *rule_files:[^`]*").FindString(read(t, docsDir+"operating/monitor.md"))
	if configuration == "" {
		t.Fatal("the guide has no configuration for Prometheus")
	}
	for name, text := range map[string]string{
		"prometheus.yml": configuration, "alerts.yaml": read(t, monitoring+"alerts.yaml"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool(t, "check", "config", filepath.Join(dir, "prometheus.yml"))
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	needtest.SecondTier(t, needtest.Deployment)
	if _, err := exec.LookPath("promtool"); err != nil {
		needtest.Missing(t, "promtool is missing; run make setup")
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertRulesPassPromtool(t *testing.T) {
	promtool(t, "check", "rules", monitoring+"alerts.yaml")
	promtool(t, "test", "rules", monitoring+"alerts_test.yaml")
}

// promtool reads only rules, so this makes one of each query of the dashboard.
func TestDashboardQueries(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, monitoring+"dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "5m", "$__range", "1h", "$job", ".+")
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			rules += fmt.Sprintf("  - {record: query, labels: {of: %q}, expr: %q}\n",
				panel.Title, variables.Replace(target.Expr))
		}
	}
	path := filepath.Join(t.TempDir(), "queries.yaml")
	if err := os.WriteFile(path, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", path)
}

// Grafana gives a tile without data the color of its first threshold. A range query would keep showing its last value.
func TestTileWithoutDataIsGray(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Type, Title string
			Targets     []struct {
				Expr    string
				Instant bool
			}
			FieldConfig struct {
				Defaults struct {
					Thresholds struct{ Steps []struct{ Color string } }
				}
			}
		}
	}
	if err := json.Unmarshal([]byte(read(t, monitoring+"dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		if panel.Type != "stat" {
			continue
		}
		query, color := panel.Targets[0], panel.FieldConfig.Defaults.Thresholds.Steps[0].Color
		if color != "gray" || !query.Instant || strings.Contains(query.Expr, "vector(") {
			t.Errorf("without data, the tile %q can look healthy: it is %s, with %+v", panel.Title, color, query)
		}
	}
}
