package core_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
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
			op, err := p.Status(w.Context(), keyRequest("refund-17-0"))
			if op.CanceledUnsent {
				if !strings.Contains(err.Error(), `"wrong amount"`) {
					t.Errorf("the error lacks the operator's reason: %v", err)
				}
				must.Value(p.Execute(w.Context(), keyRequest("refund-17-1")))
			}
			time.Sleep(61 * time.Minute)
		}
		w.wantCalls("after three runs of the job", 1)
	})
}

// The fixture isn't used, because it forbids a failed operation whose action happens.
func TestLatePendingAfterAnOperatorsFailureRaisesTheAlert(t *testing.T) { // [M3]
	synctest.Test(t, func(t *testing.T) {
		ctx, store, request := t.Context(), must.Value(memstore.New(nil)), keyRequest("refund-17")
		var log strings.Builder
		accepted := make(chan struct{})
		handler := bankHandler{perform: func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
			<-accepted // an SDK waits out a 429, and ignores the timeout
			return pawl.Pending("cr_7"), nil
		}}
		config := &pawl.Config{Passive: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		gate := must.Value(pawl.New(ctx, store, config, pawl.Handle[credit](handler)))
		defer gate.Close()
		wantAlerts := func(want int) {
			t.Helper()
			synctest.Wait()
			if got := strings.Count(log.String(), "pawl: duplicate"); got != want {
				t.Errorf("the log has %d alerts, want %d:\n%s", got, want, &log)
			}
		}

		var calling sync.WaitGroup
		calling.Go(func() { _, _ = gate.Execute(ctx, request) })
		time.Sleep(5 * time.Minute)
		op, _ := gate.Status(ctx, request)
		failure := admin.Resolution{By: "nina", Reason: "not at the provider", MayStillRun: true}
		must.Value(admin.Resolve(ctx, store, op.ID, failure))
		close(accepted)
		calling.Wait()
		wantAlerts(1)
		marked, history, err := admin.History(ctx, store, op.ID)
		must.Succeed(t, err)
		if !strings.Contains(fmt.Sprint(marked.DuplicateSuspected), "pending") ||
			!strings.Contains(fmt.Sprint(history), "cr_7") {
			t.Errorf("the operation is %+v, with the history %+v", marked, history)
		}

		must.Succeed(t, gate.Observe(ctx, pawl.Observation{
			OperationID: op.ID, Intent: credit250, Source: "webhook", Outcome: pawl.Succeeded("cr_7"),
		}))
		wantAlerts(2)
	})
}
