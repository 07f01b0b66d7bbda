package server

import (
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
)

// replacedApprovers records who could approve before a reload, and when that reload happened.
type replacedApprovers struct {
	approvers approvers
	at        time.Time

	// later has an approvalID for each approval that a later configuration has allowed. The log alone can't show that,
	// because it lacks the approver's groups.
	later sync.Map
}

type approvalID struct {
	request  driver.OperationID
	approver string
	micros   int64
}

func idOf(a desk.Approval) approvalID {
	return approvalID{request: a.Request.ID, approver: a.Entry.By, micros: a.Entry.At.UnixMicro()}
}

// recentReloads compares the current approvers with those whose approvals can still be on pending requests.
type recentReloads struct {
	replaced []*replacedApprovers
	current  approvers
}

// IsStale implements [desk.Reloads].
func (r recentReloads) IsStale(a desk.Approval) bool {
	return slices.ContainsFunc(r.mayHaveAllowed(a), func(former *replacedApprovers) bool {
		return former.approvers.losesAuthority(r.current, a)
	})
}

// MarkCurrent implements [desk.Reloads].
func (r recentReloads) MarkCurrent(a desk.Approval) {
	for _, former := range r.replaced {
		former.later.Store(idOf(a), true)
	}
}

// mustInvalidate is like IsStale, but also selects a user who has only lost their entry in people.
func (r recentReloads) mustInvalidate(a desk.Approval) bool {
	return slices.ContainsFunc(r.mayHaveAllowed(a), func(former *replacedApprovers) bool {
		return former.approvers.losesEligibility(r.current, a)
	})
}

// mayHaveAllowed returns the replaced configurations under which an approval can have been given.
func (r recentReloads) mayHaveAllowed(a desk.Approval) []*replacedApprovers {
	return slices.DeleteFunc(slices.Clone(r.replaced), func(former *replacedApprovers) bool {
		_, isLater := former.later.Load(idOf(a))
		return isLater
	})
}
