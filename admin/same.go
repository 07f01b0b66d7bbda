package admin

import "time"

// SameAction is a request or an operation that has the same intent and tenant as a request that waits, and another ID.
// If a person approves the waiting request, the action can happen once more.
type SameAction struct {
	// Status is that of the request, as in approvals.Review, or that of the operation.
	Status string `json:"status"`
	// At is when it ended. If it hasn't ended, this is when it started, was approved, or was asked for.
	At time.Time `json:"at"`
	// Resolved says that a person decided on the outcome. Such a "failed" can be wrong.
	Resolved bool `json:"resolved,omitzero"`

	// The other fields are empty unless the person may read the request or the operation.

	ID          string `json:"id,omitempty"` // of the request; empty for an operation without one
	OperationID string `json:"operation_id,omitempty"`
	For         string `json:"for,omitempty"`    // the caller's principal
	By          string `json:"by,omitempty"`     // who denied it; for an auditor, also who resolved or revoked it
	Reason      string `json:"reason,omitempty"` // why it was denied, was withdrawn, expired, or failed
}
