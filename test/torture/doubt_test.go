//go:build linux

package torture

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
)

// This file checks operations that need reconciliation, or failed as never started, although the bank never received a
// call. An injected fault must explain each of them.

// doubtCause says why Pawl couldn't know that it made no call.
type doubtCause string

const (
	noKnownCause   doubtCause = "false doubt"
	ownerKilled    doubtCause = "its owner was killed"
	ownerSuspended doubtCause = "its owner was suspended"
	serverDown     doubtCause = "its owner's server was away"
	storeDown      doubtCause = "the store was away"
	noDoubt        doubtCause = ""
	otherDoubts               = "other uncalled operations"
	neverStarted              = "never started"
)

// reportWindow is the end of a lease in which an owner must reach the store: the time for one read and one write.
const reportWindow = 2 * time.Second

// Record is an operation as the store has it.
type Record struct {
	Row driver.Operation
	Log []driver.Entry
}

// Note is an event that an instance reports about an order.
type Note struct {
	Order    string // its name, or its operation's ID
	Instance string
	At       time.Time
	Type     pawl.EventType
	Owns     bool // The instance has just become the owner.
	Text     string
}

// ownership is the time from an admission or takeover until the next takeover, on the store's clock.
type ownership struct {
	fence       uint64 // zero for the admission
	byRequest   bool   // A request took the operation over, of which its instance has no event.
	from, until time.Time
}

// owner is an instance that may have held an ownership.
type owner struct {
	instance string
	since    time.Time // It ran at this time.
}

// uncalledRecord returns the order's record if Pawl gave it up, and the bank never got a call.
func (o *order) uncalledRecord() *Record {
	for _, e := range slices.Backward(o.history) {
		if e.verb != readStore || e.State == unanswered || e.State == absent {
			continue
		}
		gaveUp := e.State == escalated || e.State == failed && strings.Contains(e.Text, neverStarted)
		if gaveUp && o.records.calls+e.Rows == 0 {
			return e.Record
		}
		break
	}
	return nil
}

// findCause returns the injected fault, if any, that explains why Pawl gave up on an uncalled order.
func (o *order) findCause(faultLog *timeline, lease func(instance string) time.Duration) doubtCause {
	record := o.uncalledRecord()
	if record == nil {
		return noDoubt
	}
	var causes []doubtCause
	suspects := o.possiblePermitHolders(record)
	for _, s := range suspects {
		for _, candidate := range o.owners(s, faultLog.clockLag) {
			cause := faultLog.findFault(candidate, s, lease(candidate.instance))
			if cause != noDoubt {
				causes = append(causes, cause)
				break
			}
		}
	}
	// One faulted owner with a call permit causes doubt. An operation never starts only if faults hit all of its
	// owners.
	if causes == nil || record.Row.Status == driver.Failed && len(causes) < len(suspects) {
		return noKnownCause
	}
	return causes[0]
}

// possiblePermitHolders returns the ownerships that may have an outstanding call permit. The row identifies the
// ownership, unless a report cleared that field. After a late "not sent", the log identifies it.
func (o *order) possiblePermitHolders(record *Record) []ownership {
	var all []ownership
	current := ownership{from: record.Row.CreatedAt}
	permitted := record.Row.Permitted
	for _, e := range record.Log {
		if record.Row.Permitted == 0 && e.Type == "report" && e.Outcome == "not sent" && e.Fence < current.fence {
			permitted = e.Fence
		}
		if e.Type == "takeover" {
			current.until = e.At
			all = append(all, current)
			current = ownership{fence: e.Fence, byRequest: e.Source == "request", from: e.At}
		}
	}
	if all == nil {
		return nil // The first owner gave up by itself.
	}
	if permitted != 0 {
		i := slices.IndexFunc(all, func(s ownership) bool { return s.fence == permitted })
		return []ownership{all[max(i, 0)]}
	}
	i := slices.IndexFunc(o.notes, func(n Note) bool { return n.Type == pawl.EventLookup })
	if i < 0 {
		return all
	}
	firstLookup := o.notes[i].At.Add(clockStep)
	return slices.DeleteFunc(all, func(s ownership) bool { return s.until.After(firstLookup) })
}

// owners returns the instance that reported holding an ownership. If none did, it returns every instance that may have
// written the row without receiving the confirmation.
func (o *order) owners(s ownership, clockLag time.Duration) (possible []owner) {
	from, until := s.from.Add(-clockStep), s.until.Add(-clockStep) // The store's clock is ahead by up to clockStep.
	admission := s.fence == 0
	for _, n := range o.notes {
		admitted := admission && n.Type == pawl.EventAdmission
		tookOver := !admission && n.Type == pawl.EventTakeover && n.At.After(from) && n.At.Before(until)
		if n.Owns && (admitted || tookOver) {
			return []owner{{instance: n.Instance, since: n.At}}
		}
	}
	sent := from.Add(-slowestWrite)
	for _, e := range o.history {
		calledAt := o.begun.Add(e.from)
		switch {
		case e.verb != execute || calledAt.After(s.from.Add(clockLag)):
		case admission && e.First:
			return []owner{{instance: e.instance, since: calledAt}}
		case e.instance == clientName, s.byRequest, admission && e.State == unanswered:
			// The client doesn't report what it admitted.
			possible = append(possible, owner{instance: e.instance, since: later(calledAt, sent)})
		}
	}
	if admission && o.needsApproval() { // Each instance starts approved actions.
		for _, name := range []string{libraryA, libraryB, clientName} {
			possible = append(possible, owner{instance: name, since: sent})
		}
	}
	return possible
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// findFault returns the fault that kept an owner from recording that it made no call. A fault that ended before
// reportWindow doesn't count, nor do slow commits, load, short suspensions, or broken connections.
func (t *timeline) findFault(o owner, s ownership, lease time.Duration) doubtCause {
	windowStart := s.from.Add(lease - clockStep - reportWindow)
	// A call permit can renew the lease before it ends. If recovery comes later than that, the rest doesn't count.
	if end := s.from.Add(2 * lease); end.Before(s.until) {
		s.until = end
	}
	switch {
	case t.has(ownerKilled, o.instance, o.since, s.until):
		return ownerKilled
	case windowStart.After(s.until): // It gave the operation back, so it reached the store.
		return noDoubt
	case t.has(ownerSuspended, o.instance, windowStart, s.until):
		return ownerSuspended
	case t.has(storeDown, "", windowStart, s.until):
		return storeDown
	case o.instance != clientName:
		return noDoubt
	case t.has(serverDown, serveName, windowStart, s.until), t.has(ownerSuspended, serveName, windowStart, s.until):
		return serverDown
	}
	return noDoubt
}

// evidence returns the row, its log, the instances' notes, and the faults of the time.
func (o *order) evidence(faultLog *timeline) string {
	var b strings.Builder
	record := o.uncalledRecord()
	row := record.Row
	fmt.Fprintf(&b, "%s\noperation %s was admitted at %s: %s, %q, fence %d, permitted %d, standing %d",
		o.formatHistory(),
		row.ID, row.CreatedAt.Local().Format(clockFormat),
		row.Status, row.Reason, row.Fence, row.Permitted, row.Permits)
	end := row.CreatedAt
	for _, e := range record.Log {
		end = e.At
		fmt.Fprintf(&b, "\n  log  %s %s by %s, fence %d: %s %q",
			e.At.Local().Format(clockFormat), e.Type, e.Source, e.Fence, e.Outcome, e.Reason)
	}
	for _, n := range o.notes {
		fmt.Fprintf(&b, "\n  note %s %s: %s %s", n.At.Format(clockFormat), n.Instance, n.Type, n.Text)
	}
	for _, h := range faultLog.between(o.begun, end) {
		fmt.Fprintf(&b, "\n  harm %s to %s %s %s",
			h.from.Format(clockFormat), h.until.Format(clockFormat), h.what, h.instance)
	}
	return b.String()
}

// The operation's admission gets no response at second 0, and its lease expires at second 10.
func TestDoubtRequiresAnExplainingFault(t *testing.T) {
	start := time.Now()
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	faultAt := func(what doubtCause, instance string, from, until int) period {
		return period{what: what, instance: instance, from: at(from), until: at(until)}
	}
	for name, c := range map[string]struct {
		via   string
		fault period
		notes []Note
		want  doubtCause
	}{
		"no harm":             {via: libraryA, want: noKnownCause},
		"killed":              {via: libraryA, fault: faultAt(ownerKilled, libraryA, 1, 1), want: ownerKilled},
		"killed earlier":      {via: libraryA, fault: faultAt(ownerKilled, libraryA, -1, -1), want: noKnownCause},
		"killed later":        {via: libraryA, fault: faultAt(ownerKilled, libraryA, 12, 12), want: noKnownCause},
		"another one killed":  {via: libraryA, fault: faultAt(ownerKilled, libraryB, 1, 1), want: noKnownCause},
		"suspended":           {via: libraryA, fault: faultAt(ownerSuspended, libraryA, 0, 11), want: ownerSuspended},
		"store away":          {via: libraryA, fault: faultAt(storeDown, "", 0, 9), want: storeDown},
		"store back in time":  {via: libraryA, fault: faultAt(storeDown, "", 0, 6), want: noKnownCause},
		"server away":         {via: clientName, fault: faultAt(serverDown, serveName, 0, 9), want: serverDown},
		"server back in time": {via: clientName, fault: faultAt(serverDown, serveName, 0, 2), want: noKnownCause},
		"server not needed":   {via: libraryA, fault: faultAt(serverDown, serveName, 0, 9), want: noKnownCause},
		"a rival killed": {
			via:   libraryA,
			fault: faultAt(ownerKilled, libraryA, 1, 1),
			notes: []Note{{Instance: libraryB, At: start, Type: pawl.EventAdmission, Owns: true}},
			want:  noKnownCause,
		},
	} {
		record := &Record{
			Row: driver.Operation{CreatedAt: start, Status: driver.NeedsReconciliation, Permitted: 1},
			Log: []driver.Entry{{Type: "takeover", Fence: 2, At: at(10)}},
		}
		o := &order{begun: start, notes: c.notes, history: []event{
			{verb: execute, instance: c.via},
			{verb: readStore, Answer: Answer{State: escalated, Record: record}},
		}}
		faultLog := &timeline{periods: []period{c.fault}}
		lease := func(string) time.Duration { return 10 * time.Second }
		if got := o.findCause(faultLog, lease); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		o.records.calls++
		if got := o.findCause(faultLog, lease); got != noDoubt {
			t.Errorf("%s: got %q for an operation that was called", name, got)
		}
	}
}

// TestDoubtAfterTakeoverByRequest has an owner that gave its operation back, and took it over again at second 5.
func TestDoubtAfterTakeoverByRequest(t *testing.T) {
	start := time.Now()
	record := &Record{
		Row: driver.Operation{CreatedAt: start, Status: driver.NeedsReconciliation, Permitted: 2},
		Log: []driver.Entry{
			{Type: "takeover", Source: "request", Fence: 2, At: start.Add(5 * time.Second)},
			{Type: "takeover", Source: "recovery", Fence: 3, At: start.Add(15 * time.Second)},
		},
	}
	o := &order{begun: start, history: []event{
		{verb: execute, instance: libraryA},
		{verb: readStore, Answer: Answer{State: escalated, Record: record}},
	}}
	kill := start.Add(6 * time.Second)
	for killed, want := range map[string]doubtCause{libraryA: ownerKilled, libraryB: noKnownCause} {
		faultLog := &timeline{periods: []period{{what: ownerKilled, instance: killed, from: kill, until: kill}}}
		if got := o.findCause(faultLog, func(string) time.Duration { return 10 * time.Second }); got != want {
			t.Errorf("%s was killed: got %q, want %q", killed, got, want)
		}
	}
}

func TestLateNotSentIdentifiesThePermitHolder(t *testing.T) {
	record := &Record{Log: []driver.Entry{
		{Type: "takeover", Fence: 2},
		{Type: "takeover", Fence: 3},
		{Type: "report", Fence: 2, Outcome: "not sent"},
	}}
	if got := new(order).possiblePermitHolders(record); len(got) != 1 || got[0].fence != 2 {
		t.Errorf("got %+v, want only the owner with the fencing token 2", got)
	}
}
