package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// BenchmarkLargeInbox measures how the time for an inbox page grows with its number of large requests. Their
// details have 16 kB, and differ only near the end. Each cell is the median of 11 calls.
func BenchmarkLargeInbox(b *testing.B) {
	lines := []string{"| time for a page | 25 requests | 50 requests | 100 requests |", "|---|--:|--:|--:|"}
	addRow := func(name string, newURL func(testing.TB) string) {
		lines = append(lines, latencyRow(b, name,
			largeInbox(b, newURL(b), 25), largeInbox(b, newURL(b), 50), largeInbox(b, newURL(b), 100)))
	}
	addRow("SQLite", enginetest.SQLite.NewURL)
	server := startPostgres(b)
	addRow("PostgreSQL", func(tb testing.TB) string { return server.Database(tb) })
	addRow("MongoDB", enginetest.MongoDB.NewURL)
	printLines(lines)
}

// largeInbox lists a store's n pending requests, whose details have 16 kB, and differ only near their end.
func largeInbox(b *testing.B, url string, n int) *bench.Workload {
	gate := newGate(b, enginetest.Open(b, url), nil).Gate
	credit, bob := bench.NewCredit(), bench.Alice()
	bob.Principal = "bob"
	desk := must.Value(approvals.New(b.Context(), gate, approvals.Rule{Kind: credit.Kind()}))
	for i := range n {
		credit.Account = fmt.Sprintf("%s%03d", strings.Repeat("x", 16_000), i)
		_, err := desk.Ask(b.Context(), approvals.Request{ID: fmt.Sprint(i), For: bench.Alice(), Intent: credit})
		if !errors.Is(err, pawl.ErrPending) {
			b.Fatal(err)
		}
	}
	return &bench.Workload{Do: func(ctx context.Context, _ int) error {
		page, _, err := desk.List(ctx, bob, approvals.Filter{Limit: n})
		if err == nil && len(page) != n {
			err = fmt.Errorf("the page has %d requests", len(page))
		}
		return err
	}}
}
