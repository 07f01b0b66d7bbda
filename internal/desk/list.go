package desk

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Filter is an approvals.Filter.
type Filter struct {
	Waiting    bool
	Kinds      []string
	Cursor     string
	Limit      int
	Answerable bool
	Status     string
	For        string
	Search     string
	Order      string
}

// ByExpiry is approvals.ByExpiry.
const ByExpiry = "expiry"

// Counts is an approvals.Counts.
type Counts struct {
	Waiting    int
	Answerable int
	Kinds      map[string]int
}

// Page is one page of requests.
type Page struct {
	Reviews []Review
	Next    string
	Counts  *Counts // nil unless the page had to read all requests that wait
}

// The limits of one page.
const (
	usualPage   = 50
	largestPage = 100
	storePage   = 200 // if all requests are read; each can have 128 KiB of details

	// mostRead ends a page early, if the person sees few of the requests that were read.
	mostRead = 2000

	// mostDetails ends a page of large tool calls early. Clients read 64 MiB, and JSON can need six bytes for one.
	mostDetails = 2 << 20

	// keptDetails is the size of the largest details that stay in memory while all waiting requests are sorted.
	keptDetails = 4 << 10

	mostWords = 10 // of a search
)

// The beginnings of cursors. One without them is among the waiting requests, the newest first.
const (
	others   = "others." // after the last waiting request
	expiring = "expiry." // among the waiting requests, by expiry
)

// selection is a person's filter, after it was checked.
type selection struct {
	Filter
	by    Person
	words []string // of the search, in lowercase
}

func selectionOf(by Person, f Filter) (selection, error) {
	s := selection{Filter: f, words: strings.Fields(strings.ToLower(f.Search))}
	s.Limit = cmp.Or(f.Limit, usualPage)
	s.Waiting = f.Waiting || f.Answerable || f.Status == rules.RequestWaiting
	switch {
	case s.Limit < 1 || s.Limit > largestPage:
		return s, invalid("the limit is %d; it must be 1 to %d", s.Limit, largestPage)
	case f.Order != "" && f.Order != ByExpiry:
		return s, invalid("the order is %.40q; it can only be %s", f.Order, ByExpiry)
	case f.Status != "" && !slices.Contains(rules.RequestStatuses(), f.Status):
		return s, invalid("the status is %.40q; it must be one of %s", f.Status, strings.Join(rules.RequestStatuses(), ", "))
	case s.Waiting && f.Status != "" && f.Status != rules.RequestWaiting:
		return s, invalid("a request with the status %s doesn't wait for an answer; leave out one of the two filters", f.Status)
	case len(s.words) > mostWords:
		return s, invalid("the search has %d words; at most %d are possible", len(s.words), mostWords)
	}
	if err := rules.CheckText("the search", f.Search); err != nil {
		return s, err
	}
	if err := rules.CheckOptionalID("the asker's principal", f.For); err != nil {
		return s, err
	}
	var err error
	if s.by, err = reader(by); err != nil {
		return s, err
	}
	return s, rules.Limits{Kinds: f.Kinds}.Validate()
}

// selects reports whether the person sees a request, and whether it fits all of the filter except Answerable.
// A search looks only at what the person can read [S1].
func (d *Desk) selects(s selection, k driver.Known) bool {
	q := k.Request
	if !d.sees(s.by, k) || s.Status != "" && s.Status != rules.RequestStatus(k) {
		return false
	}
	if len(s.words) == 0 {
		return true
	}
	text := strings.ToLower(strings.Join([]string{
		q.Use.Name, q.For.Principal, d.displayNames(q, nil)[q.For.Principal], reasonOf(q), q.Intent.Kind, q.Intent.Details,
	}, "\n"))
	for _, word := range s.words {
		// Details are JSON. An operation's ID must be whole, because its digits would match many a ticket's number.
		inJSON := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word)
		if !strings.Contains(text, word) && !strings.Contains(text, inJSON) && word != q.ID.String() {
			return false
		}
	}
	return true
}

// selecting returns what the store can select for a person. Only the desk knows the roles.
func (d *Desk) selecting(s selection) (f driver.RequestFilter) {
	limits := rules.Limits{Kinds: s.Kinds, Issuers: []string{d.identity.Realm}}
	if !s.by.Audits {
		limits.Tenants = d.People().Tenants(s.by.Caller)
	}
	if s.For != "" {
		f.Principals = []string{s.For}
	} else if !s.by.Audits && !s.by.Answers {
		f.Principals = []string{s.by.Principal}
	}
	if limits = d.gate.Limits().Within(limits); len(limits.Issuers) == 0 {
		limits.Kinds = []string{}
	}
	f.Kinds = limits.Kinds
	f.Tenants = limits.Tenants
	return f
}

// page collects the requests of one page.
type page struct {
	size    int
	list    []driver.Known
	details int
	next    string
}

// add reports whether the page has room for a request. cursor is that of the requests after it.
func (p *page) add(k driver.Known, cursor string) bool {
	p.details += len(k.Request.Intent.Details)
	if len(p.list) == p.size || p.details > mostDetails {
		return false
	}
	p.list = append(p.list, k)
	p.next = cursor
	return true
}

// List returns the requests that wait, and then the others. Unless the filter has an order, the newest come first.
func (d *Desk) List(ctx context.Context, by Person, f Filter) (Page, error) {
	s, err := selectionOf(by, f)
	if err != nil {
		return Page{}, err
	}
	p := &page{size: s.Limit, next: f.Cursor}
	if p.next == "" && s.Status != "" && !s.Waiting {
		p.next = others
	}
	var result Page
	if s.Order == ByExpiry && !strings.HasPrefix(p.next, others) {
		result.Counts, err = d.fillByExpiry(ctx, s, p)
	}
	if err == nil && (s.Order == "" || strings.HasPrefix(p.next, others)) {
		err = d.fillNewestFirst(ctx, s, p)
	}
	if err != nil {
		return Page{}, err
	}
	result.Next = p.next
	result.Reviews, err = d.reviews(ctx, s.by, p.list...)
	return result, err
}

// fillNewestFirst reads a limited number of requests, so it can leave a page short.
func (d *Desk) fillNewestFirst(ctx context.Context, s selection, p *page) error {
	wanted := d.selecting(s)
	if (rules.Limits{Tenants: wanted.Tenants, Kinds: wanted.Kinds}).AllowsNothing() {
		_, err := driver.ParseCursor(strings.TrimPrefix(p.next, others))
		p.next = ""
		return err
	}
	budget := rules.ScanBudget{Rows: mostRead}
	from := p.next // the store's cursor can name another tenant's request, so it must not become the page's [S1]
	for {
		filter, prefix := indexedPart(wanted), others
		if !strings.HasPrefix(from, others) {
			filter, prefix = wanted, ""
			filter.Stage = driver.StageWaiting
		}
		filter.Limit = largestPage + 1
		filter.Cursor = strings.TrimPrefix(from, others)
		read, err := d.store.Requests(ctx, filter)
		if err != nil {
			return err
		}
		for _, k := range read.Items {
			position := driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}
			fits := fitsFilter(wanted, k.Request)
			if cursor := budget.Spend(position, fits); cursor != "" {
				p.next = prefix + cursor
				return nil
			}
			stage, _ := k.Stage()
			listed := prefix == others && stage == driver.StageWaiting // among the waiting ones
			if listed || !fits || !d.selects(s, k) || s.Answerable && !d.wantsAnswer(s.by, k) {
				continue
			}
			if !p.add(k, prefix+position.Cursor()) {
				return nil
			}
		}
		switch {
		case read.Next != "":
			from = prefix + read.Next
		case prefix == others || s.Waiting:
			p.next = ""
			return nil
		default:
			p.next, from = others, others
			budget = rules.ScanBudget{Rows: max(1, budget.Rows)} // its last position is from another list
		}
	}
}

// indexedPart returns the most selective field of a filter. Each field has its own index. With a second one, the store could read
// any number of requests that it doesn't return.
func indexedPart(f driver.RequestFilter) driver.RequestFilter {
	onlyDefaultTenant := slices.Equal(f.Tenants, []string{""}) // which often has all requests
	switch {
	case f.Principals != nil:
		return driver.RequestFilter{Principals: f.Principals}
	case f.Kinds != nil && (f.Tenants == nil || onlyDefaultTenant):
		return driver.RequestFilter{Kinds: f.Kinds}
	}
	return driver.RequestFilter{Tenants: f.Tenants}
}

func fitsFilter(f driver.RequestFilter, q *driver.Request) bool {
	return rules.Includes(f.Principals, q.For.Principal) && rules.Includes(f.Tenants, q.For.Tenant) &&
		rules.Includes(f.Kinds, q.Intent.Kind)
}

// place is where a waiting request is in the order by expiry.
type place struct {
	due     time.Time
	askedAt time.Time
	id      driver.OperationID
}

func (p place) compare(other place) int {
	return cmp.Or(p.due.Compare(other.due), p.askedAt.Compare(other.askedAt), bytes.Compare(p.id[:], other.id[:]))
}

func (p place) cursor() string {
	return expiring + driver.Position{At: p.due, ID: p.id}.Cursor() + "." + driver.Position{At: p.askedAt}.Cursor()
}

// parsePlace returns the place before the first request if the cursor is empty.
func parsePlace(cursor string) (place, error) {
	if cursor == "" {
		return place{}, nil
	}
	rest, marked := strings.CutPrefix(cursor, expiring)
	first, second, _ := strings.Cut(rest, ".")
	due, wrongFirst := driver.ParseCursor(first)
	asked, wrongSecond := driver.ParseCursor(second)
	if !marked || first == "" || second == "" || wrongFirst != nil || wrongSecond != nil {
		return place{}, invalid("%.100q isn't a cursor for this order; use the one that came with the previous page", cursor)
	}
	return place{due: due.At, askedAt: asked.At, id: due.ID}, nil
}

// queued is a waiting request.
type queued struct {
	place
	toolCall bool
	known    driver.Known // zero if the details are large
}

// fillByExpiry reads all requests that wait, because no index has their deadlines.
func (d *Desk) fillByExpiry(ctx context.Context, s selection, p *page) (*Counts, error) {
	after, err := parsePlace(p.next)
	if err != nil {
		return nil, err
	}
	var queue []queued
	counts, err := d.count(ctx, s, func(k driver.Known) {
		q := k.Request
		item := queued{place: place{due: q.AnswerBy, askedAt: q.AskedAt, id: q.ID}, toolCall: rules.IsToolKind(q.Intent.Kind)}
		if len(q.Intent.Details) <= keptDetails {
			item.known = k
		}
		queue = append(queue, item)
	})
	if err != nil {
		return nil, err
	}
	sortByExpiry(queue)
	for _, item := range queue {
		if item.compare(after) <= 0 {
			continue
		}
		k := item.known
		if k.Request == nil {
			if k, err = d.find(ctx, item.id); err != nil {
				return nil, err
			}
		}
		if stage, _ := k.Stage(); stage == driver.StageWaiting && !p.add(k, item.cursor()) {
			return &counts, nil
		}
	}
	p.next = others
	if s.Waiting {
		p.next = ""
	}
	return &counts, nil
}

// sortByExpiry puts the request first that expires first. A tool call can need an earlier one, so the earlier one is due
// no later, and tool calls keep the order of asking. The queue must have the newest request first.
func sortByExpiry(queue []queued) {
	var due time.Time // of the most urgent among the later tool calls
	for i, item := range queue {
		if !item.toolCall {
			continue
		}
		if due.IsZero() || item.due.Before(due) {
			due = item.due
		}
		queue[i].due = due
	}
	slices.SortFunc(queue, func(a, b queued) int { return a.compare(b.place) })
}

// Count counts all waiting requests that a person sees and that fit a filter.
func (d *Desk) Count(ctx context.Context, by Person, f Filter) (Counts, error) {
	s, err := selectionOf(by, f)
	if err != nil {
		return Counts{}, err
	}
	return d.count(ctx, s, func(driver.Known) {})
}

// count also calls visit for each waiting request that fits the whole filter, the newest first.
func (d *Desk) count(ctx context.Context, s selection, visit func(driver.Known)) (Counts, error) {
	counts := Counts{Kinds: map[string]int{}}
	filter := d.selecting(s)
	filter.Stage = driver.StageWaiting
	err := d.each(ctx, filter, func(k driver.Known) error {
		if !d.selects(s, k) {
			return nil
		}
		counts.Waiting++
		counts.Kinds[k.Request.Intent.Kind]++
		answerable := d.wantsAnswer(s.by, k)
		if answerable {
			counts.Answerable++
		}
		if answerable || !s.Answerable {
			visit(k)
		}
		return nil
	})
	if err != nil {
		return Counts{}, err
	}
	return counts, nil
}

// each is like eachInStore, but skips the requests that are outside the gate's limits.
func (d *Desk) each(ctx context.Context, filter driver.RequestFilter, visit func(driver.Known) error) error {
	return d.eachInStore(ctx, filter, func(k driver.Known) error {
		if !d.within(k.Request) {
			return nil
		}
		return visit(k)
	})
}

// eachInStore calls visit for all requests that match a filter, newest first. It works without a gate.
func (d *Desk) eachInStore(ctx context.Context, filter driver.RequestFilter, visit func(driver.Known) error) error {
	filter.Limit = storePage
	for {
		reading, cancel := context.WithTimeout(ctx, d.identity.Timings.StoreCallTimeout)
		page, err := d.store.Requests(reading, filter)
		cancel()
		if err != nil {
			return err
		}
		for _, k := range page.Items {
			if err := visit(k); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		filter.Cursor = page.Next
	}
}
