package toolrecord

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// An Annotation is a fact about a tool call's client. Exited also applies to the job that requested a command. It is
// convertible to api.Annotation, which documents the fields.
type Annotation struct {
	Canceled  bool
	Exited    bool
	Delivered string
}

// Check returns ErrInvalid unless a can describe a request of this kind.
func (a Annotation) Check(kind string) error {
	if !rules.IsToolKind(kind) && a != (Annotation{Exited: true}) {
		return errOnlyForToolCalls()
	}
	switch a.Delivered {
	case "", driver.Succeeded.String(), driver.NeedsReconciliation.String(), driver.Failed.String(),
		rules.RequestWithdrawn:
		return nil
	}
	return driver.Errorf(driver.ErrInvalid, "delivered must be succeeded, needs_reconciliation, failed, or withdrawn")
}

// Step returns the write that records a on known's request, which must exist. It is empty if a adds nothing.
func (a Annotation) Step(store *driver.Identity, known driver.Known) driver.Step {
	if known.Operation == nil && (a.Canceled || a.Exited) {
		return markCanceled(store, known, a.Exited)
	}
	return markDelivered(store, known, a.Delivered)
}

// markCanceled records that the client has canceled a pending call, or has exited before a call started. It adds no log
// entry, because a client that times out every minute would fill the log and trigger a notification each time.
func markCanceled(store *driver.Identity, known driver.Known, exited bool) driver.Step {
	req := *known.Request
	alreadyRecorded := !req.ExitedAt.IsZero() || !exited && !req.CanceledAt.IsZero()
	status := rules.RequestStatus(store, known)
	applies := status == rules.RequestWaiting || exited && status == rules.RequestApproved
	if alreadyRecorded || !applies {
		return driver.Step{}
	}
	if req.CanceledAt.IsZero() { // also after an exit, as approvals.Review.ExitedAt promises
		req.CanceledAt = known.Now
	}
	if exited {
		req.ExitedAt = known.Now
	}
	return driver.Step{StoreID: store.StoreID, Request: &req, Grant: known.Grant}
}

// markDelivered records when the client first received the outcome that has this status [T3]. It ignores a report about
// an earlier status, so that a delayed report about a tool's error never counts for a later success.
func markDelivered(store *driver.Identity, known driver.Known, status string) driver.Step {
	if known.Operation == nil || rules.RequestStatus(store, known) != status {
		return driver.Step{}
	}
	req := *known.Request
	neverCalled := known.Operation.Status.Settled() && known.Operation.Permits == 0 // so no success can follow
	switch {
	case (known.Operation.Status == driver.Succeeded || neverCalled) && req.DeliveredAt.IsZero():
		req.DeliveredAt = known.Now
	case IsAnswered(*known.Operation) && req.ErrorDeliveredAt.IsZero():
		req.ErrorDeliveredAt = known.Now
	default:
		return driver.Step{}
	}
	return driver.Step{StoreID: store.StoreID, Request: &req, Grant: known.Grant}
}

// ClearCanceled returns the step that undoes markCanceled, or an empty step if the request isn't marked.
func ClearCanceled(store *driver.Identity, known driver.Known) driver.Step {
	if known.Request.CanceledAt.IsZero() {
		return driver.Step{}
	}
	req := *known.Request
	req.CanceledAt = time.Time{}
	req.ExitedAt = time.Time{}
	return driver.Step{StoreID: store.StoreID, Request: &req, Grant: known.Grant}
}
