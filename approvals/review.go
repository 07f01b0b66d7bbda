package approvals

import (
	"encoding/json"
	"time"

	"github.com/pawl-go/pawl/admin"
)

// Review is a request as one person sees it. ID, Details, For, and Why are the asker's text: show all of it, and only as text.
type Review struct {
	ID          string `json:"id"`
	OperationID string `json:"operation_id"` // of the action, also before it starts
	// Status is "waiting", "approved", "denied", "withdrawn", or "expired". A request whose grant was revoked is "withdrawn".
	// After the action has started, this is the status of its operation, such as "succeeded".
	Status  string          `json:"status"`
	Kind    string          `json:"kind"`
	Details json.RawMessage `json:"details"` // of a tool call, with the fields in the order in which the tool gets them

	For              string    `json:"for"` // the asker's principal
	Tenant           string    `json:"tenant,omitempty"`
	IdentityProvider string    `json:"identity_provider,omitempty"`
	Why              string    `json:"why,omitempty"` // from the first time that it was asked
	AskedAt          time.Time `json:"asked_at"`      // the last time
	AnswerBy         time.Time `json:"answer_by"`

	Rule     string   `json:"rule"`               // in words
	People   int      `json:"people"`             // how many must approve
	Approved []string `json:"approved,omitempty"` // the people whose yes counts

	Seen       string `json:"seen,omitempty"`        // for Approve and Deny; empty unless this person's answer is wanted now
	YourAnswer string `json:"your_answer,omitempty"` // "yes" or "no", if this person has answered
	Note       string `json:"note,omitempty"`        // why a request that waits has no Seen

	Result string        `json:"result,omitempty"` // of the action; bytes that aren't UTF-8 are replaced
	Reason string        `json:"reason,omitempty"` // why it was denied, was withdrawn, expired, or failed
	Events []admin.Event `json:"events,omitempty"` // each question, answer, and expiry, the oldest first

	// DisplayNames has what people call the listed ones among For, Approved, and the sources of Events.
	DisplayNames map[string]string `json:"display_names,omitempty"`

	// SettledAt is when the action succeeded or failed.
	SettledAt time.Time `json:"settled_at,omitzero"`
	// After is the ID of an earlier request for the same tool call. If the tool answered that one with an error, the
	// deciding yes of a person with the right operate records it as failed. [Desk.Approve] leaves it open.
	After string `json:"after,omitempty"`
	// CanceledAt is when the agent's client canceled a tool call that waited. A yes still runs the call.
	CanceledAt time.Time `json:"canceled_at,omitzero"`
}

// Filter selects requests. The zero value is the first page of all.
type Filter struct {
	Waiting bool     // only those that wait for an answer
	Kinds   []string // nil is all
	Cursor  string   // from the previous page
	Limit   int      // at most 100; the default is 50; a page of large tool calls has fewer
}
