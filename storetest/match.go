package storetest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// awkwardDetails are details that a careless comparison confuses, or doesn't find.
func awkwardDetails() []string {
	return []string{
		credit().Details,
		strings.ToLower(credit().Details),
		`{"$é":"<b> & \"},\"Why\": \\ \n %_ ` + "\u2028\u007f😀" + `","Details":{"Why":"x"},"Why":1}`,
		`{"long":"` + strings.Repeat("x", 3*driver.BriefDetails) + `1"}`,
		`{"long":"` + strings.Repeat("x", 3*driver.BriefDetails) + `2"}`,
	}
}

// match returns the rows of ana's tenant and the tests' kind that fit p, by ID.
func (w *world) match(p driver.Pattern) ([]driver.Match, time.Time) {
	w.Helper()
	matcher, ok := w.b.(driver.Matcher)
	if !ok {
		w.Skipf("%T isn't a driver.Matcher", w.b)
	}
	if p.Tenants == nil {
		p.Tenants = []string{"other", ana().Tenant}
	}
	if p.Kinds == nil {
		p.Kinds = []string{"other", credit().Kind}
	}
	found, end, err := matcher.Match(w.Context(), p)
	w.must(err)
	return byID(found), end
}

func byID(list []driver.Match) []driver.Match {
	return slices.SortedFunc(slices.Values(list), func(a, b driver.Match) int { return bytes.Compare(a.ID[:], b.ID[:]) })
}

// matchOf returns the row under an ID as a store must find it.
func (w *world) matchOf(p driver.Pattern, id driver.OperationID) driver.Match {
	m, _ := p.Match(w.find(id))
	return m
}

// [Q13]
func matchedRequests(w *world) {
	p := driver.Pattern{Of: driver.AllRequests, Details: awkwardDetails(), Limit: 100}
	found, _ := w.match(p)
	w.equal("before the first rule", len(found), 0)
	w.guard()
	var ids []driver.OperationID
	for i, details := range p.Details {
		with := func(s *driver.Step, _ driver.Known) { s.Request.Intent.Details = details }
		ids = append(ids, w.consider(i, string(rune('a'+i)), with).Request.ID)
	}
	revoked := w.consider(0, "revoked", func(s *driver.Step, k driver.Known) {
		q := s.Request
		s.Revocation = &driver.Revocation{
			StoreID: s.StoreID, ID: q.ID, Use: q.Use, Intent: q.Intent, For: q.For, ExpiresAt: q.AnswerBy, By: "Bob",
		}
	})
	var want []driver.Match
	for _, id := range append(ids, revoked.Request.ID) {
		want = append(want, w.matchOf(p, id))
	}
	w.equal("who revoked", want[len(ids)].SettledBy, "Bob")
	found, end := w.match(p)
	w.equal("all details", found, byID(want))
	w.equal("their end", end.IsZero(), true)
	for i, details := range awkwardDetails()[1:] {
		p.Details = []string{"{}", details}
		found, _ = w.match(p)
		w.equal("one of the details", found, []driver.Match{w.matchOf(p, ids[i+1])})
	}
	w.matchesNothing(p)
}

func (w *world) matchesNothing(p driver.Pattern) {
	w.Helper()
	for _, other := range [][]string{{}, {"other"}} {
		tenants, kinds, details := p, p, p
		tenants.Tenants = other
		kinds.Kinds = other
		details.Details = other
		for _, p := range []driver.Pattern{tenants, kinds, details} {
			found, _ := w.match(p)
			w.equal(string(p.Of)+" of another tenant, kind, or intent", len(found), 0)
		}
	}
}

// [Q13]
func matchedOperations(w *world) {
	all := driver.Pattern{Of: driver.AllOperations, Details: awkwardDetails(), Limit: 100}
	var open []driver.Match
	for i, details := range all.Details {
		n := w.keyed(string(rune('a' + i)))
		n.Intent.Details = details
		open = append(open, w.matchOf(all, w.admit(n).ID))
	}
	settled := w.matchOf(all, w.settled("settled").ID)
	found, _ := w.match(all)
	w.equal("all operations", found, byID(append(open, settled)))
	w.matchesNothing(all)

	unsettled := driver.Pattern{Of: driver.UnsettledOperations, Details: all.Details, Since: w.now().Add(time.Hour), Limit: 1}
	found, end := w.match(unsettled)
	w.equal("the unsettled ones, whatever the period and the limit", found, byID(open))
	w.equal("their end", end.IsZero(), true)
	w.matchesNothing(unsettled)

	_, _, err := w.b.(driver.Matcher).Match(w.Context(), driver.Pattern{Limit: 1})
	w.class("a pattern of nothing", err, driver.ErrInvalid)
}

// matchedPeriods checks that adjacent periods have each row once, and that rows which don't fit count toward the limit.
func matchedPeriods(w *world) {
	names := []string{"first", "other", "third", "fourth"}
	check := func(of driver.Rows, write func(name, details string) driver.OperationID) {
		p := driver.Pattern{Of: of, Details: []string{credit().Details}, Limit: 2}
		var rows []driver.Match
		for _, name := range names {
			details := credit().Details
			if name == "other" {
				details = "{}"
			}
			rows = append(rows, w.matchOf(p, write(name, details)))
			if w.Advance != nil {
				w.Advance(time.Microsecond)
			}
		}
		if len(slices.CompactFunc(slices.Clone(rows), func(a, b driver.Match) bool { return a.At.Equal(b.At) })) < len(rows) {
			w.Skip("the store's clock is too coarse for this check")
		}
		for _, want := range []struct {
			found []driver.Match
			end   time.Time
		}{{rows[2:], rows[2].At}, {rows[:1], rows[0].At}, {}} {
			found, end := w.match(p)
			w.equal(string(of)+" before "+p.Before.String(), found, byID(want.found))
			w.equal("their end", end, want.end)
			p.Before = end
		}
		p.Since = rows[3].At
		found, end := w.match(p)
		w.equal(string(of)+" since a time", found, rows[3:])
		w.equal("their end", end.IsZero(), true)
	}
	check(driver.AllOperations, func(name, details string) driver.OperationID {
		n := w.keyed(name)
		n.Intent.Details = details
		return w.admit(n).ID
	})
	w.guard()
	check(driver.AllRequests, func(name, details string) driver.OperationID {
		return w.consider(0, name, func(s *driver.Step, _ driver.Known) { s.Request.Intent.Details = details }).Request.ID
	})
}

// screened checks that a store never rules out an action that another instance has just written under another ID [Q13].
func screened(w *world) {
	//lint:ignore SA1019 a store that still implements the interface must do so correctly
	screener, ok := w.b.(driver.Screener)
	if !ok {
		w.Skipf("%T isn't a driver.Screener", w.b)
	}
	unique := func(q *driver.Request) bool {
		found, end, err := screener.Screen(w.Context(), []*driver.Request{q}, 100)
		w.must(err)
		w.equal("the end of a few operations", end.IsZero(), true)
		return found[0]
	}
	ask := func(name, details string) *driver.Request {
		return w.consider(0, name, func(s *driver.Step, _ driver.Known) { s.Request.Intent.Details = details }).Request
	}
	w.settled("before the rule")
	w.guard()
	ask("early", `"early"`)
	alone := ask("alone", "{}")
	for tries := 0; tries < 500 && !unique(alone); tries++ { // a store can need many calls until it rules out anything
		time.Sleep(time.Millisecond)
	}
	w.equal("an action of an earlier request is unique", unique(ask("late", `"early"`)), false)
	w.equal("an action of an operation is unique", unique(ask("again", credit().Details)), false)
	for i, details := range awkwardDetails()[1:] {
		first := ask(fmt.Sprint("first-", i), details)
		unique(first)
		second := ask(fmt.Sprint("second-", i), details)
		w.equal("the first of two requests is unique", unique(first), false)
		w.equal("the second of two requests is unique", unique(second), false)
	}
}
