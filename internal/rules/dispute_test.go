package rules

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func TestDisputeIsOpenUntilAnOperatorHasSeenAllOfIt(t *testing.T) { // [A24]
	start := time.Unix(1_800_000_000, 0)
	later := start.Add(time.Hour)
	late := driver.Entry{Type: EntryObservation, Outcome: "succeeded", Effect: EffectApplied}
	resolution := driver.Entry{Type: EntryResolution, Outcome: "succeeded", Effect: EffectApplied}
	repair := driver.Entry{Type: EntryResolution, Outcome: "succeeded", Effect: EffectLogged}
	paidAt := func(at time.Time) *Link {
		paid := driver.Known{Operation: &driver.Operation{Status: driver.Succeeded, SettledAt: at}}
		return &Link{RevisionRecord: RevisionRecord{Known: paid}}
	}
	for name, c := range map[string]struct {
		log              []driver.Entry
		dropped          bool // the log is full, and has only counted a report
		other            *Link
		isOpen, isClosed bool
	}{
		"a late success":            {log: []driver.Entry{late}, isOpen: true},
		"a resolution":              {log: []driver.Entry{resolution}},
		"beside another revision":   {log: []driver.Entry{resolution}, other: &Link{}, isOpen: true},
		"a repair":                  {log: []driver.Entry{late, repair}, other: paidAt(start), isClosed: true},
		"a later payment":           {log: []driver.Entry{late, repair}, other: paidAt(later), isOpen: true},
		"a report that was dropped": {log: []driver.Entry{late, repair}, dropped: true, isOpen: true},
	} {
		op := driver.Operation{Status: driver.Succeeded, Marks: driver.Contradicted}
		for i := range c.log {
			op.Entries++
			c.log[i].Number = op.Entries
			c.log[i].At = start.Add(time.Duration(i) * time.Minute)
		}
		if c.dropped {
			op.Entries++
		}
		if d := DisputeOf(op, c.log, c.other); d.IsOpen != c.isOpen || d.IsClosed() != c.isClosed {
			t.Errorf("%s: got %+v", name, d)
		}
	}
}

func TestOwnRequestOutsideTheLimitsIsNotReadable(t *testing.T) { // [S1]
	alice := driver.Caller{Principal: "alice"}
	request := &driver.Request{For: alice, Intent: driver.Intent{Kind: "a"}}
	record := RevisionRecord{Known: driver.Known{Request: request}}
	for kind, want := range map[string]bool{"a": true, "b": false} {
		if got := (View{Limits: Limits{Kinds: []string{kind}}}).CanRead(record, alice); got != want {
			t.Errorf("with the kind %s, got %v", kind, got)
		}
	}
}
