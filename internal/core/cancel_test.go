package core_test

import (
	"testing"
	"time"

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
