package outage_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
)

func TestLookupsResumeAfterAnOutage(t *testing.T) { // [G5, G10]
	for name, c := range map[string]struct {
		fault  fault
		during pawl.Status
	}{
		"hung lookups":                       {fault: hangsLookups, during: pawl.StatusNeedsReconciliation},
		"failing lookups of pending actions": {fault: failsPendingLookups, during: pawl.StatusUnknown},
	} {
		for servers, runner := range []string{"gate", "one server"} {
			t.Run(name+"/"+runner, func(t *testing.T) {
				day := badDay{refunds: 20, fault: c.fault, lasts: 90 * time.Minute}
				synctest.Test(t, func(t *testing.T) { day.playLookupOutage(t, servers, c.during) })
			})
		}
	}
}

func (day badDay) playLookupOutage(t *testing.T, servers int, during pawl.Status) {
	p := &provider{day: day, repairAt: time.Now().Add(day.lasts), testEnded: t.Context().Done(), paid: map[int]int{}}
	app, _ := start(t, p, servers)
	wantAll := func(want pawl.Status) {
		t.Helper()
		for number := range day.refunds {
			if op, err := app.Result(t.Context(), day.request(number)); op.Status != want || p.timesPaid(number) != 1 {
				t.Fatalf("refund %d is %s after %d payments, want %s: %v",
					number, op.Status, p.timesPaid(number), want, err)
			}
		}
	}
	var requesters sync.WaitGroup // all calls start before the breaker can open
	for number := range day.refunds {
		requesters.Go(func() { _, _ = app.Run(t.Context(), day.request(number)) })
	}
	requesters.Wait()

	time.Sleep(25 * time.Minute)
	before := p.hung.Load()
	time.Sleep(time.Hour)
	wantAll(during)
	if leaked := p.hung.Load() - before; leaked > 12 {
		t.Errorf("%d more lookups hung in one hour", leaked)
	}
	time.Sleep(time.Until(p.repairAt) + 15*time.Minute)
	wantAll(pawl.StatusSucceeded)
}
