package approvals

import (
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
)

// People is a user directory that lists each user's aliases and roles. Pawl uses it only for approval decisions and for
// display. It never changes a caller or an operation's ID, and grants no permissions to a credential.
type People struct {
	List []Person
	// Roles maps each role to the groups that have it. A user's groups come from pawl.Caller.Scopes and
	// service.Credential.Groups.
	Roles map[string][]string
	// Domain is the domain of your users' email addresses, such as example.com. If it is set, a rule that forbids
	// self-approval rejects a new request whose requester is neither in List nor an address at Domain. It also rejects
	// an approval unless the approver's principal, credential, or entry has an address there.
	Domain string
}

// Person is one user in [People]. All of the user's names count as one approver, so the user can't use an alias to
// approve twice or to approve their own request.
type Person struct {
	Name        string   // the primary principal, which grants record as the approver
	DisplayName string   // the name to show in a UI; the default is Name
	OtherNames  []string // aliases: other principals with which the user requests approval or signs in

	// Tenant and IdentityProviders restrict which callers get Roles and AnswersFor. The caller's principal must match
	// one of the names exactly, and its tenant must equal Tenant. Its identity provider must be empty or in
	// IdentityProviders, which by default allows all providers.
	Tenant            string
	IdentityProviders []string

	Roles      []string // compared with Rule.Role and Rule.ThenRole
	AnswersFor []string // other tenants whose requests the user can approve or deny; at most 100
}

// SetPeople replaces the user directory. You can call it at any time. Give all instances the same directory. When you
// remove a user, also call [Desk.Void].
//
// SetPeople returns ErrMisconfigured if a name or the domain is invalid, or if two users in a tenant have names that
// look alike.
func (d *Desk) SetPeople(p People) error {
	var list []desk.ListedUser
	for _, person := range p.List {
		list = append(list, desk.ListedUser(person))
	}
	people, err := desk.NewPeople(list, p.Roles)
	if err != nil {
		return err
	}
	if people, err = people.WithDomain(p.Domain); err != nil {
		return err
	}
	core.Unwrap(d).SetPeople(people)
	return nil
}

// Void invalidates a user's approvals on all waiting requests, for example after the user leaves the company. name can
// be any of the user's names, or their subject at the identity provider. Each affected request records by and why in
// its history.
//
// Remove the user's access first, or they can approve again. Your application decides who may call Void.
//
// Void returns the affected requests. It also returns the fully approved requests that have this user's approval and
// whose actions haven't started. Those keep the status "approved" unless you revoke their grants. Last come those whose
// operations are open, which Void doesn't stop either. If such a request is "admitted" and has a Reason, its action is
// unsent, and admin.Resolve can record it as failed. The others may have been sent.
func (d *Desk) Void(ctx context.Context, by pawl.Caller, name, why string) ([]Review, error) {
	list, err := core.Unwrap(d).Void(ctx, toUser(by), name, why)
	return toReviews(list), err
}
