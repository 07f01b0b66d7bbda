package desk

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A released instance drops each field that it doesn't know. So the NoticeAt of a waiting request without untold entries also
// says whether the request has had its reminder [Q15]:
//
//	before AnswerBy  the reminder is due then
//	AnswerBy         the last sender knew no reminders, and PlanReminders must make it due
//	after AnswerBy   the reminder was sent
//
// Only a new entry of the log replaces the last value, and the time of that entry then rules out a second reminder.

// needsReminder reports whether k's request waits, and nothing has happened to it since it began to be expiring.
func needsReminder(k driver.Known) bool {
	q := k.Request
	return rules.RequestStatus(k) == rules.RequestWaiting && rules.LastEntry(q).At.Before(rules.ExpiringFrom(q))
}

func reminderAt(k driver.Known) time.Time {
	if from := rules.ExpiringFrom(k.Request); from.After(k.Now) {
		return from
	}
	return k.Now
}

func afterReminder(q *driver.Request) time.Time { return q.AnswerBy.Add(time.Microsecond) }

func lacksReminder(k driver.Known) bool {
	q := k.Request
	return q != nil && q.Attempts == 0 && q.NoticeAt.Equal(q.AnswerBy) && needsReminder(k)
}

// PlanReminders makes the reminders due that a sender without reminders, such as a released one, has passed over.
// It reads all waiting requests.
func (n Notices) PlanReminders(ctx context.Context) error {
	if n.desk.store == nil {
		return nil
	}
	return n.eachWaiting(ctx, func(k driver.Known) (err error) {
		if lacksReminder(k) {
			_, err = n.desk.store.Consider(ctx, k.Request.ID, n.planReminder)
		}
		return err
	})
}

func (n Notices) planReminder(k driver.Known) (none driver.Step, _ error) {
	if !lacksReminder(k) {
		return none, nil
	}
	s := record(n.desk.identity, k)
	s.Request.NoticeAt = reminderAt(k)
	return s, nil
}
