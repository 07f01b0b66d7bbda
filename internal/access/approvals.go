package access

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// WithDesk returns the same gates with a desk, which can be nil. Without one, sessions can only read and withdraw requests.
func (g Gates) WithDesk(d *approvals.Desk) Gates {
	if d != nil {
		g.desk = core.Unseal(d)
	}
	return g
}

// atDesk checks a right, and returns the desk within the credential's limits, and who a request is from.
func (s *Session) atDesk(right string, named *api.Caller) (d *desk.Desk, by desk.Person, err error) {
	c := s.credential
	by = desk.Person{
		Answers: s.Need(Approve) == nil, Audits: s.Need(Audit) == nil,
		Credential: cmp.Or(c.Name, "(unnamed)"), Holder: c.Caller.Principal, SignsIn: c.SignsPeopleIn,
	}
	switch {
	case s.direct: // its user can write any row anyway
		by.Credential, by.Holder = "", ""
		by.Caller, err = s.caller(Execute, named)
	case right == Audit && named != nil && named.Principal == "": // an auditor names only the tenant
		by.Tenant, err = named.Tenant, s.Need(Audit)
	case right == Audit && named == nil:
		by.Caller, err = c.Caller, s.Need(Audit)
	default:
		by.Caller, err = s.caller(right, named)
	}
	if d = s.gates.desk; err == nil && d == nil {
		d, err = desk.New(s.gates.gate, s.rules)
	}
	if err != nil {
		return nil, by, err
	}
	if named != nil && named.Tenant != "" { // also for an auditor, who may pass the list on to that tenant
		one := rules.Limits{Tenants: []string{named.Tenant}}
		d, err = d.Within(one), one.Validate()
	}
	return d.Within(c.Limits), by, err
}

// guard turns the rules of a direct session on, because no server may have done that [Q5].
func (s *Session) guard(ctx context.Context) error {
	if len(s.rules) == 0 {
		return nil
	}
	d, err := desk.New(s.gates.gate, s.rules)
	if err != nil {
		return err
	}
	if kinds, err := d.Unguarded(ctx); err != nil || len(kinds) == 0 { // most calls need no write
		return err
	}
	return d.Guard(ctx)
}

// reading returns the credential's right that lets it read the most requests.
func (s *Session) reading() string {
	for _, right := range []string{Audit, Execute} {
		if s.Need(right) == nil {
			return right
		}
	}
	return Approve
}

// Ask asks people to approve an action. If the error is nil, the caller can use the grant with the request's ID.
func (s *Session) Ask(ctx context.Context, body api.Ask) (api.Waiting, error) {
	d, by, err := s.atDesk(Execute, body.Caller)
	intent, wrongIntent := rules.NewIntent(body.Intent.Kind, body.Intent.Details)
	wait, wrongWait := api.ParseDuration("wait", body.Wait)
	if err = cmp.Or(err, wrongIntent, wrongWait); err == nil {
		err = s.guard(ctx)
	}
	if err != nil {
		return api.Waiting{}, err
	}
	id, err := d.Ask(ctx, by, desk.Request{ID: body.ID, Intent: intent, Why: body.Why, Wait: wait, Stop: body.Stop})
	if driver.ClassOf(err) != driver.ErrPending {
		return api.Waiting{}, err
	}
	return api.Waiting{ID: body.ID, OperationID: id.String(), Status: rules.RequestWaiting, Detail: err.Error()}, err
}

// Review returns a request by its own ID or its operation's. With the right Execute, callers see their own requests. With Approve,
// they also see those for their role, and with Audit, all. If named has a tenant, they see only its requests.
func (s *Session) Review(ctx context.Context, id string, named *api.Caller) (approvals.Review, error) {
	d, by, err := s.atDesk(s.reading(), named)
	if err != nil {
		return approvals.Review{}, err
	}
	return review(d.Get(ctx, by, id))
}

// Reviews lists the requests that Review returns: first those that wait, and then the others.
func (s *Session) Reviews(ctx context.Context, f approvals.Filter, named *api.Caller) (api.ReviewList, error) {
	d, by, err := s.atDesk(s.reading(), named)
	if err != nil {
		return api.ReviewList{}, err
	}
	reviews, next, err := d.List(ctx, by, desk.Filter(f))
	list := api.ReviewList{Approvals: []approvals.Review{}, Next: next}
	for _, r := range reviews {
		list.Approvals = append(list.Approvals, approvals.Review(r))
	}
	return list, err
}

// Answer approves or denies a request.
func (s *Session) Answer(ctx context.Context, body api.Answer) (approvals.Review, error) {
	d, by, err := s.atDesk(Approve, body.Caller)
	if err != nil || body.Approve == nil {
		return approvals.Review{}, cmp.Or(err, invalid("the member approve must be true or false"))
	}
	return review(d.Answer(ctx, by, body.Seen, body.Why, *body.Approve))
}

// Withdraw ends the caller's own request.
func (s *Session) Withdraw(ctx context.Context, body api.Withdrawal) (approvals.Review, error) {
	d, by, err := s.atDesk(Execute, body.Caller)
	if err != nil {
		return approvals.Review{}, err
	}
	return review(d.Withdraw(ctx, by, body.ID, body.Why))
}

func review(r desk.Review, err error) (approvals.Review, error) { return approvals.Review(r), err }
