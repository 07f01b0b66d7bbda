package access

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Now returns the store's time, for the deadlines of requests.
func (s *Session) Now(ctx context.Context) (time.Time, error) { return s.now(ctx, s.reading()) }

// Earlier is the same action as a request's, in the same tenant and within the last day.
type Earlier struct {
	State string // as in Row; empty if none was found
	At    time.Time
	ID    string    // only for a credential that may read the operation
	Cut   time.Time // unless it is zero, the search only covers the time since then
}

// Earlier looks for an operation with a request's intent that didn't fail, or else for a grant that can still be used. It only looks
// for a person who can answer the request now.
func (s *Session) Earlier(ctx context.Context, requestID string) (e Earlier, err error) {
	now, err := s.now(ctx, Approve)
	if err != nil {
		return e, err
	}
	r, err := s.Review(ctx, requestID, nil)
	if err != nil || r.Seen == "" {
		return e, err
	}
	intent, err := rules.NewIntent(r.Kind, r.Details) // a tool call's details can have another order
	if err != nil {
		return e, err
	}
	search := *s // also in another tenant that the person answers for
	search.credential.Limits = s.answering()
	short := driver.Grant{Intent: intent}.Brief().Intent
	for _, view := range []string{"", Unused} {
		var alike []driver.Brief
		end, err := search.scan(ctx, Query{View: view, Since: now.Add(-24 * time.Hour)}, func(b driver.Brief) bool {
			if b.Intent == short && b.Caller.Tenant == r.Tenant && b.ID.String() != r.OperationID &&
				!b.Used && b.Status != driver.Failed && b.Status != driver.Revoked {
				alike = append(alike, b)
			}
			return len(alike) < rowsShown
		})
		rows, unread := search.rows(ctx, alike, now)
		if err = cmp.Or(err, unread); err != nil {
			return e, err
		}
		for _, row := range rows {
			if row.Intent == intent && (row.Status != 0 || row.State == rules.GrantOpen) {
				e = Earlier{State: row.State, At: row.At}
				if s.Need(Audit) == nil && s.credential.Limits.Allow(r.Tenant, r.Kind, row.Issuer) {
					e.ID = row.ID.String()
				}
				return e, nil
			}
		}
		if len(alike) == rowsShown {
			end = &alike[rowsShown-1].Position
		}
		if cutAt(end).After(e.Cut) {
			e.Cut = cutAt(end)
		}
	}
	return e, nil
}
