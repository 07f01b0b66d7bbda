package driver

import (
	"context"
	"slices"
	"time"
)

// Matcher is a Store that finds requests and operations by their intents. Pawl uses it to warn a person who is about to
// approve the same action once more. On another store, Pawl reads the rows and compares them itself, which is slower.
type Matcher interface {
	// Match reads the p.Limit newest rows of p's period, of all tenants, and each further row with the same time as the
	// last one. It returns those that fit p, in any order. If it read at least p.Limit rows, end is the time of the
	// last one. Otherwise, end is zero.
	//
	// Match must also find the rows that older versions of Pawl wrote.
	Match(ctx context.Context, p Pattern) (found []Match, end time.Time, err error)
}

// Screener is a Store that can rule out the same action faster than it can find it.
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

// AllRequests names the requests for approval, whatever their status. Only a [Matcher] reads these rows.
const AllRequests Rows = "requests"

// Pattern selects the rows that have one of its tenants, one of its kinds, and one of its details, byte by byte.
type Pattern struct {
	// Of is AllRequests, AllOperations, or UnsettledOperations. A store reads all unsettled operations, whatever the
	// period and the limit are, and never returns an end for them.
	Of Rows

	Tenants []string
	Kinds   []string
	Details []string

	// The period applies to a request's AskedAt, and to an operation's CreatedAt. A zero time is no bound.
	Since  time.Time // the first time in the period
	Before time.Time // the first time after it
	Limit  int

	// UseIndex allows a store that has an index of intents to ignore Limit. It then returns every row of the period that
	// fits, and a zero end. Other stores ignore this field.
	UseIndex bool
}

// Match is a row that fits a [Pattern].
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

// Validate returns ErrInvalid unless a store can match p.
func (p Pattern) Validate() error {
	if p.Limit < 1 || p.Of != AllRequests && p.Of != AllOperations && p.Of != UnsettledOperations {
		return Errorf(ErrInvalid, "cannot match %d rows of %q; set Of and Limit", p.Limit, p.Of)
	}
	return nil
}

// Match compares k's request or operation with p, without regard to the period and the limit. k must have that row.
// The position is set even if the row doesn't fit.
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
