//go:build unix

package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestRun_ReturnsTheOutcomeThatOvertookItsCommand(t *testing.T) { // [M11]
	t.Parallel()
	d := startWithTokens(t, `store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  app: {token_file: app.token, principal: ci, rights: [execute, evidence]}
`)
	for status, code := range map[string]int{"succeeded": 0, "failed": 10} {
		script := "echo $PAWL_OPERATION > started; until test -f " + status + "; do sleep 0.05; done; rm started; false"
		run := command(t, d.dir, "run", "--server", d.url, "--kind", "deploy", "--timeout", "15s", "--details", "{}",
			"--key", status,
			"--", "sh", "-c", script)
		run.Dir = d.dir
		run.Env = append(run.Env, "PAWL_TOKEN="+tokenOf("app"))
		startRun(t, run)
		id := strings.TrimSpace(d.run("cat started"))
		observation := `{"intent": {"kind": "deploy", "details": {}}, "outcome": {"status": "` + status + `"}}`
		if code, text := d.call("app", "/v1/operations/"+id+"/observations", observation); code != http.StatusOK {
			t.Fatalf("the observation gets %d: %s", code, text)
		}
		d.write(status, "")
		if got := exitCode(t, run); got != code {
			t.Errorf("after the provider reported %s, the exit code is %d: %s", status, got, run.Stderr)
		}
	}
}

func TestRun_ReadsTheOutcomeOfAnEarlierSession(t *testing.T) { // [M5, Q19]
	t.Parallel()
	d := startWithTokens(t, `store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  app: {token_file: app.token, rights: [execute, on_behalf]}
strict_kinds: false
approvals: [{kind: deploy, free: true}]
`)
	const earlier = `"caller": {"principal": "alice", "generation": "earlier"}`
	d.call("app", "/v1/approvals",
		`{"id": "release", "intent": {"kind": "deploy", "details": {"command": ["false"]}}, `+earlier+`}`)
	_, body := d.call("app", "/v1/tasks", `{"under": {"grant": "release"}, `+earlier+`}`)
	var task api.Task
	must.Succeed(t, json.Unmarshal([]byte(body), &task))
	d.call("app", "/v1/tasks/"+task.Operation.ID+"/report",
		`{"token": "`+task.Task.Token+`", "outcome": {"status": "succeeded"}}`)
	for _, flags := range []string{"--ask --kind deploy", ""} {
		wantShell(t, d.dir, "PAWL_TOKEN_FILE=app.token pawl run --server "+d.url+
			" --for alice --grant release --timeout 15s "+flags+" -- false", 0, "an earlier run succeeded")
	}
}
