package pgstore

import (
	"context"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// Each call that times out mentions the standby, and a migration reports what it may have changed.
func TestTimeoutErrorsMentionMissingStandby(t *testing.T) {
	r := startReplicaPair(t, pgtest.NewestVersion(t))
	s := r.open(t, Options{Replicated: true})
	known := mustAdmit(t, s, keyedOp(s))
	app := r.primary.Role(t) // it sees the standby's connection, but not its state
	r.exec(t, "GRANT USAGE ON SCHEMA @@ TO "+app+"; GRANT ALL ON ALL TABLES IN SCHEMA @@ TO "+app)
	warnings := func() []string {
		facts, err := Inspect(t.Context(), pgtest.EditDSN(r.dsn, app), &Options{Schema: r.schema})
		wantError(t, err, "")
		return facts.Warnings
	}
	if got := warnings(); got != nil {
		t.Errorf("with a standby, the warnings are %q", got)
	}
	r.standby.Stop(t)
	defer r.standby.Restart(t) // Close waits for the commits
	r.primary.Await(t, "SELECT NOT EXISTS (SELECT FROM pg_stat_replication)")
	wantText(t, warnings(), "no synchronous standby")

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	other := &Options{Schema: "other"}
	wantError(t, opentest.Close(Create(ctx, r.dsn, other)), driver.ErrUnavailable, "may have created the store",
		"standby")

	for _, call := range []func(context.Context) error{
		func(ctx context.Context) error { _, err := s.Find(ctx, known.ID); return err },
		func(ctx context.Context) error { _, err := s.Check(ctx); return err },
		func(ctx context.Context) error { return s.Change(ctx, known.ID, addTakeover) },
		func(ctx context.Context) error { _, err := s.Report(ctx, successReport(known)); return err },
		func(ctx context.Context) error { _, err := s.RaiseEpoch(ctx); return err },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		wantError(t, call(ctx), driver.ErrUnavailable, "standby")
		cancel()
	}
}
