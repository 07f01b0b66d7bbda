package access

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// Execute performs one operation once, with the gate's handler.
func (s *Session) Execute(ctx context.Context, body api.Request) (api.Operation, error) {
	r, err := s.request(body)
	if err != nil {
		return api.Operation{}, err
	}
	return view(s.gates.gate.Execute(ctx, r))
}

// Status returns the operation of a request. A nil error says only that it exists.
func (s *Session) Status(ctx context.Context, body api.Request) (api.Operation, error) {
	if grant, ok := body.Under["grant"]; ok && s.direct {
		return view(s.underGrant(ctx, cmp.Or(body.Caller, &api.Caller{}).Tenant, grant))
	}
	r, err := s.request(body)
	if err != nil {
		return api.Operation{}, err
	}
	op, err := view(s.gates.gate.Status(ctx, r))
	if op.ID != "" {
		return op, nil
	}
	return op, err
}

// Get returns the operation with this ID, if it is the caller's.
func (s *Session) Get(ctx context.Context, operationID string, named *api.Caller) (api.Operation, error) {
	if s.direct {
		return view(s.operation(ctx, Audit, operationID))
	}
	caller, err := s.caller(Execute, named)
	id, wrong := parseID(operationID)
	if err = cmp.Or(err, wrong); err != nil {
		return api.Operation{}, err
	}
	return view(s.gates.gate.Get(ctx, id, caller))
}

// Observe records an outcome that a provider reports, and returns the operation's status.
func (s *Session) Observe(ctx context.Context, operationID string, body api.Observation) (pawl.Status, error) {
	source, err := s.caller(Evidence, body.Caller)
	intent, wrongIntent := rules.NewIntent(body.Intent.Kind, body.Intent.Details)
	out, wrongOutcome := body.Outcome.Read(api.Succeeded, api.Failed, api.Unknown)
	caller, wrongCaller := body.ObservedCaller()
	if err = cmp.Or(err, wrongIntent, wrongOutcome, wrongCaller); err != nil {
		return "", err
	}
	op, err := s.operation(ctx, Evidence, operationID)
	if err == nil {
		op, err = s.gates.tasks.Observe(ctx, rules.Observation{ID: op.ID, Intent: intent, For: caller, Outcome: out, Source: source.Principal})
	}
	return pawl.Status(op.Status.String()), err
}

func (s *Session) request(body api.Request) (r core.Request, err error) {
	if r.Caller, err = s.caller(Execute, body.Caller); err != nil {
		return r, err
	}
	if r.Under, err = body.Under.Read(r.Caller.Tenant); err != nil || body.Intent == nil {
		return r, err
	}
	r.Intent, err = rules.NewIntent(body.Intent.Kind, body.Intent.Details)
	return r, err
}

// view returns an operation for its caller, and passes the error on.
func view(o driver.Operation, err error) (api.Operation, error) {
	if o.ID == (driver.OperationID{}) {
		return api.Operation{}, err
	}
	return api.View(pawl.Operation{
		ID: o.ID.String(), Kind: o.Intent.Kind, Details: []byte(o.Intent.Details), Status: pawl.Status(o.Status.String()),
		Result: string(o.Result), Reason: o.Reason, CreatedAt: o.CreatedAt, DuplicateSuspected: o.Marks != 0,
	}), err
}
