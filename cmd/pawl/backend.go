package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/worker"
)

// backendFlags name what a command works on: a store, or a server.
type backendFlags struct {
	storeFlags
	Server string `placeholder:"URL" help:"Use this server instead of a store. The default is PAWL_SERVER. Set PAWL_TOKEN to your bearer token."`

	// A server has these in its configuration.
	keys    string        // the file with the keys that sign grants
	timeout time.Duration // how long an action may take
	agents  bool          // the built-in rule of pawl mcp applies
}

// server returns the server's URL, or "" for a store.
func (f backendFlags) server() (string, error) {
	switch {
	case f.Store == "" && !f.Dev && f.Config == os.Getenv("PAWL_CONFIG"): // no flag names a store
		return cmp.Or(f.Server, os.Getenv("PAWL_SERVER")), nil
	case f.Server != "":
		return "", driver.Errorf(driver.ErrInvalid, "name either a server or a store")
	}
	return "", nil
}

// open calls do with the store or server.
func (f backendFlags) open(ctx context.Context, do func(backend) error) error {
	server, err := f.server()
	if err != nil {
		return err
	}
	if server == "" {
		return f.with(ctx, func(s driver.Store) error { return f.direct(ctx, s, do) })
	}
	if f.keys != "" {
		return driver.Errorf(driver.ErrInvalid, "a server signs with its own keys; use --signed")
	}
	token := os.Getenv("PAWL_TOKEN")
	if token == "" {
		return driver.Errorf(driver.ErrInvalid, "set PAWL_TOKEN to your bearer token for the server %s, or name a store with --store", server)
	}
	c, err := remote.New(server, token, nil, nil)
	if err != nil {
		return err
	}
	display.Warn(secret.Doubts("PAWL_TOKEN", strings.TrimSpace(strings.TrimPrefix(token, "\ufeff")))...)
	return do(c)
}

// direct calls do with a session on the store.
func (f backendFlags) direct(ctx context.Context, s driver.Store, do func(backend) error) error {
	policy, err := f.policy()
	if err != nil {
		return err
	}
	options := access.DirectOptions{User: username(), Policy: policy, CallTimeout: f.timeout}
	if f.keys != "" {
		if options.Signer, err = server.OpenKeys(f.keys); err != nil {
			return err
		}
	}
	return do(access.Direct(ctx, s, options))
}

// policy returns the configuration's policy. If the command knows the built-in rule of pawl mcp, the policy includes it,
// unless the configuration has its own rule for that kind.
func (f backendFlags) policy() (access.Policy, error) {
	settings, err := f.gateSettings()
	if err != nil {
		return access.Policy{}, err
	}
	policy, err := settings.Policy()
	if err != nil {
		return access.Policy{}, err
	}
	builtIn := desk.Rule(toolcall.LocalRule())
	if f.agents && !slices.ContainsFunc(policy.Rules, func(r desk.Rule) bool { return r.Kind == builtIn.Kind }) {
		policy.Rules = append(policy.Rules, builtIn)
	}
	return policy, nil
}

// backend has the calls of an access.Session: in this process, or on a server.
type backend interface {
	Issue(context.Context, api.Approval) (api.Issued, error)
	Revoke(context.Context, api.Revocation) error
	Get(ctx context.Context, id string, c *api.Caller) (api.Operation, error)

	Operations(context.Context, admin.Filter) (api.OperationList, error)
	UnusedGrants(context.Context, api.GrantFilter) (api.GrantList, error)
	Find(ctx context.Context, tenant, grant string) (api.OperatorOperation, error)
	History(ctx context.Context, id string) (api.History, error)
	Resolve(ctx context.Context, id string, r api.Resolution) (api.OperatorOperation, error)
	AdminLog(context.Context, admin.LogFilter) (api.AdminLog, error)
	ReportExport(context.Context, api.Export) error

	Ask(context.Context, api.Ask) (api.Waiting, error)
	Review(ctx context.Context, id string, c *api.Caller) (approvals.Review, error)
	Reviews(context.Context, approvals.Filter, *api.Caller) (api.ReviewList, error)
	Answer(context.Context, api.Answer) (approvals.Review, error)
	Withdraw(context.Context, api.Withdrawal) (approvals.Review, error)
	Void(context.Context, api.Void) (api.ReviewList, error)

	Status(context.Context, api.Request) (api.Operation, error)
	worker.Admitter
	worker.Backend
	RecoverTasks(context.Context, api.Recovery) ([]api.Task, error)
	ResumeTask(ctx context.Context, id string, from api.From) (api.Resumed, error)
}

// target names an operation by its own ID or by its grant's.
type target struct {
	ID     string `arg:"" help:"The operation ID or grant ID, such as ticket-42."`
	Tenant string `help:"The grant's tenant."`
}

// history returns the operation that the target names, of any caller.
func (t target) history(ctx context.Context, b backend) (api.History, error) {
	if id, err := uuid.Parse(t.ID); err == nil { // first, so that no approval with this name hides the operation
		if h, err := b.History(ctx, id.String()); !errors.Is(err, driver.ErrNotFound) {
			return h, err
		}
	}
	o, err := b.Find(ctx, t.Tenant, t.ID)
	if err != nil {
		return api.History{}, err
	}
	return b.History(ctx, o.ID)
}

// request returns the request for approval that the target names, or the zero value if there is none.
func (t target) request(ctx context.Context, b backend) (approvals.Review, error) {
	r, err := b.Review(ctx, t.ID, api.By(pawl.Caller{Tenant: t.Tenant}).Caller)
	if rules.IsVerdict(err) || rules.IsUnsupported(err) {
		return approvals.Review{}, nil
	}
	return r, err
}

// named is a target with its caller.
type named struct {
	target
	For string `placeholder:"PRINCIPAL" help:"On a server, the operation's caller, if it isn't the one that your bearer token identifies."`
}

// status returns the operation as its caller sees it.
func (n named) status(ctx context.Context, b backend) (api.Operation, error) {
	from := api.By(pawl.Caller{Principal: n.For, Tenant: n.Tenant})
	if id, err := uuid.Parse(n.ID); err == nil {
		if o, err := b.Get(ctx, id.String(), from.Caller); !errors.Is(err, driver.ErrNotFound) {
			return o, err
		}
	}
	return b.Status(ctx, api.Request{Under: api.Under{"grant": n.ID}, From: from})
}
