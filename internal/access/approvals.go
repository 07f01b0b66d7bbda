package access

import (
	"cmp"
	"context"
	"slices"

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
		Answers:         s.Need(Approve) == nil,
		Audits:          s.Need(Audit) == nil,
		Credential:      cmp.Or(c.Name, "(unnamed)"),
		Holder:          c.Caller.Principal,
		SignsIn:         c.SignsPeopleIn,
		Unverified:      c.Unverified,
		AuditsOwnTenant: c.OwnTenant,
		ListedTenants:   c.Limits.Tenants != nil && !c.OwnTenant,
	}
	if named == nil { // otherwise, these are another person's
		by.Subject = c.Subject
		by.Groups = c.Groups
		by.DisplayName = c.DisplayName
	}
	if named == nil || !c.SignsPeopleIn { // naming another caller must not hide the token's own user [Q3]
		by.Email = c.Email
		by.Username = c.Username
	}
	switch {
	case s.direct && right == Audit && c.Caller.Principal == "" && (named == nil || named.Principal == ""):
		// In many containers, the OS user has no name. Reading needs none.
		by.Credential = ""
		by.Tenant, err = cmp.Or(named, &api.Caller{}).Tenant, s.Need(Execute)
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
	if err != nil {
		return nil, by, err
	}
	if d, err = s.openDesk(); err != nil {
		return nil, by, err
	}
	switch {
	case right == Operate, named != nil && named.Tenant == "":
		return d.Within(c.Limits), by, nil
	case named == nil:
		return d.Within(s.answering()), by, nil
	}
	by.AuditsOwnTenant = true // an auditor may pass the list on to the named tenant
	theirs := rules.Limits{Tenants: d.People().Tenants(by.Caller)}
	return d.Within(theirs).Within(c.Limits), by, theirs.Validate()
}

// openDesk returns the session's approvals API. A server that has none gets one without rules.
func (s *Session) openDesk() (*desk.Desk, error) {
	if s.direct || s.gates.desk != nil {
		return s.gates.desk, s.deskErr
	}
	return desk.New(s.gates.gate, nil)
}

// answering returns the credential's limits for requests. If only the sign-in limits the tenants, the list of people can
// add some. It never widens an operator's list.
func (s *Session) answering() rules.Limits {
	c := s.credential
	if c.OwnTenant && s.Need(Approve) == nil && slices.Equal(c.Limits.Tenants, []string{c.Caller.Tenant}) {
		c.Limits.Tenants = s.gates.people().Tenants(c.Caller)
	}
	return c.Limits
}

func (g Gates) people() *desk.People {
	if g.desk == nil {
		return &desk.People{}
	}
	return g.desk.People()
}

// GivesRole reports whether the list of people gives a group a role.
func (g Gates) GivesRole(group string) bool { return g.people().GivesRole(group) }

// DisplayName returns what people call the credential's own caller, or "".
func (s *Session) DisplayName() string {
	return s.gates.people().DisplayName(s.credential.Caller, s.credential.DisplayName)
}

// guard turns the rules of a direct session on, because no server may have done that [Q5].
func (s *Session) guard(ctx context.Context) error {
	if !s.hasRules {
		return nil
	}
	d, err := s.openDesk()
	if err != nil {
		return err
	}
	return d.GuardIfNeeded(ctx)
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
	id, err := d.Ask(ctx, by, desk.Request{
		ID:        body.ID,
		Intent:    intent,
		Why:       body.Why,
		Wait:      wait,
		Stop:      body.Stop,
		Ordered:   rules.OrderedDetails(intent, body.Intent.Details),
		After:     body.After,
		Canceled:  body.Canceled,
		Delivered: body.Delivered,
	})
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
	r, err := d.Get(ctx, by, id)
	if err != nil {
		return approvals.Review{}, err
	}
	return s.review(r, named), nil
}

// Reviews lists the requests that Review returns: first those that wait, and then the others.
func (s *Session) Reviews(ctx context.Context, f approvals.Filter, named *api.Caller) (api.ReviewList, error) {
	d, by, err := s.atDesk(s.reading(), named)
	if err != nil {
		return api.ReviewList{}, err
	}
	page, err := d.List(ctx, by, desk.Filter(f))
	if err != nil {
		return api.ReviewList{}, err
	}
	return s.reviewList(page, named), nil
}

// CountReviews counts the waiting requests on all pages of Reviews.
func (s *Session) CountReviews(ctx context.Context, f approvals.Filter, named *api.Caller) (approvals.Counts, error) {
	d, by, err := s.atDesk(s.reading(), named)
	if err != nil {
		return approvals.Counts{}, err
	}
	counts, err := d.Count(ctx, by, desk.Filter(f))
	return approvals.Counts(counts), err
}

// Answer approves or denies a request. With the right Operate, the deciding yes to a tool call also resolves the call
// that it follows.
func (s *Session) Answer(ctx context.Context, body api.Answer) (approvals.Review, error) {
	d, by, err := s.atDesk(Approve, body.Caller)
	if err != nil || body.Approve == nil {
		return approvals.Review{}, cmp.Or(err, invalid("the field approve must be true or false"))
	}
	answered, err := d.Answer(ctx, by, body.Seen, body.Why, *body.Approve)
	if err != nil {
		return approvals.Review{}, err
	}
	r := s.review(answered, body.Caller)
	if r.After == "" || r.Status != rules.RequestApproved || s.Need(Operate) != nil {
		return r, nil
	}
	if err := s.resolveEarlier(ctx, r, body.From); err != nil { // the yes counts all the same
		s.gates.gate.Logger().WarnContext(ctx, "pawl: the earlier tool call stays open", "request", r.After, "error", err)
	}
	return r, nil
}

// TryYes is Answer for a trial. It reports whether the yes counts, and doesn't use the store.
func (s *Session) TryYes(t *desk.Trial, named *api.Caller) bool {
	d, by, err := s.atDesk(Approve, named)
	return err == nil && d.TryYes(t, by)
}

// Withdraw ends the caller's own request.
func (s *Session) Withdraw(ctx context.Context, body api.Withdrawal) (approvals.Review, error) {
	d, by, err := s.atDesk(Execute, body.Caller)
	if err != nil {
		return approvals.Review{}, err
	}
	r, err := d.Withdraw(ctx, by, body.ID, body.Why)
	if err != nil {
		return approvals.Review{}, err
	}
	return s.review(r, body.Caller), nil
}

// Stop revokes the ID of a request that the credential's own caller can read, so that nothing runs under it. It needs
// the right Revoke, and a reason. If the action has started, the error is that of Revoke.
func (s *Session) Stop(ctx context.Context, id, reason string) error {
	if err := s.Need(Revoke); err != nil {
		return err
	}
	r, err := s.Review(ctx, id, nil)
	if err != nil {
		return err
	}
	revocation := s.revocationOf(grantOf(r))
	if revocation == nil {
		return driver.Errorf(driver.ErrRefused, "this credential can't revoke for the tenant of %q; that needs a principal, "+
			"and in another tenant, the right %s", r.ID, OnBehalf)
	}
	revocation.Reason = reason
	return s.Revoke(ctx, *revocation)
}

// grantOf returns enough of a request's grant to name it.
func grantOf(r approvals.Review) driver.Grant {
	return driver.Grant{Use: driver.Use{Name: r.ID}, For: driver.Caller{Tenant: r.Tenant}}
}

// mayRevoke reports whether Revoke accepts a request's ID from the named caller, or else whether Stop does.
func (s *Session) mayRevoke(r approvals.Review, named *api.Caller) bool {
	if !s.credential.Limits.Allow(r.Tenant, r.Kind, Realm(s.gates.store)) { // answers_for doesn't widen this right
		return false
	}
	if named == nil {
		return s.revocationOf(grantOf(r)) != nil
	}
	by, err := s.caller(Revoke, named)
	return err == nil && by.Tenant == r.Tenant
}

// Void makes a person's yes stop counting in the requests that still wait. It returns these, and those that the person
// helped to approve and that haven't started.
func (s *Session) Void(ctx context.Context, body api.Void) (api.ReviewList, error) {
	d, by, err := s.atDesk(Operate, body.Caller)
	if err != nil {
		return api.ReviewList{}, err
	}
	if body.Tenant != "" {
		one := rules.Limits{Tenants: []string{body.Tenant}}
		if err := one.Validate(); err != nil {
			return api.ReviewList{}, err
		}
		d = d.Within(one)
	}
	reviews, err := d.Void(ctx, by, body.Person, body.Why)
	return s.reviewList(desk.Page{Reviews: reviews}, body.Caller), err
}

func (s *Session) reviewList(page desk.Page, named *api.Caller) api.ReviewList {
	list := api.ReviewList{Approvals: []approvals.Review{}, Next: page.Next, Counts: (*approvals.Counts)(page.Counts)}
	for _, r := range page.Reviews {
		list.Approvals = append(list.Approvals, s.review(r, named))
	}
	return list
}

// review completes what a person can do with a request, because the desk doesn't know all rights.
func (s *Session) review(from desk.Review, named *api.Caller) approvals.Review {
	r := approvals.Review(from)
	if s.Need(Execute) != nil {
		r.Can = slices.DeleteFunc(r.Can, func(can string) bool { return can == desk.CanWithdraw })
	}
	if (r.Status == rules.RequestWaiting || r.Status == rules.RequestApproved) && s.mayRevoke(r, named) {
		r.Can = append(r.Can, desk.CanRevoke)
	}
	return r
}
