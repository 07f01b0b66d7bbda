package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// An hourly job pays under the next key whenever the first one counts as canceled.
func TestCanceledKeyDoesntOutliveItsReplacement(t *testing.T) { // [X1, P6]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start()
		w.must(admin.RetainKeys(w.Context(), w.store, "credit.create", time.Hour))
		w.pauseCredits()
		id := w.wantHeld(p.Execute(w.Context(), keyRequest("refund-17-0")))
		must.Value(admin.Resolve(w.Context(), w.store, id, admin.Resolution{By: "nina", Reason: "wrong amount"}))
		w.resumeCredits()
		for range 3 {
			must.Value(admin.Purge(w.Context(), w.store))
			op, _ := p.Status(w.Context(), keyRequest("refund-17-0"))
			if op.CanceledUnsent {
				must.Value(p.Execute(w.Context(), keyRequest("refund-17-1")))
			}
			time.Sleep(61 * time.Minute)
		}
		w.wantCalls("after three runs of the job", 1)
	})
}

func TestLatePendingAfterAnOperatorsFailureRaisesTheAlert(t *testing.T) { // [M3]
	scenario(t, func(w *fixture) {
		accepted := make(chan struct{})
		p := w.start(w.newHandler(func(h *bankHandler) {
			h.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
				<-accepted // an SDK waits out a 429, and ignores the timeout
				return pawl.Pending("cr_7"), nil
			}
		}))
		request := keyRequest("refund-17")
		var calling sync.WaitGroup
		calling.Go(func() { _, _ = p.Execute(w.Context(), request) })
		time.Sleep(5 * time.Minute)
		op, _ := p.Status(w.Context(), request)
		failure := admin.Resolution{By: "nina", Reason: "not at the provider", MayStillRun: true}
		must.Value(admin.Resolve(w.Context(), w.store, op.ID, failure))
		close(accepted)
		calling.Wait()
		synctest.Wait()

		marked, history, err := admin.History(w.Context(), w.store, op.ID)
		w.must(err)
		if !strings.Contains(fmt.Sprint(marked.DuplicateSuspected), "pending") ||
			!strings.Contains(fmt.Sprint(history), "cr_7") {
			t.Errorf("the operation is %+v, with the history %+v", marked, history)
		}
		isDuplicate := func(e pawl.Event) bool { return e.Type == pawl.EventDuplicate }
		if !w.hasEvent(isDuplicate) || !strings.Contains(w.log(), "pawl: duplicate") {
			t.Errorf("the event or its log line is missing:\n%s", w.log())
		}
	})
}
