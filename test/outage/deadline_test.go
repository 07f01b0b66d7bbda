package outage_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

type Reminder struct{ SendBy time.Time }

func (Reminder) Kind() string { return "reminder.send" }

// Reminders is the manual's handler for an action that must not run late.
type Reminders struct {
	send func(context.Context, pawl.Call[Reminder]) (pawl.Outcome, error)
}

func (Reminders) Timings() timings.Kind { return timings.Kind{CallWindow: 2 * time.Minute} }

func (r Reminders) Perform(ctx context.Context, c pawl.Call[Reminder]) (pawl.Outcome, error) {
	if time.Now().After(c.Intent.SendBy) {
		return pawl.Failed("the deadline has passed"), nil
	}
	return r.send(ctx, c)
}

func TestOnlyItsOwnDeadlineStopsAHeldAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		handler := Reminders{send: func(context.Context, pawl.Call[Reminder]) (pawl.Outcome, error) {
			sent++
			return pawl.Succeeded("sent"), nil
		}}
		store := must.Value(memstore.New(nil))
		config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
		gate := must.Value(pawl.New(t.Context(), store, config, pawl.Handle(handler)))
		defer func() { must.Succeed(t, gate.Close()) }()

		start := time.Now()
		execute := func(sendWithin time.Duration, want error) {
			t.Helper()
			_, err := gate.Execute(t.Context(), pawl.Request{
				Under:  pawl.Key(sendWithin.String()),
				Caller: pawl.Caller{Principal: "alice"},
				Intent: Reminder{SendBy: start.Add(sendWithin)},
			})
			if !errors.Is(err, want) {
				t.Errorf("with a deadline of %v, Execute returned %v, want %v", sendWithin, err, want)
			}
		}
		must.Succeed(t, admin.Pause(t.Context(), store, "reminder.send", "incident"))
		execute(time.Hour, pawl.ErrPending)
		execute(4*time.Hour, pawl.ErrPending)
		time.Sleep(3 * time.Hour)
		must.Succeed(t, admin.Resume(t.Context(), store, "reminder.send"))
		execute(time.Hour, pawl.ErrFailed)
		execute(4*time.Hour, nil)
		if sent != 1 {
			t.Errorf("%d reminders were sent, want 1", sent)
		}
	})
}
