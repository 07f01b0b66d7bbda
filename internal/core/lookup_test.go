package core_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// A lateFinder is an intent, and its handler. Its call fails, and its lookup finds a success after an hour.
type lateFinder struct{}

func (lateFinder) Kind() string { return "late" }

func (lateFinder) Perform(context.Context, pawl.Call[lateFinder]) (pawl.Outcome, error) {
	return pawl.Outcome{}, errors.New("status 500")
}

func (lateFinder) Find(_ context.Context, c pawl.Call[lateFinder]) (lateFinder, pawl.Outcome, error) {
	time.Sleep(time.Hour)
	return c.Intent, pawl.Succeeded("re_1"), nil
}

func TestAbandonedLookupStillSavesItsOutcome(t *testing.T) { // [G10]
	synctest.Test(t, func(t *testing.T) {
		ctx, config := t.Context(), &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
		gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), config, pawl.Handle(lateFinder{})))
		defer gate.Close()
		request := pawl.Request{Under: pawl.Key("k"), Caller: pawl.Caller{Principal: "shop"}, Intent: lateFinder{}}
		_, _ = gate.Execute(ctx, request)
		time.Sleep(time.Minute)
		must.Succeed(t, gate.Recover(ctx))
		for _, want := range []pawl.Status{pawl.StatusUnknown, pawl.StatusSucceeded} {
			if op, err := gate.Status(ctx, request); op.Status != want {
				t.Errorf("the operation is %s, want %s: %v", op.Status, want, err)
			}
			time.Sleep(time.Hour)
		}
	})
}
