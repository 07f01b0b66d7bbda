package desk

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Notices are the entries of requests that a receiver must still be told. A request counts how many were told, so an entry and its
// notice are one write, and a request's notices arrive in order. The zero value has none.
type Notices struct {
	store    driver.Approver
	identity driver.Identity
}

// NoticesOf returns the notices of a store.
func NoticesOf(s driver.Store) Notices {
	store, _ := s.(driver.Approver)
	return Notices{store, s.Identity()}
}

// NextNotice returns the first entry of a request that wasn't told, and its event. An entry without an event needs no notice.
func NextNotice(q *driver.Request) (e driver.RequestEntry, event string) {
	switch e = q.Log[q.Told]; {
	case e.Type == rules.EntryExpired:
		return e, driver.EventRequestExpired
	case e.Type != rules.EntryAsked:
		return e, driver.EventRequestAnswered
	case e.People > 0:
		return e, driver.EventRequestWaiting
	}
	return e, ""
}

// forgotten is how long notices wait for their first sender. Otherwise, a new receiver would get those of months.
const forgotten = 7 * 24 * time.Hour

// Take returns up to limit requests whose next notice has one of the events, and makes them due again after lease. It drops the
// notices of other events. skipped counts the requests that had nothing to tell.
func (n Notices) Take(ctx context.Context, events []string, limit int, lease time.Duration) (taken []driver.Known, skipped int, err error) {
	due, err := n.list(ctx, false, limit)
	for _, k := range due {
		mine := false
		k, err = n.store.Consider(ctx, k.Request.ID, func(k driver.Known) (s driver.Step, _ error) {
			if q := k.Request; q != nil && !q.NoticeAt.IsZero() && !k.Now.Before(q.NoticeAt) {
				s = n.take(k, events, lease)
			}
			mine = s.Request != nil && s.Request.Attempts > 0
			return s, nil
		})
		if err != nil {
			return taken, skipped, err
		}
		if mine {
			taken = append(taken, k)
		} else if k.Request != nil {
			skipped++
		}
	}
	return taken, skipped, err
}

func (n Notices) take(k driver.Known, events []string, lease time.Duration) driver.Step {
	s := record(n.identity, k)
	q, stale := s.Request, k.Request.Attempts == 0 && k.Now.Sub(k.Request.NoticeAt) > forgotten && rules.RequestStatus(k) != rules.RequestWaiting
	for ; q.Told < len(q.Log); q.Told++ {
		if _, event := NextNotice(q); !stale && slices.Contains(events, event) {
			q.Attempts, q.NoticeAt = q.Attempts+1, k.Now.Add(lease)
			return s
		}
	}
	n.rest(k, q)
	return s
}

// rest makes a request without a notice in hand due when it can have the next one.
func (n Notices) rest(k driver.Known, q *driver.Request) {
	stage, until := k.Stage()
	if t := n.identity.Timings; stage == driver.StageApproved { // until then, the action can still start
		until = until.Add(t.AdmissionLeeway + t.AdmissionBound)
	}
	if q.Attempts, q.Problem, q.NoticeAt = 0, "", until; q.Told < len(q.Log) {
		q.NoticeAt = k.Now
	}
}

// Answer writes the end of an attempt. If problem is empty, the receiver accepted the notice. Otherwise, the notice is due again
// after pause. If it was taken again since, nothing is written.
func (n Notices) Answer(ctx context.Context, taken *driver.Request, problem string, pause time.Duration) error {
	_, err := n.store.Consider(ctx, taken.ID, func(k driver.Known) (s driver.Step, _ error) {
		if k.Request == nil || k.Request.Told != taken.Told || k.Request.Attempts != taken.Attempts {
			return s, nil
		}
		s = record(n.identity, k)
		if s.Request.Problem, s.Request.NoticeAt = problem, k.Now.Add(pause).Truncate(time.Microsecond); problem == "" {
			s.Request.Told++
			n.rest(k, s.Request)
		}
		return s, nil
	})
	return err
}

func (n Notices) list(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	if n.store == nil {
		return nil, nil
	}
	return n.store.RequestNotices(ctx, failed, limit)
}

// Failed returns up to limit notices that the receiver didn't accept. Of their operations, only the ID and the intent are set.
func (n Notices) Failed(ctx context.Context, limit int) (notices []driver.Notice, err error) {
	failed, err := n.list(ctx, true, limit)
	for _, k := range failed {
		if q := k.Request; q.Told < len(q.Log) {
			_, event := NextNotice(q)
			notices = append(notices, driver.Notice{
				Operation: driver.Operation{ID: q.ID, Intent: q.Intent}, Event: event, Attempts: q.Attempts, Problem: q.Problem, DueAt: q.NoticeAt,
			})
		}
	}
	return notices, err
}

// Retry makes up to 10,000 notices due now that the receiver didn't accept, and returns how many.
func (n Notices) Retry(ctx context.Context) (int, error) {
	failed, err := n.list(ctx, true, 10_000)
	for i, k := range failed {
		if err := n.Answer(ctx, k.Request, k.Request.Problem, 0); err != nil {
			return i, err
		}
	}
	return len(failed), err
}
