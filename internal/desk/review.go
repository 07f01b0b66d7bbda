package desk

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Review is an approvals.Review.
type Review struct {
	ID, OperationID, Status, Kind      string
	Details                            json.RawMessage
	For, Tenant, IdentityProvider, Why string
	AskedAt, AnswerBy                  time.Time
	Rule                               string
	People                             int
	Approved                           []string
	Seen, YourAnswer, Note             string
	Result, Reason                     string
	Events                             []admin.Event
	DisplayNames                       map[string]string
	SettledAt                          time.Time
	After                              string
	CanceledAt                         time.Time
}

// Filter is an approvals.Filter.
type Filter struct {
	Waiting bool
	Kinds   []string
	Cursor  string
	Limit   int
}

// reader checks a person who only reads. An auditor needs no name.
func reader(by Person) (Person, error) {
	if by.Audits && by.Principal == "" {
		by.Answers = false
		return by, nil
	}
	return by.checked("")
}

// sees reports whether a person may read k's request.
func (d *Desk) sees(by Person, k driver.Known) bool {
	q := k.Request
	switch {
	case !d.within(q):
		return false
	case by.Audits && (!by.AuditsOwnTenant || by.Tenant == q.For.Tenant): // the list of people gives no one more to audit
		return true
	case q.For.SameIdentity(by.Caller):
		return true
	case !by.Answers || !d.answersFor(by, q):
		return false
	}
	demands, _ := d.rules.demands(q)
	return by.answered(q) || slices.ContainsFunc(demands, func(r rule) bool { return d.qualifies(by, q, r) == nil })
}

// answered reports whether exactly this person answered a request. An alike name can be another person's, and gives no access [S1].
func (p Person) answered(q *driver.Request) bool {
	return slices.ContainsFunc(q.Log, func(e driver.RequestEntry) bool {
		return (e.Type == rules.EntryYes || e.Type == rules.EntryNo) && Sender(q, e).SameIdentity(p.Caller)
	})
}

// Get returns a request by the ID of its operation, or by its own ID in a tenant that the person answers for.
func (d *Desk) Get(ctx context.Context, by Person, id string) (Review, error) {
	by, err := reader(by)
	if err != nil {
		return Review{}, err
	}
	k, err := d.named(ctx, by, id)
	if err != nil {
		return Review{}, err
	}
	return d.review(by, k), nil
}

func (d *Desk) named(ctx context.Context, by Person, name string) (driver.Known, error) {
	if err := rules.CheckID("the request's ID", name); err != nil {
		return driver.Known{}, err
	}
	ids := []driver.OperationID{rules.GrantOperationID(d.identity, by.Tenant, name)}
	if id, err := rules.ParseID(name); err == nil { // first, so that no request with this name takes over another one's link
		ids = slices.Insert(ids, 0, id)
	}
	for _, id := range ids {
		if k, err := d.find(ctx, id); err != nil || d.sees(by, k) {
			return k, err
		}
	}
	return d.namedElsewhere(ctx, by, name)
}

// namedElsewhere returns the only request with this ID in the other tenants that a person answers for.
func (d *Desk) namedElsewhere(ctx context.Context, by Person, name string) (found driver.Known, _ error) {
	for _, tenant := range d.People().Tenants(by.Caller)[1:] {
		k, err := d.find(ctx, rules.GrantOperationID(d.identity, tenant, name))
		switch {
		case err != nil:
			return driver.Known{}, err
		case !d.sees(by, k):
		case found.Request != nil:
			return driver.Known{}, driver.Errorf(driver.ErrInvalid,
				"several tenants have a request %q; name it by its operation's ID, such as %s for the tenant %q, or %s for %q",
				name, found.Request.ID, found.Request.For.Tenant, k.Request.ID, tenant)
		default:
			found = k
		}
	}
	if found.Request == nil {
		return found, notFound()
	}
	return found, nil
}

// The limits of one page.
const (
	usualPage   = 50
	largestPage = 100
	mostReads   = 20 // of the store's pages, if the person sees few of their requests

	// mostDetails ends a page of large tool calls early. Clients read 64 MiB, and JSON can need six bytes for one.
	mostDetails = 2 << 20
)

// others begins the cursor of a page after the last waiting request.
const others = "others."

// List returns the requests that wait, and then the others, each the newest first.
func (d *Desk) List(ctx context.Context, by Person, f Filter) (list []Review, next string, err error) {
	by, err = reader(by)
	size, limits := cmp.Or(f.Limit, usualPage), rules.Limits{Kinds: f.Kinds}
	if size < 1 || size > largestPage {
		return nil, "", driver.Errorf(driver.ErrInvalid, "the limit is %d; it must be 1 to %d", size, largestPage)
	}
	if err != nil {
		return nil, "", err
	}
	if err := limits.Validate(); err != nil {
		return nil, "", err
	}
	next = f.Cursor
	details := 0
	for range mostReads {
		filter := d.selecting(by, limits, next)
		page, err := d.store.Requests(ctx, filter)
		if err != nil {
			return nil, "", err
		}
		prefix := strings.TrimSuffix(next, filter.Cursor)
		for _, k := range page.Items {
			if stage, _ := k.Stage(); (prefix == "" || stage != driver.StageWaiting) && d.sees(by, k) {
				details += len(k.Request.Intent.Details)
				if len(list) == size || details > mostDetails {
					return list, next, nil
				}
				list = append(list, d.review(by, k))
				next = prefix + driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}.Cursor()
			}
		}
		if next = prefix + page.Next; page.Next == "" && (prefix == others || f.Waiting) {
			return list, "", nil
		}
		next = cmp.Or(next, others)
	}
	return list, next, nil
}

// selecting returns what the store can select for a person. Only the desk knows the roles.
func (d *Desk) selecting(by Person, limits rules.Limits, cursor string) (f driver.RequestFilter) {
	if !by.Audits {
		limits.Tenants = d.People().Tenants(by.Caller)
	}
	if !by.Audits && !by.Answers {
		f.Principals = []string{by.Principal}
	}
	limits.Issuers = []string{d.identity.Realm}
	if limits = d.gate.Limits().Within(limits); len(limits.Issuers) == 0 {
		limits.Kinds = []string{}
	}
	f.Kinds, f.Tenants, f.Limit = limits.Kinds, limits.Tenants, largestPage+1
	if f.Cursor = strings.TrimPrefix(cursor, others); f.Cursor == cursor {
		f.Stage = driver.StageWaiting
	}
	return f
}

// review returns k's request as a person sees it.
func (d *Desk) review(by Person, k driver.Known) Review {
	q := k.Request
	v := Review{
		ID:               q.Use.Name,
		OperationID:      q.ID.String(),
		Status:           rules.RequestStatus(k),
		Kind:             q.Intent.Kind,
		Details:          []byte(cmp.Or(q.Ordered, q.Intent.Details)),
		For:              q.For.Principal,
		Tenant:           q.For.Tenant,
		IdentityProvider: q.For.IdentityProvider,
		Why:              q.Why,
		AskedAt:          q.AskedAt,
		AnswerBy:         q.AnswerBy,
		YourAnswer:       d.answerOf(by, k),
		DisplayNames:     d.displayNames(q),
		After:            q.After,
		CanceledAt:       q.CanceledAt,
	}
	v.Rule, v.People = d.applying(k)
	for _, yes := range d.counting(q, v.Rule) {
		v.Approved = append(v.Approved, yes.By)
	}
	for _, e := range rules.RequestEvents(k, v.Rule) {
		v.Events = append(v.Events, admin.Event(e))
	}
	switch o := k.Operation; {
	case v.Status == rules.RequestExpired:
		v.Reason = v.Events[len(v.Events)-1].Reason
	case o != nil && rules.SameAction(d.identity, k, q):
		v.Result, v.Reason = strings.ToValidUTF8(string(o.Result), "\ufffd"), o.Reason
		if o.Status != driver.Revoked {
			v.SettledAt = o.SettledAt
		}
	}
	switch r, err := d.mayAnswer(by, k); {
	case v.Status != rules.RequestWaiting:
	case v.YourAnswer != "":
		v.Note = "already approved by you"
	case err != nil && r.People > 0 && !r.askerCounts() && q.For.SameIdentity(by.Caller): // no right or role would help
		v.Note = ownRequest(by).Error()
	case err != nil:
		v.Note = err.Error()
	default:
		v.Seen = d.seen(q, r, by)
	}
	return v
}

// displayNames returns what people call the listed ones among those in a request's log, or nil.
func (d *Desk) displayNames(q *driver.Request) map[string]string {
	shown := map[string]string{}
	for _, e := range q.Log {
		name := d.People().DisplayName(Sender(q, e))
		if before, seen := shown[e.By]; seen && before != name { // namesakes must not get each other's display name
			name = ""
		}
		shown[e.By] = name
	}
	maps.DeleteFunc(shown, func(principal, name string) bool { return name == "" || name == principal })
	if len(shown) == 0 {
		return nil
	}
	return shown
}
