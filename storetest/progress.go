package storetest

import (
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func progressChecks() checks {
	return checks{
		"the progress of operations is read in one call": progressOfOperations,
		"the progress of requests is read in one call":   progressOfRequests,
	}
}

// wantProgress reads the progress under some IDs along with unknown ones, or skips the test.
func (w *world) wantProgress(when string, want map[driver.OperationID]driver.Progress) {
	w.Helper()
	watcher, ok := w.b.(driver.Watcher)
	if !ok {
		w.Skipf("%T isn't a driver.Watcher", w.b)
	}
	var ids []driver.OperationID
	for i := range 1000 - len(want) {
		ids = append(ids, w.under(fmt.Sprint("unknown-", i)).ID)
	}
	for id, progress := range want {
		ids = append(ids, id)
		w.equal("the progress that Find shows "+when, w.find(id).Progress(), progress)
	}
	found, err := watcher.Progress(w.Context(), ids)
	w.must(err)
	for _, id := range ids {
		w.equal("the progress "+when, found[id], want[id])
	}
}

func progressOfOperations(w *world) {
	w.wantProgress("in an empty store", nil)
	w.wantProgress("of operations", map[driver.OperationID]driver.Progress{
		w.admit(w.keyed("open")).ID: {Status: driver.Admitted},
		w.settled("settled").ID:     {Status: driver.Succeeded},
		w.issued("unused").ID:       {},
	})
}

func progressOfRequests(w *world) {
	w.guard()
	id := func(name string, edits ...edit) driver.OperationID { return w.consider(0, name, edits...).Request.ID }
	waiting := id("waiting")
	short := id("short", func(s *driver.Step, k driver.Known) { s.Request.AnswerBy = k.Now })
	want := map[driver.OperationID]driver.Progress{
		waiting:                   {Waiting: true},
		short:                     {},
		id("approved", w.approve): {},
		id("denied", w.deny):      {Status: driver.Revoked},
		id("started", w.approve):  {Status: driver.Admitted},
		id("revoked"):             {Status: driver.Revoked},
	}
	w.admit(w.under("started"))
	n := w.under("revoked") // that leaves the request's own row as it is
	_, err := w.a.Revoke(w.Context(), driver.Revocation{
		StoreID: n.StoreID, ID: n.ID, Use: n.Use, Intent: n.Intent, For: n.Caller, ExpiresAt: w.now().Add(time.Hour), By: "Bob",
	})
	w.must(err)
	w.wantProgress("of requests", want)

	_, err = w.b.RaiseEpoch(w.Context())
	w.must(err)
	later := id("later")
	w.wantProgress("in a new epoch", map[driver.OperationID]driver.Progress{waiting: {}, later: {Waiting: true}})

	w.pass(2 * time.Hour)
	w.wantProgress("after the time to answer", map[driver.OperationID]driver.Progress{later: {}})
}
