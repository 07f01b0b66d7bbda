package driver

import (
	"context"
	"slices"
	"time"
)

// Matcher is an optional [Store] interface that finds approval requests and operations by intent. Pawl uses it to warn
// approvers about duplicates. Without it, Pawl reads and compares the rows itself, which is slower.
type Matcher interface {
	// Match examines the newest p.Limit rows in p's time range, across all tenants, plus any rows with the same
	// timestamp as the last one. It returns those that match p, in any order. If it examined at least p.Limit rows, end
	// is the last row's timestamp. Otherwise, end is zero.
	//
	// Match must also find the rows that older versions of Pawl wrote.
	Match(ctx context.Context, p Pattern) (found []Match, end time.Time, err error)
}

// Screener is an optional [Store] interface that rules out duplicates faster than a search can find them.
//
// Deprecated: Pawl no longer calls Screen. Implement [Matcher] with an index instead; see [Pattern.UseIndex].
type Screener interface {
	// Screen reports for each request whether it is certain that no row under another ID has its tenant and its intent.
	// It can always return false. These rows count, if they were visible when the call began:
	//
	//   - all requests and all unsettled operations, including those that older versions of Pawl wrote;
	//   - all operations that were created after end. If end is zero, these are all operations. Otherwise, at least
	//     limit operations have been created at that time or later.
	Screen(ctx context.Context, requests []*Request, limit int) (unique []bool, end time.Time, err error)
}

// AllRequests selects approval requests with any status. Only a [Matcher] supports it.
const AllRequests Rows = "requests"

// Pattern matches the rows whose tenant, kind, and details each appear in its lists. Comparisons are byte for byte.
type Pattern struct {
	// Of is AllRequests, AllOperations, or UnsettledOperations. For UnsettledOperations, the store ignores the time
	// range and Limit, and always returns a zero end.
	Of Rows

	Tenants []string
	Kinds   []string
	Details []string

	// The time range applies to a request's AskedAt, and to an operation's CreatedAt. A zero time means unbounded.
	Since  time.Time // inclusive
	Before time.Time // exclusive
	Limit  int

	// UseIndex allows a store that indexes intents to ignore Limit. It then returns every match in the time range, and
	// a zero end. Other stores ignore this field.
	UseIndex bool
}

// Match is a row that matches a [Pattern].
type Match struct {
	Position
	Issuer  string
	Tenant  string
	Kind    string
	Details int // the index in Pattern.Details

	// These fields are zero for a request without an operation.
	Status    Status
	SettledAt time.Time
	SettledBy string
}

// Validate returns ErrInvalid if p.Limit isn't positive or p.Of isn't supported.
func (p Pattern) Validate() error {
	if p.Limit < 1 || p.Of != AllRequests && p.Of != AllOperations && p.Of != UnsettledOperations {
		return Errorf(ErrInvalid, "cannot match %d rows of %q; set Of and Limit", p.Limit, p.Of)
	}
	return nil
}

// Match compares p with k's request or operation, as p.Of selects, which must not be nil. It ignores the time range and
// Limit. m.Position is set even if the row doesn't match.
func (p Pattern) Match(k Known) (m Match, fits bool) {
	var intent Intent
	if q := k.Request; p.Of == AllRequests {
		m = Match{Position: Position{At: q.AskedAt, ID: q.ID}, Issuer: q.Use.Issuer, Tenant: q.For.Tenant}
		intent = q.Intent
	} else {
		o := k.Operation
		m = Match{Position: Position{At: o.CreatedAt, ID: o.ID}, Issuer: o.Use.Issuer, Tenant: o.Caller.Tenant}
		intent = o.Intent
	}
	if o := k.Operation; o != nil {
		m.Status = o.Status
		m.SettledAt = o.SettledAt
		m.SettledBy = o.SettledBy
	}
	m.Kind = intent.Kind
	m.Details = slices.Index(p.Details, intent.Details)
	return m, m.Details >= 0 && slices.Contains(p.Kinds, m.Kind) && slices.Contains(p.Tenants, m.Tenant)
}
