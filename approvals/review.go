package approvals

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/rules"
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
	Why              string    `json:"why,omitempty"` // from the last asking; of a tool call, from the first
	AskedAt          time.Time `json:"asked_at"`      // the last time
	AnswerBy         time.Time `json:"answer_by"`

	Rule     string   `json:"rule"`               // in words
	People   int      `json:"people"`             // how many must approve
	Approved []string `json:"approved,omitempty"` // the people whose yes counts

	Seen       string `json:"seen,omitempty"`        // for Approve and Deny; empty unless this person's answer is wanted now
	YourAnswer string `json:"your_answer,omitempty"` // "yes" or "no", if this person has answered
	Note       string `json:"note,omitempty"`        // why a request that waits has no Seen; along with Seen, SameAction in words

	Result string        `json:"result,omitempty"` // of the action; bytes that aren't UTF-8 are replaced
	Reason string        `json:"reason,omitempty"` // why it was denied, was withdrawn, expired, or failed
	Events []admin.Event `json:"events,omitempty"` // each question, answer, and expiry, the oldest first; see [Review.SinceAsked]

	// DisplayNames has what people call those in For, Approved, Candidates, and the sources of Events, by principal.
	// A name is from [People], or else from the person's identity provider, so show the principal along with it.
	DisplayNames map[string]string `json:"display_names,omitempty"`

	// SettledAt is when the action succeeded or failed.
	SettledAt time.Time `json:"settled_at,omitzero"`
	// After is the ID of an earlier request for the same tool call. If the tool answered that one with an error, the
	// deciding yes of a person with the right operate records it as failed. [Desk.Approve] leaves it open.
	After string `json:"after,omitempty"`
	// CanceledAt is when the agent's client canceled a tool call that waited. A yes still runs the call.
	CanceledAt time.Time `json:"canceled_at,omitzero"`

	// SameAction warns that the tenant has the same intent under other IDs. Show it before the person answers. Only a
	// review with a Seen has it. It covers each request, whatever its status, each operation that isn't settled, and
	// those that settled within the last day. It names at most 10; MoreSameAction counts the others.
	SameAction     []admin.SameAction `json:"same_action,omitempty"`
	MoreSameAction int                `json:"more_same_action,omitzero"`
	// SearchedSince is zero if that search was complete. Otherwise, it left out the settled operations that started
	// before this time and have no request.
	SearchedSince time.Time `json:"searched_since,omitzero"`

	// Amount and Currency are those that the kind's rules read, as the details have them, such as "250.00" and "USD".
	// Amount is empty unless it is clear.
	Amount   string `json:"amount,omitempty"`
	Currency string `json:"currency,omitempty"`
	// Unclear says why no limit of the kind could read the amount or the currency of a request that waits. Show it.
	Unclear string `json:"unclear,omitempty"`

	// WaitsFor says in words who must still answer, such as "1 more person with the role lead".
	WaitsFor string `json:"waits_for,omitempty"`
	// Candidates are up to 10 of them, from [People]. Others can have the role from their scopes or groups.
	Candidates []string `json:"candidates,omitempty"`

	// Can lists what this person can do now: "approve", "deny", "withdraw", and on a server, "revoke". After a yes that
	// didn't decide, "deny" takes it back, and ends the request.
	Can []string `json:"can,omitempty"`
}

// SinceAsked returns the end of Events that begins with the last question. Earlier answers no longer count.
func (r Review) SinceAsked() []admin.Event {
	for i, e := range slices.Backward(r.Events) {
		if e.What == rules.EntryAsked {
			return r.Events[i:]
		}
	}
	return r.Events
}

// Filter selects requests. The zero value is the first page of all.
type Filter struct {
	Waiting bool     // only those that wait for an answer
	Kinds   []string // nil is all
	Cursor  string   // from the previous page
	Limit   int      // at most 100; the default is 50; a page of large tool calls has fewer

	Answerable bool   // only those that wait for this person's answer
	Status     string // only those with this status, such as "denied"
	For        string // only those that this principal asked for

	// Search has up to 10 words. A request must have each of them, in any case: as its OperationID, or as a part of
	// its ID, its asker's principal or display name, its reason, its kind, or its details.
	Search string

	// Order is that of the requests that wait. It is [ByExpiry], or empty for the newest first.
	Order string
}

// ByExpiry is the order in which the request comes first that expires first, of all that wait. Tool calls keep the order
// of asking among themselves, because a call can need an earlier one.
const ByExpiry = "expiry"

// Counts are the numbers of all waiting requests that a person sees and that fit a filter.
type Counts struct {
	Waiting    int            `json:"waiting"`
	Answerable int            `json:"answerable"` // those of them that wait for this person's answer
	Kinds      map[string]int `json:"kinds"`      // Waiting, by kind
}
