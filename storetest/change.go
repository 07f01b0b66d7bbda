package storetest

import (
	"errors"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func changeChecks() checks {
	return checks{
		"C-E9 a change keeps each field, and its log":       changeKeepsFields,
		"a change writes also beside an error":              changeBesideError,
		"C-E4 changes of one operation run one by one":      changesAreSerial,
		"C-D16 a decision gets the time after its lock":     timeAfterLock,
		"the short report writes what rules.Report decides": shortReport,
		"the short report refuses what isn't a normal life": shortReportRefuses,
	}
}

func changeKeepsFields(w *world) {
	o := w.admit(w.keyed("order-17"))
	want := o
	want.Status, want.Result, want.Reason = driver.Succeeded, []byte("\x00\xff{\"b\": 1,  \"a\":2}\n\x00"), "Añá\n'said' \\ no 🎫"
	want.SettledAt, want.SettledBy = o.CreatedAt.Add(time.Microsecond), "Bob Ö"
	want.Fence, want.Takeovers, want.Standing, want.Permitted = 1<<40, 7, 2001, 1<<33
	want.OwnedSince, want.LeaseUntil, want.RecoverAt = o.CreatedAt.Add(2), o.CreatedAt.Add(3*time.Hour), time.Time{}
	want.OwnedSince = want.OwnedSince.Truncate(time.Microsecond)
	want.Marks, want.Entries = driver.Contradicted|driver.Diverged|driver.Mismatched, 12_345
	entries := []driver.Entry{
		{Number: 1, At: o.CreatedAt, Type: "observation", Fence: 1 << 40, Source: "wébhook", Outcome: "succeeded", Effect: "logged", Reason: "a\nb"},
		{Number: 12_345, At: o.CreatedAt.Add(time.Minute), Type: "takeover"},
	}
	w.must(w.a.Change(w.Context(), o.ID, func(got driver.Operation, _ time.Time) (driver.Change, error) {
		w.equal("the operation that decide gets", got, o)
		return driver.Change{Write: true, Next: want, Entries: entries[:1]}, nil
	}))
	w.must(w.a.Change(w.Context(), o.ID, func(got driver.Operation, _ time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: got, Entries: entries[1:]}, nil
	}))
	w.equal("the row", w.operation(o.ID), want)
	got, err := w.b.Entries(w.Context(), o.ID)
	w.must(err)
	w.equal("the log", got, entries)
	w.equal("another operation", w.admit(w.keyed("order-18")).Entries, 0)
}

func changeBesideError(w *world) {
	o := w.admit(w.keyed("order-17"))
	mine := errors.New("mine")
	for _, c := range []struct {
		write  bool
		err    error
		reason string // after the change
	}{{false, nil, ""}, {false, mine, ""}, {true, mine, "true mine"}, {true, nil, "true <nil>"}} {
		err := w.a.Change(w.Context(), o.ID, func(o driver.Operation, _ time.Time) (driver.Change, error) {
			o.Reason = fmt.Sprint(c.write, " ", c.err)
			return driver.Change{Write: c.write, Next: o, Entries: []driver.Entry{{Number: 1, Type: "test"}}[:0]}, c.err
		})
		if !errors.Is(err, c.err) {
			w.Errorf("Change returned the error %v, want %v", err, c.err)
		}
		w.equal("the reason", w.operation(o.ID).Reason, c.reason)
	}
	err := w.a.Change(w.Context(), w.keyed("order-18").ID, func(o driver.Operation, _ time.Time) (driver.Change, error) {
		w.Error("decide was called for an operation that doesn't exist")
		return driver.Change{}, nil
	})
	w.class("a change of nothing", err, driver.ErrNotFound)
}

func changesAreSerial(w *world) { // [M1]
	o := w.admit(w.keyed("order-17"))
	const workers, times = 8, 50
	race(workers, func(i int) {
		for range times {
			err := w.of(i).Change(w.Context(), o.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
				o.Takeovers++
				o.Entries++
				return driver.Change{Write: true, Next: o, Entries: []driver.Entry{{Number: o.Entries, At: now, Type: "test"}}}, nil
			})
			if err != nil {
				w.Error(err)
			}
		}
	})
	w.equal("the count after all changes", w.operation(o.ID).Takeovers, workers*times)
	entries, err := w.a.Entries(w.Context(), o.ID)
	w.must(err)
	w.equal("the number of log entries", len(entries), workers*times)
}

// timeAfterLock holds an operation's lock while time passes, and checks what the next decision gets. A store
// that reads the time too early has read it when the other change has had a moment to begin.
func timeAfterLock(w *world) { // [O4]
	o := w.admit(w.keyed("order-17"))
	const held = 100 * time.Millisecond
	locked := make(chan time.Time, 1)
	ended := make(chan error, 1)
	var second time.Time
	w.must(w.a.Change(w.Context(), o.ID, func(_ driver.Operation, now time.Time) (driver.Change, error) {
		if len(locked) > 0 {
			return driver.Change{}, nil // called again
		}
		locked <- now
		go func() {
			ended <- w.b.Change(w.Context(), o.ID, func(_ driver.Operation, now time.Time) (driver.Change, error) {
				second = now
				return driver.Change{}, nil
			})
		}()
		time.Sleep(held) // nothing shows that the other change waits
		if w.Advance != nil {
			w.Advance(held)
		}
		return driver.Change{}, nil
	}))
	w.must(<-ended)
	if first := <-locked; second.Sub(first) < held {
		w.Errorf("the second decision got a time %v after the first one's, which held the lock for %v", second.Sub(first), held)
	}
}

// reportOf returns a driver.Report, and the outcome that it stands for.
func reportOf(o driver.Operation, status driver.Status) (driver.Report, rules.Outcome) {
	r := driver.Report{ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince, Status: status, Pause: 3 * time.Second}
	out := rules.Outcome{Type: rules.OutcomeUnknown, Reason: "a timeout"}
	switch status {
	case driver.Succeeded:
		out = rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte("credit-9\x00")}
	case driver.Failed:
		out = rules.Outcome{Type: rules.OutcomeFailed, Reason: "the account is closed"}
	}
	r.Result, r.Reason = out.Result, out.Reason
	return r, out
}

func (w *world) reporter() driver.Reporter {
	r, ok := w.a.(driver.Reporter)
	if !ok {
		w.Skip("the store isn't a driver.Reporter")
	}
	return r
}

// reported are the statuses that a short report can write.
func reported() []driver.Status {
	return []driver.Status{driver.Succeeded, driver.Failed, driver.Unknown}
}

func shortReport(w *world) {
	short := w.reporter()
	for _, status := range reported() {
		for _, permission := range []bool{true, false} {
			for _, after := range []time.Duration{time.Second, w.tm.ExecutionLease + time.Second} {
				n := w.keyed(fmt.Sprint(status, permission, after))
				n.Permission = permission
				o := w.admit(n)
				if w.Advance != nil {
					w.Advance(after)
				}
				r, out := reportOf(o, status)
				ok, err := short.Report(w.Context(), r)
				if !ok || err != nil {
					w.Fatalf("Report returned %v and the error %v", ok, err)
				}
				got := w.operation(o.ID)
				now := got.SettledAt
				if status == driver.Unknown {
					now = got.RecoverAt.Add(-r.Pause)
				}
				want, err := rules.Report(o, rules.OwnerOf(o), out, r.Pause, now)
				w.must(err)
				w.equal(fmt.Sprintf("%v after %v", status, after), got, want.Next)
				if w.Advance != nil {
					w.equal("the time of the report", now, w.now())
				}
			}
		}
	}
}

func shortReportRefuses(w *world) {
	short := w.reporter()
	for name, edit := range map[string]func(*driver.Operation, *driver.Report){
		"another fence":           func(_ *driver.Operation, r *driver.Report) { r.Fence++ },
		"another ownership":       func(_ *driver.Operation, r *driver.Report) { r.OwnedSince = r.OwnedSince.Add(time.Microsecond) },
		"another call may run":    func(o *driver.Operation, _ *driver.Report) { o.Standing = 2 },
		"an unknown outcome":      func(o *driver.Operation, _ *driver.Report) { o.Status = driver.Unknown },
		"waits for a person":      func(o *driver.Operation, _ *driver.Report) { o.Status = driver.NeedsReconciliation },
		"a success elsewhere":     func(o *driver.Operation, _ *driver.Report) { o.Status = driver.Conflict },
		"a final outcome":         func(o *driver.Operation, _ *driver.Report) { o.Status = driver.Failed },
		"no operation of this ID": func(_ *driver.Operation, r *driver.Report) { r.ID[0]++ },
	} {
		for _, status := range reported() {
			o := w.admit(w.keyed(fmt.Sprint(name, status)))
			r, _ := reportOf(o, status)
			o = w.change(o.ID, func(o *driver.Operation, _ time.Time) { edit(o, &r) })
			if ok, err := short.Report(w.Context(), r); ok || err != nil {
				w.Errorf("%s: Report returned %v and the error %v, want neither", name, ok, err)
			}
			w.equal(name+": the row", w.operation(o.ID), o)
		}
	}
}
