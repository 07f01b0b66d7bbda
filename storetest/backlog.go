package storetest

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

func backlogChecks() checks {
	return checks{
		"the backlog has the requests that expire": backlogOfRequests,
		"the backlog has the notices that failed":  backlogOfNotices,
	}
}

// wantBacklog checks the backlog with the expiries of the last hour, or skips the test.
func (w *world) wantBacklog(when string, want driver.Backlog) {
	w.Helper()
	counter, ok := w.b.(driver.BacklogCounter)
	if !ok {
		w.Skipf("%T isn't a driver.BacklogCounter", w.b)
	}
	got, err := counter.CountBacklog(w.Context(), time.Hour)
	w.must(err)
	w.equal("the backlog "+when, got, want)
}

func backlogOfRequests(w *world) {
	w.wantBacklog("of an empty store", driver.Backlog{})
	w.guard()
	within := func(d time.Duration) edit {
		return func(s *driver.Step, k driver.Known) { s.Request.AnswerBy = k.Now.Add(d) }
	}
	start := w.now()
	at := func(d time.Duration) { w.pass(start.Add(d).Sub(w.now())) }
	w.consider(0, "short", within(4*time.Hour))
	w.consider(0, "shorter", within(200*time.Minute))
	w.consider(0, "long", within(24*time.Hour))
	w.consider(0, "denied", within(4*time.Hour), w.deny)
	w.consider(0, "started", within(4*time.Hour), w.approve)
	w.admit(w.under("started"))
	w.consider(0, "approved", within(4*time.Hour), w.approve, func(s *driver.Step, k driver.Known) {
		s.Grant.ExpiresAt = k.Now.Add(time.Minute)
	})
	w.wantBacklog("at first", driver.Backlog{})
	at(time.Minute)
	w.wantBacklog("when a grant expires", driver.Backlog{Expired: 1})
	at(150*time.Minute - time.Microsecond)
	w.wantBacklog("before the last quarter", driver.Backlog{})
	at(150 * time.Minute)
	w.wantBacklog("in the last quarter", driver.Backlog{Expiring: 1})
	at(4 * time.Hour)
	w.wantBacklog("after two deadlines", driver.Backlog{Expired: 2})
	at(260 * time.Minute)
	w.wantBacklog("an hour after the first", driver.Backlog{Expired: 1})
	at(23*time.Hour - time.Microsecond)
	w.wantBacklog("before the last hour", driver.Backlog{})
	at(23 * time.Hour)
	w.wantBacklog("in the last hour", driver.Backlog{Expiring: 1})
}

func backlogOfNotices(w *world) {
	w.waiting("accepted")
	w.waiting("refused")
	w.waiting("in hand")
	taken := w.take(w.a, 10, driver.EventWaiting)
	w.answer(taken["waiting accepted"], "", 0)
	w.answer(taken["waiting refused"], "503", time.Minute)
	w.wantBacklog("of operations", driver.Backlog{Undelivered: 1})

	w.guard()
	w.consider(0, "due", func(s *driver.Step, k driver.Known) { s.Request.NoticeAt = k.Now })
	w.consider(0, "failed", w.deny, func(s *driver.Step, k driver.Known) {
		s.Request.NoticeAt = k.Now.Add(time.Hour)
		s.Request.Problem = "503"
	})
	w.wantBacklog("with requests", driver.Backlog{Undelivered: 2})
	w.pass(24*time.Hour + time.Minute)
	w.wantBacklog("a day after one was due", driver.Backlog{Undelivered: 1})
	w.pass(time.Hour)
	w.wantBacklog("a day after both were due", driver.Backlog{})
}
