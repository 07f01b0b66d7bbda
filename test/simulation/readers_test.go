package simulation

import (
	"context"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file has the requester who reads a request's status, and relies on an answer that means "nothing happened".

const (
	shortGrantLifetime = 12 * time.Second
	neverStarted       = "never started"
)

// watchRequest reads o's request just after each of its deadlines, and whenever its operation has a new status.
func (w *simulation) watchRequest(o *order) {
	var lastRead driver.Status
	for ; !w.healed.Load(); time.Sleep(time.Second) {
		records := w.recordsOf(o)
		records.Now = w.storeTime()
		stage, until := records.Stage()
		if left := until.Sub(records.Now); stage != 0 && left <= time.Second {
			time.Sleep(left)
			w.readStatus(o)
		} else if status := records.Progress().Status; status != lastRead {
			lastRead = status
			w.readStatus(o)
		}
	}
}

// readStatus records an ending that the requester reads, and sometimes tries to start the action anyway.
func (w *simulation) readStatus(o *order) {
	ctx, cancel := context.WithTimeout(withCall(context.Background(), o), 10*time.Second)
	defer cancel()
	var submission int
	w.withLock(func() { submission = o.approval.submissions })
	_, b := w.chooseBackend(o)
	review, err := b.Review(ctx, o.caller(), o.name)
	if err != nil {
		return
	}
	w.logf(o.name, "the requester reads the status %s", review.Status)
	w.withLock(func() {
		switch status := review.Status; {
		case status == "denied", status == "withdrawn", status == "expired" && submission == o.approval.submissions:
			o.approval.reportedEnding = status
		case status == "failed" && strings.HasPrefix(review.Reason, neverStarted):
			o.approval.reportedEnding = neverStarted
		}
		w.checkReportedEnding(o)
	})
	if w.rng.chance(50) { // like a worker that has read ahead
		_, err := b.Execute(ctx, o.request())
		w.logf(o.name, "a late start returns %s", describeError(err))
	}
}
