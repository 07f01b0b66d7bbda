package access

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// narrow checks the right to list, and returns the part of a filter that is within the credential's limits. The store must apply
// it, or else a cursor could name a row that the credential can't see.
func (s *Session) narrow(filter rules.Limits) (rules.Limits, error) {
	return s.credential.Limits.Within(filter), cmp.Or(s.Need(Audit), filter.Validate())
}

// Operations lists the operations of all callers.
func (s *Session) Operations(ctx context.Context, f admin.Filter) (api.OperationList, error) {
	l, err := s.narrow(rules.Limits{Tenants: f.Tenants, Kinds: f.Kinds, Issuers: f.Issuers})
	if err != nil {
		return api.OperationList{}, err
	}
	f.Tenants, f.Kinds, f.Issuers = l.Tenants, l.Kinds, l.Issuers
	operations, next, err := admin.List(ctx, s.gates.store, f)
	list := api.OperationList{Operations: []api.OperatorOperation{}, Next: next}
	for _, o := range operations {
		list.Operations = append(list.Operations, api.ViewForOperator(o))
	}
	return list, err
}

// Find returns the operation under a grant of this store.
func (s *Session) Find(ctx context.Context, tenant, grant string) (api.OperatorOperation, error) {
	o, err := s.underGrant(ctx, tenant, grant)
	if err != nil {
		return api.OperatorOperation{}, err
	}
	op, _, err := admin.History(ctx, s.gates.store, o.ID.String())
	return api.ViewForOperator(op), err
}

// History returns an operation and what happened to it.
func (s *Session) History(ctx context.Context, operationID string) (api.History, error) {
	if _, err := s.operation(ctx, Audit, operationID); err != nil {
		return api.History{}, err
	}
	op, events, err := admin.History(ctx, s.gates.store, operationID)
	return api.History{Operation: api.ViewForOperator(op), Events: events}, err
}

// Resolve records an operator's decision.
func (s *Session) Resolve(ctx context.Context, operationID string, body api.Resolution) (v api.OperatorOperation, err error) {
	by, err := s.caller(Operate, body.Caller)
	out, wrong := body.Outcome.Read(api.Succeeded, api.Failed)
	if err = cmp.Or(err, wrong); err != nil {
		return v, err
	}
	if out.Reason != "" {
		return v, invalid("say how you found out in the reason beside the outcome, not in it")
	}
	if _, err := s.operation(ctx, Operate, operationID); err != nil {
		return v, err
	}
	op, err := admin.Resolve(ctx, s.gates.store, operationID, admin.Resolution{
		Succeeded: out.Type == rules.OutcomeSucceeded, Result: string(out.Result),
		By: by.Principal, Reason: body.Reason, MayStillRun: body.MayStillRun,
	})
	return api.ViewForOperator(op), err
}

// AdminLog lists what operators changed. An entry is within a limit only if it has the tenant or kind that the limit names.
// None has an issuer.
func (s *Session) AdminLog(ctx context.Context, f admin.LogFilter) (api.AdminLog, error) {
	l, err := s.narrow(rules.Limits{Tenants: f.Tenants, Kinds: f.Kinds})
	if err != nil {
		return api.AdminLog{}, err
	}
	f.Tenants, f.Kinds = l.Tenants, l.Kinds
	if l.Issuers != nil {
		f.Kinds = []string{}
	}
	entries, next, err := admin.Log(ctx, s.gates.store, f)
	return api.AdminLog{Entries: append([]admin.LogEntry{}, entries...), Next: next}, err
}
