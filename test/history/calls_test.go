package history

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/telemetry"
)

// The history belongs to the requester alice, the default tenant, and the kinds credit.create and mcp.read. All of it
// has succeeded. Most filters therefore select nothing, which is their most expensive case.
//
// A name in braces stands for a row that is created before the call is measured; see fixture.seedRow.

const (
	credit = `"intent": {"kind": "credit.create", "details": {"account": "{new}"}}`
	mail   = `"intent": {"kind": "mail.send", "details": {}}`
	sent   = `"outcome": {"status": "succeeded", "result": "sent"}`
)

// apiCalls have a credential, a method, a path, and a body.
func apiCalls() []string {
	return []string{
		`alice POST /v1/approvals {"id": "{new}", ` + credit + `}`,
		`alice POST /v1/approvals {"id": "{new}", "intent": {"kind": "small.refund", "details": {}}}`,
		`alice POST /v1/operations {"under": {"grant": "{approved}"}}`,
		`alice POST /v1/withdrawals {"id": "{pending}"}`,
		`alice POST /v1/status {"under": {"grant": "original"}}`,
		`alice POST /v1/results {"id": "original", "revision": 1}`,
		`alice GET /v1/operations/{done_id}`,
		`alice GET /v1/kinds/mail.send`,
		`alice GET /v1/approvals`,
		`carol GET /v1/approvals`,
		`alice POST /v1/tasks {"under": {"key": "{new}"}, ` + mail + `}`,
		`alice POST /v1/tasks/reclaim {"under": {"key": "{started}"}, ` + mail + `}`,
		`worker POST /v1/tasks/recover {"kinds": ["mail.send"], "limit": 1}`,
		`alice POST /v1/tasks/{admitted_id}/start {"token": "{admitted_token}"}`,
		`alice POST /v1/tasks/{started_id}/confirm {"token": "{started_token}"}`,
		`alice POST /v1/tasks/{tool_id}/resume {}`,
		`alice POST /v1/tasks/{started_id}/report {"token": "{started_token}", ` + sent + `}`,
		`worker GET /v1/tasks/ready?kind=mail.send`,
		`worker POST /v1/tasks/waiting {"kinds": ["mail.send"]}`,
		`bob POST /v1/operations/{started_id}/observations {` + mail + `, ` + sent + `}`,
		`bob POST /v1/operations/{unknown_id}/resolution {` + sent + `, "reason": "it arrived"}`,
		`bob POST /v1/operations/{pending_id}/cancellation {"reason": "wrong"}`,
		`bob POST /v1/grants {"id": "{new}", "for": {"principal": "alice"}, ` + mail + `}`,
		`bob POST /v1/revocations {"under": {"grant": "{approved}"}, "reason": "not needed"}`,
		`bob GET /v1/approvals/{pending}`,
		`bob POST /v1/answers {"seen": "{pending_seen}", "approve": true}`,
		`bob POST /v1/answers {"seen": "{pending_seen}", "approve": false}`,
		`bob POST /v1/voids {"person": "dave"}`,
		`bob POST /v1/pauses {"kind": "other", "reason": "incident"}`,
		`bob POST /v1/resumes {"kind": "other"}`,
		`bob GET /v1/approvals`,
		`bob GET /v1/approvals?status=waiting&order=expiry`,
		`bob GET /v1/approvals?for=carol`,
		`bob GET /v1/approvals?kind=other`,
		`bob GET /v1/approvals?for=alice&kind=other`,
		`bob GET /v1/approvals?status=denied`,
		`bob GET /v1/approvals?search=nothing`,
		`bob GET /v1/approvals.csv?kind=other`,
		`bob GET /v1/approvals.csv?since={yesterday}`,
		`bob GET /v1/approvals?status=withdrawn&since={yesterday}`,
		`alice POST /v1/tool-calls/search {"kinds": ["mcp.read"]}`,
		`globex GET /v1/approvals`,
		`bob GET /v1/operations`,
		`bob GET /v1/operations?kind=credit.create`,
		`bob GET /v1/operations?status=needs_reconciliation`,
		`bob GET /v1/operations?stalled=1m`,
		`bob GET /v1/operations?status=failed&since={yesterday}`,
		`bob GET /v1/operations?status=failed`,
		`bob GET /v1/operations?kind=other`,
		`bob GET /v1/operations?tenant=new`,
		`globex GET /v1/operations`,
		`globex GET /v1/operations?since={yesterday}`,
		`bob GET /v1/operations.csv?kind=other&since={yesterday}`,
		`bob GET /v1/operations/{done_id}/history`,
		`bob GET /v1/grants/unused`,
		`globex GET /v1/grants/unused`,
		`bob GET /v1/admin-log?kind=other`,
		`bob GET /v1/admin-log.csv`,
		`bob POST /v1/exports {"of": "operations", "rows": 1}`,
	}
}

// oldPeriodCall selects a period before the whole history. MongoDB has no index for it.
const oldPeriodCall = `bob GET /v1/approvals.csv?since=2001-01-01T00:00:00Z&until=2001-02-01T00:00:00Z`

// consolePages have a credential, a method, a path, and what the user enters in the page's form.
func consolePages() []string {
	return []string{
		`bob GET /`,
		`globex GET /`,
		`bob GET /requests`,
		`bob GET /requests?view=denied`,
		`bob GET /requests?for=carol`,
		`bob GET /requests?q=nothing`,
		`globex GET /requests`,
		`bob GET /requests.csv?kind=other`,
		`bob GET /requests.csv?from={yesterday_date}`,
		`bob GET /requests/{pending_id}`,
		`bob POST /requests/{pending_id} decision=approve`,
		`bob GET /requests/{pending_id}/skip`,
		`alice GET /requests/{pending_id}/withdraw`,
		`alice POST /requests/{pending_id}/withdraw reason=typo`,
		`bob GET /requests/{pending_id}/revoke`,
		`bob POST /requests/{pending_id}/revoke reason=typo`,
		`bob GET /operations`,
		`bob GET /operations?view=person`,
		`bob GET /operations?view=failed`,
		`bob GET /operations?view=disputed`,
		`bob GET /operations?q=nothing`,
		`globex GET /operations`,
		`bob GET /operations.csv?view=failed&from={yesterday_date}`,
		`bob GET /operations/{done_id}`,
		`bob GET /operations/{unknown_id}/succeeded`,
		`bob POST /operations/{unknown_id}/succeeded reason=arrived`,
		`bob GET /operations/{approved_id}/revoke`,
		`bob POST /operations/{approved_id}/revoke reason=typo`,
		`bob GET /grants`,
		`bob GET /admin-log`,
		`bob GET /admin-log.csv`,
		`bob GET /health`,
		`bob GET /health/pause`,
		`bob POST /health/pause kind=mail.send&reason={admitted}`, // the next form needs an unsent action
		`bob GET /health/cancel?kind=mail.send`,
		`bob POST /health/cancel?kind=mail.send id={pending_id}&reason=wrong`,
		`bob GET /health/resume?kind=mail.send`,
		`bob POST /health/resume?kind=mail.send kind=mail.send`,
	}
}

// commands run directly on the store.
func commands() []string {
	return []string{
		`run --key {new} --for alice --details {} --kind shell.run -- go version`,
		`ask {new} --for alice --kind small.refund --details {}`,
		`approvals --by bob`,
		`approvals --by bob --for carol`,
		`approvals --by bob --csv --since {yesterday}`,
		`approvals --by bob --status expired --since {yesterday}`,
		`approvals {pending} --by bob`,
		`approve {pending} --by bob --seen {pending_seen}`,
		`deny {pending} --by bob --seen {pending_seen}`,
		`withdraw {pending} --for alice`,
		`void dave --by bob`,
		`status original`,
		`history original`,
		`operations --stalled`,
		`operations --status needs_reconciliation`,
		`operations --status failed --since {yesterday}`,
		`operations --csv --since {yesterday}`,
		`resolve {unknown_id} succeeded --by bob --reason arrived`,
		`admin-log`,
		`issue {new} --by bob --for alice --kind mail.send --details {}`,
		`revoke {approved} --by bob --reason typo`,
		`task admit --key {new} --for alice --kind mail.send --details {}`,
		`check`,
		`notices`,
		`notices --retry`,
		`retain-keys shell.run 30h --by bob`,
		`pause other --by bob --reason incident`,
		`cancel {pending_id} --by bob --reason wrong`,
		`resume other --by bob`,
		`erase {erasable_id} --by bob`,
		`import {list} --by bob`,
	}
}

// job is a round of work that a server does by itself.
type job struct {
	name string
	run  func(ctx context.Context, w *fixture) error
}

func jobs() []job {
	return []job{
		{"recovery, lookups, and approved actions", func(ctx context.Context, w *fixture) error { return w.gate.Recover(ctx) }},
		{"the search for stalled operations", func(ctx context.Context, w *fixture) error {
			_, err := w.store.Operations(ctx, driver.Filter{StalledFor: 1})
			return err
		}},
		{"the health probe", func(ctx context.Context, w *fixture) error {
			_, err := w.store.Check(ctx)
			return err
		}},
		{"a metrics scrape", func(_ context.Context, w *fixture) error {
			telemetry.New(w.store).ServeHTTP(
				httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil))
			return nil
		}},
		{"a batch of request notifications", func(ctx context.Context, w *fixture) error {
			_, _, err := desk.OutboxOf(w.store).Take(ctx, desk.Subscription{}, 16, 0)
			return err
		}},
		{"reminders", func(ctx context.Context, w *fixture) error { return desk.OutboxOf(w.store).PlanReminders(ctx) }},
		{"the startup and first call of pawl mcp", callTool},
		{"a purge batch", func(ctx context.Context, w *fixture) error {
			_, err := w.store.Purge(ctx, 20)
			return err
		}},
	}
}

func callTool(ctx context.Context, w *fixture) error {
	options := toolcall.Options{Name: w.expand("{new}"), Kind: "mcp.read", Logger: discardLogger()}
	backend, err := toolcall.NewLocalBackend(ctx, w.gate, w.desk, options)
	if err != nil {
		return err
	}
	holder, err := toolcall.New(ctx, backend, options)
	if err != nil {
		return err
	}
	server := func(context.Context, string, toolcall.Object) (jsontext.Value, error) {
		return []byte(`{"tools": [{"name": "read"}], "content": []}`), nil
	}
	holder.Start(server)
	result, err := holder.Call(ctx, toolcall.Call{Server: server, Params: toolcall.Object{"name": []byte(`"read"`)}})
	if !strings.Contains(string(result), "succeeded") {
		w.t.Errorf("the call returned %s", result)
	}
	return errors.Join(err, holder.Close())
}

// unmeasured returns the routes and commands that the tables leave out, and why.
func unmeasured() map[string]string {
	const noRows = "it reads no operations, grants, or requests"
	reasons := map[string]string{
		"serve":   "its routes and jobs are measured",
		"mcp":     "its startup and its first call are measured as a job",
		"grants":  "it repeats GET /v1/grants/unused a fixed number of times, which takes a longer history",
		"purge":   "it repeats the purge batch until nothing is overdue",
		"migrate": "it indexes the whole history",

		"invalidate-grants": "it changes only unsettled operations, and would end the grants of the other calls",
	}
	for _, name := range []string{
		"GET /healthz", "GET /readyz", "GET /openapi.yaml", "GET /docs", "GET /problems/{name}",
		"GET /sign-in", "POST /sign-in", "GET /sign-in/openid", "GET /signed-in", "POST /sign-out", "POST /zone",
		"GET /assets/{version}/{name}",
		"demo", "keys", "provider", "bench", "release", "help", "version", "completion", "man",
	} {
		reasons[name] = noRows
	}
	return reasons
}
