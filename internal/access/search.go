package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// The limits of one search. The tables have no index for names, so a search reads the newest rows, and says where it stopped.
const (
	rowsShown   = 30
	rowsRead    = 10_000
	rowsFurther = 100_000 // if the user asks for more
	namesTried  = 20      // IDs that are computed from the text, for grants and for keys each
)

// The views of a search, besides "" for all operations, and the settled statuses.
const (
	NeedsPerson = "person"
	InProgress  = "progress"
	Disputed    = "disputed" // operations with a mark
	Unused      = "unused"   // grants
)

// Query is a search. Fields that are zero select all.
type Query struct {
	View                    string
	Text                    string // an operation's ID, or a part of a key, of an approval's ID, or of short details
	Kind, Tenant, Principal string
	Since, Until            time.Time
	Cursor                  string
	Further                 bool // read rowsFurther
}

// Found is one page of a search, the newest row first.
type Found struct {
	Rows  []Row
	Exact []Row // older operations and unused grants whose whole name is the text
	Now   time.Time
	Next  string    // the next page's cursor; it can name a row outside the limits, so don't let the user read it
	Cut   time.Time // unless it is zero, the search stopped before its page was full, and covers the rows since then
}

// Search finds operations or unused grants, with bounded work.
func (s *Session) Search(ctx context.Context, q Query) (f Found, err error) {
	if f.Now, err = s.now(ctx, Audit); err != nil {
		return f, err
	}
	var briefs []driver.Brief
	names, text := s.candidates(q), strings.ToLower(q.Text)
	id, _ := parseID(text)
	end, err := s.scan(ctx, q, func(b driver.Brief) bool {
		names.add(b.Caller, b.Issuer)
		if s.selects(q, b, f.Now) && (text == "" || b.ID == id ||
			strings.Contains(strings.ToLower(b.Name), text) || strings.Contains(strings.ToLower(b.Intent.Details), text)) {
			briefs = append(briefs, b)
		}
		return len(briefs) <= rowsShown
	})
	if err != nil {
		return f, err
	}
	if len(briefs) > rowsShown {
		briefs, f.Next = briefs[:rowsShown], briefs[rowsShown-1].Cursor()
	} else if f.Cut = cutAt(end); end != nil {
		f.Next = end.Cursor()
	}
	if f.Rows, err = s.rows(ctx, briefs, f.Now); err != nil || q.Text == "" || q.Cursor != "" {
		return f, err
	}
	f.Exact, err = s.exact(ctx, q, slices.DeleteFunc(append(names.ids, id), func(id driver.OperationID) bool {
		return slices.ContainsFunc(briefs, func(b driver.Brief) bool { return b.ID == id })
	}), f.Now)
	return f, err
}

// now checks a right, and returns the store's time.
func (s *Session) now(ctx context.Context, right string) (time.Time, error) {
	if err := s.Need(right); err != nil {
		return time.Time{}, err
	}
	k, err := s.gates.store.Find(ctx, driver.OperationID{})
	return k.Now, err
}

// scan calls visit for the rows of a view and a period that are within the credential's limits, until visit returns false. If it
// runs out of rows that it may read, it returns the position of the last one.
func (s *Session) scan(ctx context.Context, q Query, visit func(driver.Brief) bool) (*driver.Position, error) {
	limits, left := s.credential.Limits, rowsRead
	if q.Further {
		left = rowsFurther
	}
	scan := driver.Scan{Of: driver.AllOperations, Cursor: q.Cursor}
	if q.Cursor == "" && !q.Until.IsZero() {
		scan.Cursor = driver.Position{At: q.Until}.Cursor()
	}
	switch q.View {
	case Unused:
		scan.Of = driver.AllGrants
	case NeedsPerson, InProgress:
		scan.Of, scan.Limit = driver.UnsettledOperations, rowsRead // each call sorts all of them
	case Disputed:
		scan.Of = driver.MarkedOperations
	}
	if scan.Of == driver.UnsettledOperations || scan.Of == driver.MarkedOperations {
		// These rows are few. Among the others, a store could read its whole table to find those of a small tenant.
		scan.Tenants, scan.Kinds, scan.Issuers = limits.Tenants, limits.Kinds, limits.Issuers
	}
	var end *driver.Position
	err := core.Scan(ctx, s.gates.store.(driver.Scanner), scan, func(b driver.Brief) bool {
		if b.At.Before(q.Since) || limits.Allow(b.Caller.Tenant, b.Intent.Kind, b.Issuer) && !visit(b) {
			return false
		}
		left--
		if left == 0 {
			end = &b.Position
		}
		return end == nil
	})
	return end, err
}

// cutAt returns the time since which a scan read all rows. It is rounded, because the last row can be another tenant's.
func cutAt(end *driver.Position) time.Time {
	if end == nil {
		return time.Time{}
	}
	return end.At.Truncate(time.Second).Add(time.Second)
}

// selects reports whether a row fits a query, except for its text.
func (s *Session) selects(q Query, b driver.Brief, now time.Time) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	if !is(q.Kind, b.Intent.Kind) || !is(q.Tenant, b.Caller.Tenant) || !is(q.Principal, b.Caller.Principal) ||
		b.At.Before(q.Since) || !q.Until.IsZero() && !b.At.Before(q.Until) {
		return false
	}
	switch q.View {
	case Unused:
		return b.Status == 0 && !b.Used
	case Disputed:
		return b.Marks != 0
	}
	return is(q.View, s.viewOf(b, now))
}

// viewOf returns NeedsPerson, InProgress, or the settled status of an operation. All lists and counts use it.
func (s *Session) viewOf(b driver.Brief, now time.Time) string {
	stalled := rules.IsStalled(b.Status, b.RecoverAt, now, s.gates.store.Identity().Timings)
	switch {
	case b.Status == 0 || b.Status.Settled():
		return b.Status.String()
	case b.Status.Open() && !stalled:
		return InProgress
	}
	return NeedsPerson
}

// candidates are the IDs that a name would have for some callers. They find an operation of any age without an index.
type candidates struct {
	store driver.Identity
	query Query
	ids   []driver.OperationID
	tried map[[4]string]bool
	count map[bool]int // of keys, and of grants
}

func (s *Session) candidates(q Query) *candidates {
	c := &candidates{store: s.gates.store.Identity(), query: q, tried: map[[4]string]bool{}, count: map[bool]int{}}
	c.add(s.credential.Caller, "")
	for _, tenant := range append([]string{s.credential.Caller.Tenant, ""}, s.credential.Limits.Tenants...) {
		c.add(driver.Caller{Tenant: tenant}, c.store.Realm)
		if q.Principal != "" {
			c.add(driver.Caller{Tenant: tenant}, "")
		}
	}
	return c
}

func (c *candidates) add(caller driver.Caller, issuer string) {
	use := driver.Use{Issuer: issuer, Name: c.query.Text}
	caller.Tenant, caller.Principal = cmp.Or(c.query.Tenant, caller.Tenant), cmp.Or(c.query.Principal, caller.Principal)
	if issuer == c.store.Realm {
		use.Namespace = caller.Tenant
	}
	key := [4]string{issuer, use.Namespace}
	if use.IsKey() {
		key = [4]string{"", caller.Tenant, caller.Principal, caller.IdentityProvider}
	}
	if use.Name != "" && c.count[use.IsKey()] < namesTried && !c.tried[key] {
		c.tried[key] = true
		c.count[use.IsKey()]++
		c.ids = append(c.ids, rules.OperationID(c.store.Secret, use, caller))
	}
}

// exact returns the rows with these IDs that fit a query.
func (s *Session) exact(ctx context.Context, q Query, ids []driver.OperationID, now time.Time) ([]Row, error) {
	var briefs []driver.Brief
	for _, id := range ids {
		k, err := s.find(ctx, id)
		if err != nil {
			return nil, err
		}
		if b, ok := briefOf(k); ok && s.selects(q, b, now) {
			briefs = append(briefs, b)
		}
	}
	return s.rows(ctx, briefs, now)
}
