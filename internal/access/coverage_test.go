package access_test

import (
	"context"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

func TestCoverageAllowsForEveryRetention(t *testing.T) { // [L4]
	const day = 24 * time.Hour
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	retentionChange := func(age, former time.Duration) driver.AdminEntry {
		e := auditlog.TimingsEntry(t.Context(),
			timings.Agreed{"IssueSkew": 1, "RetainOperations": former},
			timings.Agreed{"IssueSkew": 2, "RetainOperations": 0})
		e.At = now.Add(-age)
		return e
	}
	yesterday := func(entryType, change string) driver.AdminEntry {
		return driver.AdminEntry{Position: driver.Position{At: now.Add(-day)}, Type: entryType, Change: change}
	}
	// As version 0.3 stores it.
	formerKeys := yesterday("change-timings", "the retention of keys of mail from 48h0m0s to RetainOperations")
	for name, c := range map[string]struct {
		entry        driver.AdminEntry
		keyRetention time.Duration    // of the kind mail
		want         [4]time.Duration // in days, for all operations, those of another kind, requests, and the audit log
	}{
		"no change":         {want: [4]time.Duration{90, 90, 90, 400}},
		"a kind's own":      {keyRetention: day, want: [4]time.Duration{1, 90, 90, 400}},
		"a kind's former":   {entry: formerKeys, want: [4]time.Duration{3, 90, 90, 400}},
		"formerly shorter":  {entry: retentionChange(5*day, 31*day), want: [4]time.Duration{36, 36, 36, 400}},
		"shorter long ago":  {entry: retentionChange(70*day, 31*day), want: [4]time.Duration{90, 90, 90, 400}},
		"a restore":         {entry: yesterday("invalidate-grants", ""), want: [4]time.Duration{1, 1, 1, 1}},
		"an unknown change": {entry: yesterday("change-timings", "?"), want: [4]time.Duration{1, 1, 1, 400}},
		"another setting": {
			entry: yesterday("change-timings", "Replicated from false to true"),
			want:  [4]time.Duration{90, 90, 90, 400},
		},
	} {
		memory, err := memstore.New(&memstore.Options{
			Now:     func() time.Time { return now },
			Timings: timings.Timings{RetainOperations: 90 * day},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := memory.RetainKeys(t.Context(), "mail", c.keyRetention); err != nil {
			t.Fatal(err)
		}
		s := access.Direct(t.Context(), oneEntryStore{Store: memory, entry: c.entry}, access.DirectOptions{})
		for i, e := range []api.Export{
			{Of: api.OfOperations},
			{Of: api.OfOperations, Kinds: []string{"pay"}},
			{Of: api.OfRequests},
			{Of: api.OfAdminLog},
		} {
			got := s.Coverage(t.Context(), e).CompleteFrom
			if margin := got.Sub(now.Add(-c.want[i] * day)); margin <= 0 || margin > 3*time.Minute {
				t.Errorf("%s: %s %v are complete from %v, want %d days ago", name, e.Of, e.Kinds, got, c.want[i])
			}
		}
	}
}

// oneEntryStore is a store whose audit log has one entry.
type oneEntryStore struct {
	*memstore.Store
	entry driver.AdminEntry
}

func (s oneEntryStore) AdminLog(context.Context, driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	return driver.Page[driver.AdminEntry]{Items: []driver.AdminEntry{s.entry}}, nil
}
