package desk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file decides what a person is told about the same action under other IDs, and when a yes must wait until the
// person has read that [Q13].

// ReasonSameAction is the reason of the ErrExpired for a yes whose person hasn't read the present warning.
const ReasonSameAction = "same_action"

// mostShown is how many rows a warning names.
const mostShown = 10

// warning is the result of a search for one request. It can be empty.
type warning struct {
	shown []driver.Known // the gravest first; Request is nil unless it has the action
	more  int
	since time.Time // see matches
}

// warnings returns the warning of each request, by its ID. It needs one search for all.
func (d *Desk) warnings(ctx context.Context, list []driver.Known) (map[driver.OperationID]*warning, error) {
	all := map[driver.OperationID]*warning{}
	if len(list) == 0 {
		return all, nil
	}
	var actions []action
	for _, k := range list {
		actions = append(actions, actionOf(k.Request))
	}
	found, err := d.search(ctx, actions, list[0].Now)
	if err != nil {
		return nil, err
	}
	read := map[driver.OperationID]driver.Known{}
	for _, k := range list {
		q := k.Request
		rows := maps.Clone(found.rows[actionOf(q)])
		delete(rows, q.ID)
		chosen := choose(slices.Collect(maps.Values(rows)))
		w := &warning{more: len(rows) - len(chosen), since: found.since}
		for _, id := range chosen {
			other, ok := read[id]
			if !ok {
				if other, err = d.find(ctx, id); err != nil {
					return nil, err
				}
				read[id] = other
			}
			w.add(other, actionOf(q))
		}
		slices.SortStableFunc(w.shown, func(a, b driver.Known) int { return cmp.Compare(weightOf(b), weightOf(a)) })
		all[q.ID] = w
	}
	return all, nil
}

// add shows what is known under an ID, unless that was erased or purged since the search.
func (w *warning) add(k driver.Known, a action) {
	if k.Request != nil && actionOf(k.Request) != a {
		k.Request = nil
	}
	if k.Request != nil || k.Operation != nil && k.Operation.Intent == a.intent {
		w.shown = append(w.shown, k)
	}
}

// choose returns the rows to show. It takes the newest of each sort in turn, so that an asker can't push a denial or a
// success out of the warning with many new requests.
func choose(rows []driver.Match) (chosen []driver.OperationID) {
	slices.SortFunc(rows, func(a, b driver.Match) int { return rules.NewestFirst(a.Position, b.Position) })
	type sort struct {
		status driver.Status
		lapsed bool // revoked, but not by a person who decides
	}
	taken := map[sort]int{}
	turn := map[driver.OperationID]int{}
	for _, m := range rows {
		s := sort{status: m.Status, lapsed: m.SettledBy == byAsker || m.SettledBy == byPawl}
		turn[m.ID] = taken[s]
		taken[s]++
	}
	slices.SortStableFunc(rows, func(a, b driver.Match) int { return cmp.Compare(turn[a.ID], turn[b.ID]) })
	for _, m := range rows[:min(len(rows), mostShown)] {
		chosen = append(chosen, m.ID)
	}
	return chosen
}

// weight says how much a row speaks against a yes. A person reads again only if a row is new, or weighs more than before.
// So an approved request can start and end without that.
type weight uint8

// seen has these numbers.
const (
	undecided weight = 0 // it waits, has expired, or its asker withdrew it
	failed    weight = 1 // it can still turn out to be a success
	decided   weight = 2 // a person stopped it, or it has happened or can happen
)

func statusOf(k driver.Known) string {
	if k.Request == nil {
		return k.Operation.Status.String()
	}
	return rules.RequestStatus(k)
}

func weightOf(k driver.Known) weight {
	switch statusOf(k) {
	case rules.RequestWaiting, rules.RequestExpired:
		return undecided
	case rules.RequestWithdrawn:
		if rules.LastEntry(k.Request).Type == rules.EntryWithdrawn { // otherwise, an operator revoked it
			return undecided
		}
	case driver.Failed.String():
		return failed
	}
	return decided
}

func positionOf(k driver.Known) driver.Position {
	if k.Request == nil {
		return driver.Position{At: k.Operation.CreatedAt, ID: k.Operation.ID}
	}
	return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}
}

// splitSeen returns the part of seen that names the request, and the marks of the rows that its warning showed. A
// damaged value stays whole, and so names no request.
func splitSeen(seen string) (request string, marks []string) {
	parts := strings.SplitN(seen, ".", 3)
	if len(parts) < 3 || parts[2] == "" || len(parts[2])%markSize != 0 || len(parts[2]) > mostShown*markSize {
		return seen, nil
	}
	for mark := range slices.Chunk([]byte(parts[2]), markSize) {
		marks = append(marks, string(mark))
	}
	return parts[0] + "." + parts[1], marks
}

// hasRead reports whether the person who sends seen knows all of a warning.
func (d *Desk) hasRead(by Person, seen string, w *warning) bool {
	if w == nil { // no search
		return false
	}
	request, marks := splitSeen(seen)
	var newestRead time.Time
	var unmarked []driver.Known
	for _, k := range w.shown {
		shownAs := func(was weight) bool { return slices.Contains(marks, d.mark(request, positionOf(k).ID, was)) }
		now := weightOf(k)
		switch {
		case shownAs(decided):
		case shownAs(failed):
			if now > failed {
				return false
			}
		case shownAs(undecided):
			if now > undecided && (k.Request == nil || !by.answered(k.Request)) { // a person knows their own answers
				return false
			}
		default:
			unmarked = append(unmarked, k)
			continue
		}
		if at := positionOf(k).At; at.After(newestRead) {
			newestRead = at
		}
	}
	// A full warning has the newest row, and only counts some older ones. Those can take another's place later.
	return !slices.ContainsFunc(unmarked, func(k driver.Known) bool {
		return len(marks) < mostShown || positionOf(k).At.After(newestRead)
	})
}

func unread(by Person, q *driver.Request) error {
	return &driver.Error{Class: driver.ErrExpired, Reason: ReasonSameAction, Text: fmt.Sprintf(
		"the same action as that of %q was asked for or decided under another ID, and %q hasn't seen that, "+
			"so nothing was answered; read the request again", q.Use.Name, by.Principal)}
}

// warn adds a warning to the review of a person who can answer.
func (d *Desk) warn(v *Review, by Person, w *warning) {
	v.SearchedSince = w.since
	v.MoreSameAction = w.more
	if len(w.shown) == 0 {
		return
	}
	var marks []string
	for _, k := range w.shown {
		marks = append(marks, d.mark(v.Seen, positionOf(k).ID, weightOf(k)))
		v.SameAction = append(v.SameAction, d.sameAction(by, k))
	}
	slices.Sort(marks) // so that seen stays the same if the rows only change places
	v.Seen += "." + strings.Join(marks, "")
	v.Note = sentence(v.SameAction, w.more) // released commands print this field, and no new one
}

// sameAction returns what a person may know of a row [S1].
func (d *Desk) sameAction(by Person, k driver.Known) admin.SameAction {
	same := admin.SameAction{Status: statusOf(k)}
	var whole admin.SameAction
	readable := false
	if q := k.Request; q != nil {
		log := rules.RequestLog(k)
		last := log[len(log)-1]
		same.At = cmp.Or(q.ApprovedAt, q.AskedAt)
		whole = admin.SameAction{ID: q.Use.Name, For: q.For.Principal}
		switch same.Status {
		case rules.RequestDenied:
			whole.By = last.By
		case rules.RequestExpired:
			same.At = last.At
			whole.Reason = last.Why
		}
		readable = d.sees(by, k)
	}
	o := k.Operation
	if k.Request == nil {
		whole.For = o.Caller.Principal
		readable = by.audits(o.Caller.Tenant) || o.Caller.SameIdentity(by.Caller)
	}
	if o != nil && same.Status != rules.RequestExpired && (k.Request == nil || rules.SameAction(d.identity, k, k.Request)) {
		same.At = cmp.Or(o.SettledAt, o.CreatedAt)
		same.Resolved = o.Status != driver.Revoked && o.SettledBy != ""
		whole.Reason = o.Reason
		if whole.By == "" && by.audits(o.Caller.Tenant) && o.SettledBy != byAsker {
			whole.By = o.SettledBy
		}
	}
	if readable {
		same.ID = whole.ID
		same.OperationID = positionOf(k).ID.String()
		same.For = whole.For
		same.By = whole.By
		same.Reason = whole.Reason
	}
	return same
}

// sentence returns a warning for a program that shows only text.
func sentence(list []admin.SameAction, more int) string {
	var parts []string
	for _, same := range list {
		part := rules.DescribeSame(cmp.Or(same.ID, same.OperationID), same.Status, same.Resolved, same.By)
		parts = append(parts, part+" ("+same.At.UTC().Format("2006-01-02 15:04 UTC")+")")
	}
	if more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return "WARNING: the same action exists under another ID: " + strings.Join(parts, "; ")
}
