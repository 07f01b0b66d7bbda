package desk

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Notices are the entries of requests that a receiver must still be told. A request counts how many were told, so an entry and its
// notice are one write, and a request's notices arrive in order.
type Notices struct {
	desk    *Desk // its store is nil if it keeps no requests
	pending *pendingNotices
}

// NoticesOf returns the notices of a store. They count approvals by the rules that the requests have recorded.
func NoticesOf(s driver.Store) Notices {
	d := &Desk{identity: s.Identity(), people: new(atomic.Pointer[People])}
	d.store, _ = s.(driver.Approver)
	d.SetPeople(&People{})
	return d.Notices()
}

// Notices returns the notices of the desk's store. They count approvals by the desk's rules, and use its list of people.
func (d *Desk) Notices() Notices { return Notices{desk: d, pending: &pendingNotices{}} }

// StoreID returns the ID of the store that has the notices.
func (n Notices) StoreID() [16]byte { return n.desk.identity.StoreID }

// Audience says which notices a receiver gets.
type Audience struct {
	Events []string

	// Chat selects only the newest of a request's notices, and only if it is news to people: a question that still waits, or
	// anything else from the time Since on.
	Chat  bool
	Since time.Time
}

func (a Audience) reminded() bool { return slices.Contains(a.Events, driver.EventRequestExpiring) }

// Notice is one notice that a sender has in hand, with the state of its request at that time. It has no details.
type Notice struct {
	ID       driver.OperationID
	Event    string
	Number   int // of its entry in the log, from 1; for a reminder, that of the last entry
	Attempts int

	Entry     driver.RequestEntry // for a reminder, the question
	By, Asker string              // what people call them

	Name, Kind, Tenant, Status string
	Approved, People           int
	AnswerBy, Now              time.Time

	told, toldAfter int  // the request's Told before and after this notice
	reminds         bool // after this notice, the request needs no reminder
	wantsReminder   bool
}

// eventOf returns the event of an entry. An entry without an event needs no notice.
func eventOf(e driver.RequestEntry) string {
	switch {
	case e.Type == rules.EntryExpired:
		return driver.EventRequestExpired
	case e.Type != rules.EntryAsked:
		return driver.EventRequestAnswered
	case e.People > 0:
		return driver.EventRequestWaiting
	}
	return ""
}

// eventInHand returns the event of the notice that was last taken.
func eventInHand(q *driver.Request) string {
	if q.Told < len(q.Log) {
		return eventOf(q.Log[q.Told])
	}
	return driver.EventRequestExpiring
}

// forgotten is how long notices wait for their first sender. Otherwise, a new receiver would get those of months.
const forgotten = 7 * 24 * time.Hour

// Take returns the next notices of up to limit requests, and makes these due again after lease. It drops the notices that the
// audience doesn't get. skipped counts the requests that had nothing to tell.
func (n Notices) Take(ctx context.Context, a Audience, limit int, lease time.Duration) (taken []Notice, skipped int, _ error) {
	due, err := n.nextDue(ctx, limit)
	if err != nil {
		return nil, 0, err
	}
	for _, id := range due {
		mine := false
		k, err := n.desk.store.Consider(ctx, id, func(k driver.Known) (s driver.Step, _ error) {
			if hasDueNotice(k) {
				s = n.take(k, a, lease)
			}
			mine = s.Request != nil && s.Request.Attempts > 0
			return s, nil
		})
		if err != nil {
			return taken, skipped, err
		}
		if mine {
			taken = append(taken, n.describe(k, a))
		} else if k.Request != nil {
			skipped++
		}
	}
	return taken, skipped, nil
}

func (n Notices) take(k driver.Known, a Audience, lease time.Duration) driver.Step {
	s := record(n.desk.identity, k)
	q := s.Request
	q.Told = nextToTell(k, q.Log, a)
	if q.Told < len(q.Log) || a.reminded() && needsReminder(k) && !k.Now.Before(rules.ExpiringFrom(q)) {
		q.Attempts++
		q.NoticeAt = k.Now.Add(lease)
		return s
	}
	n.rest(k, q, a.reminded())
	return s
}

// nextToTell returns the place of the next entry that an audience gets, or the length of the log.
func nextToTell(k driver.Known, log []driver.RequestEntry, a Audience) int {
	q := k.Request
	waits := rules.RequestStatus(k) == rules.RequestWaiting
	next := len(log)
	if !waits && q.Attempts == 0 && k.Now.Sub(q.NoticeAt) > forgotten {
		return next
	}
	for i := q.Told; i < len(log); i++ {
		switch event := eventOf(log[i]); {
		case !slices.Contains(a.Events, event):
		case !a.Chat:
			return i
		case event == driver.EventRequestWaiting:
			if waits {
				next = i
			}
		case !log[i].At.Before(a.Since):
			next = i
		}
	}
	return next
}

// describe returns the notice that k's request has in hand.
func (n Notices) describe(k driver.Known, a Audience) Notice {
	q := k.Request
	question := rules.SinceAsked(q.Log)[0]
	notice := Notice{
		ID:            q.ID,
		Event:         eventInHand(q),
		Number:        len(q.Log),
		Attempts:      q.Attempts,
		Entry:         question,
		Asker:         n.nameOf(q, question),
		Name:          q.Use.Name,
		Kind:          q.Intent.Kind,
		Tenant:        q.For.Tenant,
		Status:        rules.RequestStatus(k),
		AnswerBy:      q.AnswerBy,
		Now:           k.Now,
		told:          q.Told,
		toldAfter:     len(q.Log),
		reminds:       true,
		wantsReminder: a.reminded(),
	}
	if q.Told < len(q.Log) {
		notice.Entry = q.Log[q.Told]
		notice.Number = q.Told + 1
		notice.reminds = a.Chat && !k.Now.Before(rules.ExpiringFrom(q)) // each message says when the request expires
		if !a.Chat {
			notice.toldAfter = q.Told + 1
		}
	}
	notice.By = n.nameOf(q, notice.Entry)
	rule, people := n.desk.applying(k)
	notice.Approved = len(n.desk.counting(q, rule))
	notice.People = people
	return notice
}

// nameOf returns the name from the list of people, or the principal. A person can choose the name at an identity provider, so
// that name is short, and comes with the principal.
func (n Notices) nameOf(q *driver.Request, e driver.RequestEntry) string {
	people := n.desk.People()
	if listed := people.DisplayName(Sender(q, e), ""); listed != "" {
		return listed
	}
	if chosen := people.DisplayName(Sender(q, e), e.DisplayName); chosen != "" && chosen != e.By {
		return fmt.Sprintf("%.20s (%s)", chosen, e.By)
	}
	return e.By
}

// rest makes a request without a notice in hand due when it can have the next one.
func (n Notices) rest(k driver.Known, q *driver.Request, remind bool) {
	q.Attempts = 0
	q.Problem = ""
	switch stage, until := k.Stage(); {
	case q.Told < len(q.Log):
		q.NoticeAt = k.Now
	case stage == driver.StageApproved: // until then, the action can still start
		t := n.desk.identity.Timings
		q.NoticeAt = until.Add(t.AdmissionLeeway + t.AdmissionBound)
	case remind && needsReminder(k):
		q.NoticeAt = reminderAt(k)
	default:
		q.NoticeAt = until
	}
}

// Answer writes the end of an attempt. If problem is empty, the receiver accepted the notice. Otherwise, the notice is due again
// after pause. If it was taken again since, nothing is written.
func (n Notices) Answer(ctx context.Context, taken Notice, problem string, pause time.Duration) error {
	_, err := n.desk.store.Consider(ctx, taken.ID, func(k driver.Known) (none driver.Step, _ error) {
		if k.Request == nil || k.Request.Told != taken.told || k.Request.Attempts != taken.Attempts {
			return none, nil
		}
		s := record(n.desk.identity, k)
		q := s.Request
		if problem != "" {
			q.Problem = problem
			q.NoticeAt = k.Now.Add(pause).Truncate(time.Microsecond)
			return s, nil
		}
		q.Told = taken.toldAfter
		n.rest(k, q, taken.wantsReminder)
		if taken.reminds && q.Told == len(q.Log) && needsReminder(k) {
			q.NoticeAt = afterReminder(q) // [Q15]
		}
		return s, nil
	})
	return err
}

func (n Notices) list(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	if n.desk.store == nil {
		return nil, nil
	}
	return n.desk.store.RequestNotices(ctx, failed, limit)
}

// Failed returns up to limit notices that the receiver didn't accept. Of their operations, only the ID and the intent are set.
func (n Notices) Failed(ctx context.Context, limit int) (notices []driver.Notice, err error) {
	failed, err := n.list(ctx, true, limit)
	for _, k := range failed {
		q := k.Request
		notices = append(notices, driver.Notice{
			Operation: driver.Operation{ID: q.ID, Intent: q.Intent},
			Event:     eventInHand(q),
			Attempts:  q.Attempts,
			Problem:   q.Problem,
			DueAt:     q.NoticeAt,
		})
	}
	return notices, err
}

// Retry makes up to 10,000 notices due now that the receiver didn't accept, and returns how many.
func (n Notices) Retry(ctx context.Context) (int, error) {
	failed, err := n.list(ctx, true, 10_000)
	for i, k := range failed {
		q := k.Request
		if err := n.Answer(ctx, Notice{ID: q.ID, Attempts: q.Attempts, told: q.Told}, q.Problem, 0); err != nil {
			return i, err
		}
	}
	return len(failed), err
}
