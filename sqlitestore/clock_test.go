package sqlitestore

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/timings"
)

// The host's clock was a year ahead for a while. Time would stand still in the store for that year: a grant
// wouldn't expire, and no lease would end. So the store refuses, and names both times.
func TestClockBehindLastWriteStopsTheStore(t *testing.T) { // [A4, E6]
	path := newPath(t)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	h := hooks{clock: func() time.Time { return now }}
	s := openStore(t, path, nil, h)
	issue(t, s, "ticket-1")
	now = now.AddDate(1, 0, 0)
	if _, err := s.Check(t.Context()); err != nil { // writes the time
		t.Fatal(err)
	}
	now = now.AddDate(-1, 0, 0)
	_, _, err := s.Admit(t.Context(), newOp(s, "ticket-1"))
	_, findErr := s.Find(t.Context(), driver.OperationID{})
	_, checkErr := s.Check(t.Context())
	txErr := s.InTx(t.Context(), func(ctx context.Context, _ *Tx, in driver.Writer) error {
		_, _, err := in.Admit(ctx, newOp(s, "ticket-1"))
		return err
	})
	_, openErr := open(t.Context(), path, nil, storekit.ToOpen, h)
	for _, got := range []struct {
		call  string
		err   error
		class driver.Class
	}{
		{"Admit", err, driver.ErrNotConfirmed},
		{"Find", findErr, driver.ErrUnavailable},
		{"Check", checkErr, driver.ErrUnavailable},
		{"InTx", txErr, driver.ErrNotConfirmed},
		{"Open", openErr, driver.ErrMisconfigured},
	} {
		if driver.ClassOf(got.err) != got.class || !strings.Contains(got.err.Error(), "2026-01-01") ||
			!strings.Contains(got.err.Error(), "2027-01-01") {
			t.Errorf("%s returned %v, want %v with both times", got.call, got.err, got.class)
		}
	}
	execSQL(t, path, "UPDATE pawl_meta SET clock = 4102444800000000") // Inspect has the host's real clock
	if facts, err := Inspect(t.Context(), path); err != nil ||
		!strings.Contains(strings.Join(facts.Problems, ""), "2100-01-01") {
		t.Errorf("Inspect found the problems %q, and returned %v", facts.Problems, err)
	}
}

// An operator accepts the host's clock. Nothing that was written in the time ahead holds anything up.
func TestAdoptClock(t *testing.T) { // [A4, A12, E5, E6]
	path := newPath(t)
	const day = 24 * time.Hour
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	h := hooks{clock: func() time.Time { return now }}
	s := openStore(t, path, &Options{Timings: timings.Timings{MaxGrantLifetime: day}}, h)
	issue(t, s, "before", "unused")
	tryAdmit(t, s, "before")
	now = now.AddDate(1, 0, 0)
	openStore(t, path, &Options{Timings: timings.Timings{MaxGrantLifetime: 2 * day}, AdoptTimings: true}, h)
	issue(t, s, "renewed")
	r := newOp(s, "key")
	r.Use.Issuer, r.Terms = "", driver.TermsNone
	if _, ok, err := s.Admit(t.Context(), r); !ok || err != nil {
		t.Fatalf("Admit returned %v and %v", ok, err)
	}
	now = now.AddDate(-1, 0, 0).Add(time.Minute)
	openStore(t, path, &Options{AdoptClock: true}, h)
	openStore(t, path, nil, h)

	for _, name := range []string{"unused", "renewed"} {
		if tryAdmit(t, s, name) {
			t.Errorf("%s was admitted, although its grant is invalid", name)
		}
	}
	issue(t, s, "renewed")
	due, err := s.TakeOver(t.Context(), driver.Stalled{Limit: 10}, func(
		o driver.Operation, _ time.Time,
	) (driver.Change, error) {
		return driver.Change{Write: true, Next: o}, nil
	})
	windows := map[string]time.Duration{}
	for _, o := range due {
		windows[o.Use.Name] = o.CallBy.Sub(now)
	}
	if diff := cmp.Diff(
		map[string]time.Duration{"before": time.Hour - time.Minute, "key": 0}, windows,
	); err != nil || diff != "" {
		t.Errorf("TakeOver returned %v, and other operations or call windows (-want +got):\n%s", err, diff)
	}
	now = now.Add(time.Hour + s.Identity().Timings.AdmissionLeeway)
	if tryAdmit(t, s, "renewed") {
		t.Error("the grant didn't expire")
	}
	n := newOp(s, "signed")
	n.Terms, n.IssuedAt, n.ExpiresAt = driver.TermsSigned, now, now.Add(2*day)
	if _, ok, err := s.Admit(t.Context(), n); !ok || err != nil {
		t.Errorf("for a grant with the raised lifetime, Admit returned %v and %v", ok, err)
	}
}
