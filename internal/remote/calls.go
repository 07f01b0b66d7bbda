// Package remote makes the calls of an access.Session on a server, for package client and for the commands.
package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// post sends a body, and returns that of the response.
func post[T any](ctx context.Context, c *Server, path string, body any) (T, error) {
	return read[T](c.send(ctx, call{method: http.MethodPost, path: path, body: body}))
}

// read returns the body of a response.
func read[T any](r response, err error) (answer T, _ error) {
	if err == nil && decode(r.json, &answer) != nil {
		err = driver.Errorf("", "the server's response has an unknown form; update the client")
	}
	return answer, err
}

// decode reads JSON. Details become canonical again, because they can have got another spelling on the way.
func decode(text []byte, v any) error {
	return jsonv2.Unmarshal(text, v, jsonv2.WithUnmarshalers(jsonv2.UnmarshalFunc(func(raw []byte, details *json.RawMessage) error {
		*details = bytes.Clone(raw)
		return (*jsontext.Value)(details).Canonicalize(jsontext.ReorderRawObjects(false)) // a tool call has its own order
	})))
}

// sendAbout sends a request whose path has the ID of an operation in place of {id}. The ID must not become another path.
func (c *Server) sendAbout(ctx context.Context, operationID string, q call) (response, error) {
	id, err := rules.ParseID(operationID)
	if err != nil {
		return response{}, err
	}
	q.path = strings.Replace(q.path, "{id}", id.String(), 1)
	return c.send(ctx, q)
}

// Issue stores a grant. The result has only Under.
func (c *Server) Issue(ctx context.Context, body api.Approval) (api.Issued, error) {
	under, err := post[api.Under](ctx, c, "/v1/grants", body)
	return api.Issued{Under: under}, err
}

// Revoke makes a grant unusable.
func (c *Server) Revoke(ctx context.Context, body api.Revocation) error {
	_, err := post[struct{}](ctx, c, "/v1/revocations", body)
	return err
}

// Execute has the server perform an operation. The error is nil also if the operation isn't finished.
func (c *Server) Execute(ctx context.Context, body api.Request) (api.Operation, error) {
	r, err := c.send(ctx, call{method: http.MethodPost, path: "/v1/operations", body: body, limit: longestExecute})
	if err != nil {
		return r.problem.Operation, err
	}
	return read[api.Operation](r, nil)
}

// Status returns the operation of a request.
func (c *Server) Status(ctx context.Context, body api.Request) (api.Operation, error) {
	return post[api.Operation](ctx, c, "/v1/status", body)
}

// Get returns the caller's operation with this ID.
func (c *Server) Get(ctx context.Context, operationID string, caller *api.Caller) (api.Operation, error) {
	return c.Poll(ctx, operationID, caller, 0)
}

// Poll is Get, but first waits up to wait for a final outcome.
func (c *Server) Poll(ctx context.Context, operationID string, caller *api.Caller, wait time.Duration) (api.Operation, error) {
	q := call{method: http.MethodGet, path: "/v1/operations/{id}", header: naming(caller), limit: wait + longestCall}
	if wait > 0 {
		q.path += "?wait=" + api.Duration(wait)
	}
	return read[api.Operation](c.sendAbout(ctx, operationID, q))
}

// naming returns the headers that name a caller, which can be nil.
func naming(caller *api.Caller) http.Header {
	h, caller := http.Header{}, cmp.Or(caller, &api.Caller{})
	for name, value := range caller.Headers() {
		if *value != "" {
			h.Set(name, url.PathEscape(*value))
		}
	}
	for _, scope := range caller.Scopes {
		h.Set("Pawl-Scopes", strings.TrimSpace(h.Get("Pawl-Scopes")+" "+url.PathEscape(scope)))
	}
	return h
}

// Observe records an outcome that a provider reports.
func (c *Server) Observe(ctx context.Context, operationID string, body api.Observation) error {
	_, err := c.sendAbout(ctx, operationID, call{method: http.MethodPost, path: "/v1/operations/{id}/observations", body: body})
	return err
}

// AdmitTask starts an operation that the caller performs.
func (c *Server) AdmitTask(ctx context.Context, body api.TaskRequest) (api.Task, error) {
	q := call{method: http.MethodPost, path: "/v1/tasks", body: body}
	if body.Attempt != "" {
		q.header, q.afterLoss = http.Header{api.AttemptHeader: {body.Attempt}}, reclaimPath
	}
	return readTask(c.send(ctx, q))
}

const reclaimPath = "/v1/tasks/reclaim"

// ReclaimTask asks once for the task of an attempt whose response was lost. An older server lacks this call, and the error
// is then ErrMisconfigured.
func (c *Server) ReclaimTask(ctx context.Context, body api.TaskRequest) (api.Task, error) {
	header := http.Header{api.AttemptHeader: {body.Attempt}}
	return readTask(c.send(ctx, call{method: http.MethodPost, path: reclaimPath, header: header, body: body, once: true}))
}

// StartTask asks for permission to call the provider. It asks once: after a lost response, the permission stands, and the server
// could refuse another one [O5].
func (c *Server) StartTask(ctx context.Context, operationID string, body api.TaskStart) (api.Task, error) {
	return readTask(c.sendAbout(ctx, operationID, call{method: http.MethodPost, path: "/v1/tasks/{id}/start", body: body, once: true}))
}

// ConfirmTask asks for permission as an owner that has made no call. An older server lacks this call, and the error is
// then ErrMisconfigured.
func (c *Server) ConfirmTask(ctx context.Context, operationID string, body api.TaskStart) (api.Task, error) {
	q := call{method: http.MethodPost, path: "/v1/tasks/{id}/confirm", body: body, once: true} // its owner decides when to stop
	return readTask(c.sendAbout(ctx, operationID, q))
}

// WaitingTasks lists operations that wait for a person. An older server lacks this call, as it does ConfirmTask.
func (c *Server) WaitingTasks(ctx context.Context, body api.WaitingFilter) (api.WaitingList, error) {
	return post[api.WaitingList](ctx, c, "/v1/tasks/waiting", body)
}

func readTask(r response, err error) (api.Task, error) {
	t, err := read[api.Task](r, err)
	if err != nil {
		return api.Task{Operation: r.problem.Operation}, err
	}
	t.Elapsed = r.elapsed
	return t, nil
}

// ReportTask records the outcome of a task.
func (c *Server) ReportTask(ctx context.Context, operationID string, body api.TaskReport) (api.Operation, error) {
	return read[api.Operation](c.sendAbout(ctx, operationID, call{method: http.MethodPost, path: "/v1/tasks/{id}/report", body: body, last: true}))
}

// ResumeTask takes over the caller's own tool call if it has stalled.
func (c *Server) ResumeTask(ctx context.Context, operationID string, from api.From) (api.Resumed, error) {
	return read[api.Resumed](c.sendAbout(ctx, operationID, call{method: http.MethodPost, path: "/v1/tasks/{id}/resume", body: from}))
}

// RecoverTasks takes over stalled operations.
func (c *Server) RecoverTasks(ctx context.Context, body api.Recovery) ([]api.Task, error) {
	return c.recoverTasks(ctx, body, false)
}

// RecoverTasksOnce is RecoverTasks without repetitions, for a loop that decides before each request whether to send it.
func (c *Server) RecoverTasksOnce(ctx context.Context, body api.Recovery) ([]api.Task, error) {
	return c.recoverTasks(ctx, body, true)
}

func (c *Server) recoverTasks(ctx context.Context, body api.Recovery, once bool) ([]api.Task, error) {
	r, err := c.send(ctx, call{method: http.MethodPost, path: "/v1/tasks/recover", body: body, once: once})
	list, err := read[api.TaskList](r, err)
	for i := range list.Tasks {
		list.Tasks[i].Elapsed = r.elapsed
	}
	return list.Tasks, err
}

// Operations lists the operations of all callers. It ignores the filter's issuers, and an empty list selects all.
func (c *Server) Operations(ctx context.Context, f admin.Filter) (api.OperationList, error) {
	query := url.Values{
		"status": f.Statuses, "kind": f.Kinds, "tenant": f.Tenants,
		"cursor": optional(f.Cursor), "since": optional(api.Time(f.Since)), "until": optional(api.Time(f.Until)),
	}
	if f.StalledFor != 0 {
		query.Set("stalled", api.Duration(f.StalledFor))
	}
	if f.Limit != 0 {
		query.Set("limit", strconv.Itoa(f.Limit))
	}
	list, err := c.list(ctx, query)
	list.Operations = slices.DeleteFunc(list.Operations, func(o api.OperatorOperation) bool {
		return len(f.Tenants) > 0 && !slices.Contains(f.Tenants, o.Tenant) // an older server ignores the tenants
	})
	return list, err
}

// Find returns the operation under a grant.
func (c *Server) Find(ctx context.Context, tenant, grant string) (api.OperatorOperation, error) {
	found, err := c.list(ctx, url.Values{"grant": {grant}, "tenant": optional(tenant)})
	if err != nil || len(found.Operations) == 0 {
		return api.OperatorOperation{}, cmp.Or(err, driver.Errorf(driver.ErrNotFound, "your bearer token can see no operation under a grant %q; if the grant has a tenant, name it too", grant))
	}
	return found.Operations[0], nil
}

func (c *Server) list(ctx context.Context, query url.Values) (api.OperationList, error) {
	return read[api.OperationList](c.send(ctx, call{method: http.MethodGet, path: "/v1/operations?" + query.Encode()}))
}

// UnusedGrants lists the grants that weren't used or revoked.
func (c *Server) UnusedGrants(ctx context.Context, f api.GrantFilter) (api.GrantList, error) {
	query := url.Values{"grant": optional(f.ID), "status": f.Statuses, "kind": f.Kinds, "tenant": f.Tenants, "cursor": optional(f.Cursor)}
	return read[api.GrantList](c.send(ctx, call{method: http.MethodGet, path: "/v1/grants/unused?" + query.Encode()}))
}

// optional returns the values of a parameter that is left out if it is empty.
func optional(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}

// History returns an operation and what happened to it.
func (c *Server) History(ctx context.Context, operationID string) (api.History, error) {
	return read[api.History](c.sendAbout(ctx, operationID, call{method: http.MethodGet, path: "/v1/operations/{id}/history"}))
}

// Resolve records an operator's decision.
func (c *Server) Resolve(ctx context.Context, operationID string, body api.Resolution) (api.OperatorOperation, error) {
	return read[api.OperatorOperation](c.sendAbout(ctx, operationID, call{method: http.MethodPost, path: "/v1/operations/{id}/resolution", body: body}))
}

// ReportExport makes the server log an export. An older server lacks this call.
func (c *Server) ReportExport(ctx context.Context, e api.Export) error {
	_, err := c.send(ctx, call{method: http.MethodPost, path: "/v1/exports", body: e, once: true}) // a repetition would log it twice
	return err
}

// AdminLog lists what operators changed. An empty list selects all.
func (c *Server) AdminLog(ctx context.Context, f admin.LogFilter) (api.AdminLog, error) {
	query := url.Values{
		"kind":   f.Kinds,
		"tenant": f.Tenants,
		"since":  optional(api.Time(f.Since)),
		"until":  optional(api.Time(f.Until)),
		"cursor": optional(f.Cursor),
	}
	if f.Limit != 0 {
		query.Set("limit", strconv.Itoa(f.Limit))
	}
	return read[api.AdminLog](c.send(ctx, call{method: http.MethodGet, path: "/v1/admin-log?" + query.Encode()}))
}
