package access

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
)

// ReasonSameAction is the reason why Answer refuses a yes if the person hasn't read the present warning.
const ReasonSameAction = desk.ReasonSameAction

// Now returns the store's time, for the deadlines of requests.
func (s *Session) Now(ctx context.Context) (time.Time, error) { return s.now(ctx, s.reading()) }

// NameOf returns what the list of people calls the caller of a row that the session has read, or else its principal.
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
