package storetest

import (
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func paceChecks() checks {
	return checks{
		"each receiver has its own pace":        paceOfEachReceiver,
		"many senders change a pace one by one": paceRace,
	}
}

func (w *world) pacer(s driver.Store) driver.Pacer {
	p, ok := s.(driver.Pacer)
	if !ok {
		w.Skipf("%T isn't a driver.Pacer", s)
	}
	return p
}

// extendPace appends a string to a receiver's state, and returns the earlier state.
func (w *world) extendPace(s driver.Store, receiver, more string) (before string) {
	w.Helper()
	var at time.Time
	w.must(w.pacer(s).ChangePace(w.Context(), receiver, func(state string, now time.Time) string {
		before, at = state, now
		return state + more
	}))
	w.equal("the time of the decision", at, w.now())
	return before
}

func paceOfEachReceiver(w *world) {
	const state = `{"a":"$b 'é'"}`
	w.equal("the first state", w.extendPace(w.a, "one", state), "")
	w.equal("the state of another receiver", w.extendPace(w.b, driver.EventSettled, "x"), "")
	w.pass(2 * w.tm.RetainOperations)
	w.purged("beside a pace", 0, 0)
	w.wantNotices("beside a pace", w.take(w.a, 10, allEvents()...), 0)
	retried, err := w.notifier(w.a).RetryNotices(w.Context())
	w.must(err)
	w.equal("the notices that are due again", retried, 0)
	if w.Durable {
		w.must(w.a.Close())
		w.must(w.b.Close())
		w.a, w.b = w.open(), w.open()
	}
	w.equal("the state in the end", w.extendPace(w.b, "one", ""), state)
}

func paceRace(w *world) { // [Q14]
	const senders, changes = 8, 5
	w.pacer(w.a)
	race(senders, func(i int) {
		for range changes {
			err := w.pacer(w.of(i)).ChangePace(w.Context(), "one", func(state string, _ time.Time) string { return state + "x" })
			if err != nil {
				w.Error(err)
			}
		}
	})
	w.equal("the state", w.extendPace(w.a, "one", ""), strings.Repeat("x", senders*changes))
}
