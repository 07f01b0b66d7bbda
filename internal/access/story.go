package access

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// The states of a row, besides InProgress, the statuses that aren't open, and those of rules.GrantStatus.
const (
	Stalled      = "stalled"      // no process takes it over
	Rejected     = "rejected"     // the provider's credentials don't work; only a Story has this state
	Twice        = "twice"        // two successes with different results
	Mismatched   = "mismatched"   // settled, and a success for another intent or caller
	Reversed     = "reversed"     // the provider reported a failure after its success
	Contradicted = "contradicted" // any other success and failure
)

// Row is an operation or an unused grant in a list. It has its whole details.
type Row struct {
	driver.Brief
	State       string
	ReportedAt  time.Time     // of a marked operation: the time of its last log entry
	Resolved    bool          // that entry is a person's resolution
	Reported    driver.Intent // see rules.Difference
	OtherCaller string        // see rules.CallerDifference
	Grant       *driver.Grant // in a list, only an unused grant has it
}

// briefOf returns the operation, or else the grant, with its whole details.
func briefOf(k driver.Known) (b driver.Brief, ok bool) {
	switch {
	case k.Operation != nil:
		b = k.Operation.Brief()
		b.Intent = k.Operation.Intent
	case k.Grant != nil:
		b = k.Grant.Brief()
		b.Intent = k.Grant.Intent
	}
	return b, k.Operation != nil || k.Grant != nil
}

// rows reads more only for those whose short form doesn't say enough.
func (s *Session) rows(ctx context.Context, briefs []driver.Brief, now time.Time) (rows []Row, err error) {
	for _, b := range briefs {
		row := Row{Brief: b, State: s.stateOf(b, now)}
		if b.Status == 0 || b.Marks != 0 || b.Intent.Details == "" {
			if row, _, err = s.row(ctx, b.ID); driver.ClassOf(err) == driver.ErrNotFound {
				continue // it was purged or erased since
			} else if err != nil {
				return nil, err
			}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (s *Session) row(ctx context.Context, id driver.OperationID) (Row, driver.Known, error) {
	k, err := s.find(ctx, id)
	b, ok := briefOf(k)
	if err != nil || !ok {
		return Row{}, k, cmp.Or(err, rules.NotFound())
	}
	row := Row{Brief: b, State: s.stateOf(b, k.Now), Grant: k.Grant}
	if k.Operation == nil {
		row.State = rules.GrantStatus(s.gates.store.Identity(), k)
	}
	if b.Marks == 0 {
		return row, k, nil
	}
	log, err := s.gates.store.Entries(ctx, id)
	if len(log) > 0 {
		last := log[len(log)-1]
		row.ReportedAt, row.Resolved, row.Reported = last.At, last.Type == "resolution", rules.Difference(log)
		row.OtherCaller = rules.CallerDifference(log)
	}
	if rules.Reversed(*k.Operation, log) {
		row.State = Reversed
	}
	return row, k, err
}

func (s *Session) stateOf(b driver.Brief, now time.Time) string {
	switch {
	case b.Status.Open() && s.viewOf(b, now) == NeedsPerson:
		return Stalled
	case b.Status.Open():
		return InProgress
	case b.Marks == 0 || !b.Status.Settled():
		return b.Status.String()
	case b.Marks&driver.Diverged != 0:
		return Twice
	case b.Marks&driver.Mismatched != 0:
		return Mismatched
	}
	return Contradicted
}

// Story is an operation or an unused grant, with its history, and what the session can do with it.
type Story struct {
	Row
	Operation admin.Operation // zero if the grant wasn't used
	Events    []admin.Event
	Now       time.Time

	CanSucceed, CanFail bool            // a resolution with this outcome is possible now
	Revocation          *api.Revocation // without its reason; nil if the session can't revoke the grant
}

// Story returns all that is known under an operation's ID.
func (s *Session) Story(ctx context.Context, operationID string) (Story, error) {
	id, err := parseID(operationID)
	if err = cmp.Or(s.Need(Audit), err); err != nil {
		return Story{}, err
	}
	row, k, err := s.row(ctx, id)
	if err != nil {
		return Story{}, err
	}
	story := Story{Row: row, Now: k.Now}
	if q := k.Request; q != nil && q.Ordered != "" && q.Intent == row.Intent { // people see the order that the tool gets
		story.Intent.Details = q.Ordered
	}
	if k.Operation == nil {
		story.Events, story.Revocation = approvalOf(k), s.revocationOf(*k.Grant)
		return story, nil
	}
	if story.State == InProgress && rules.WaitsForCredentials(*k.Operation) {
		story.State = Rejected
	}
	can := func(outcome rules.OutcomeType) bool {
		_, refused := s.caller(Operate, nil)
		_, err := rules.Resolve(*k.Operation, rules.Resolution{Outcome: rules.Outcome{Type: outcome}, MayStillRun: true}, k.Now)
		return refused == nil && err == nil
	}
	story.CanSucceed, story.CanFail = can(rules.OutcomeSucceeded), can(rules.OutcomeFailed)
	story.Operation, story.Events, err = admin.History(ctx, s.gates.store, operationID)
	slices.SortStableFunc(story.Events, func(a, b admin.Event) int { return a.At.Compare(b.At) }) // reports can follow the outcome
	return story, err
}

// approvalOf returns the history of an unused grant.
func approvalOf(k driver.Known) (events []admin.Event) {
	if k.Request == nil {
		return []admin.Event{{At: k.Grant.IssuedAt, What: "approved", Source: k.Grant.By}}
	}
	for _, e := range rules.RequestEvents(k, rules.LastRuled(k.Request.Log).Rule) {
		events = append(events, admin.Event(e))
	}
	return events
}

func (s *Session) revocationOf(g driver.Grant) *api.Revocation {
	r := &api.Revocation{Under: api.Under{"grant": g.Use.Name}}
	if by := api.Caller(s.credential.Caller); by.Tenant != g.For.Tenant { // otherwise, the name would mean another grant
		by.Tenant, r.Caller = g.For.Tenant, &by
	}
	if _, err := s.caller(Revoke, r.Caller); err != nil {
		return nil
	}
	return r
}
