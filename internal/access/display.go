package access

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
)

// ReasonSameAction is the reason with which Answer rejects an approval if the approver hasn't read the current
// duplicate warning.
const ReasonSameAction = desk.ReasonSameAction

// Now returns the store's current time, which is the clock for request deadlines. It requires Audit, Execute, or
// Approve.
func (s *Session) Now(ctx context.Context) (time.Time, error) {
	return s.storeTime(ctx, s.readPermission())
}

// NameOf returns a caller's display name from the people list, or else its principal. It checks no permission, so pass
// only callers from records that the session has read.
func (s *Session) NameOf(c driver.Caller) string {
	return cmp.Or(s.gates.people().DisplayName(c, ""), c.Principal)
}

// LimitOf returns the amount limit of a request's rule, or false if it has none or isn't known.
func (s *Session) LimitOf(r approvals.Review) (desk.Limit, bool) {
	if s.gates.desk == nil {
		return desk.Limit{}, false
	}
	return s.gates.desk.LimitOf(r.Rule)
}

// ForfeitedRole returns the role for which someone else must approve a request if this user approves it now, although
// the user has that role too. It returns "" if there is none, and doesn't use the store.
func (s *Session) ForfeitedRole(r approvals.Review) string {
	if s.gates.desk == nil {
		return ""
	}
	return s.gates.desk.ForfeitedRole(s.describeUser(s.credential.Caller, nil), desk.Review(r))
}

// People returns the people list. Like NameOf, it checks no permission.
func (s *Session) People() *desk.People { return s.gates.people() }

// A RoleGap describes an approver who has none of the roles that the rules name.
type RoleGap = desk.RoleGap

// RoleGap returns nil unless the credential belongs to such an approver. It doesn't use the store.
func (s *Session) RoleGap() *RoleGap {
	if s.gates.desk == nil || s.Require(Approve) != nil {
		return nil
	}
	return s.gates.desk.RoleGapOf(s.describeUser(s.credential.Caller, nil))
}
