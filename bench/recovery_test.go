package bench

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/pgstore"
)

// measureStalledRecovery measures how fast recovery finishes operations whose process died before the provider call.
// The baseline is the rate of complete operations with 64 callers, measured before and after.
func measureStalledRecovery(tb testing.TB, server *pgtest.Server, count int) []string {
	s, err := pgstore.Create(tb.Context(), database(tb, server), &pgstore.Options{Logger: bench.WarningLogger()})
	must.Succeed(tb, err)
	progress("recovery of %d operations", count)
	must.Succeed(tb, bench.Each(tb.Context(), 0, count, func(ctx context.Context, n int) error {
		use, alice := driver.Use{Name: keyOf(n)}, driver.Caller{Principal: "alice"}
		_, _, err := s.Admit(ctx, driver.NewOperation{
			StoreID: s.Identity().StoreID, ID: rules.OperationID(s.Identity().Secret, use, alice),
			Use: use, Terms: driver.TermsNone,
			Intent: driver.Intent{Kind: bench.Credit{}.Kind(), Details: details()}, Caller: alice,
			Lease: time.Millisecond, CallWindow: time.Hour,
		})
		return err
	}))
	baseline, results := []*bench.Workload{postgresGate(tb, database(tb, server), pgstore.Options{}).KeyWorkload()},
		make([]bench.Result, 1)
	measureBaseline := func() {
		for range 5 {
			must.Succeed(tb, bench.RunPass(tb.Context(), baseline, results, 64, 200*time.Millisecond))
		}
	}
	measureBaseline()
	start := time.Now()
	p := newGate(tb, s, nil) // starts recovery
	for p.Calls() < count {
		if !wait.Sleep(tb.Context(), 10*time.Millisecond) || time.Since(start) > 10*time.Minute {
			tb.Fatalf("recovery finished only %d operations", p.Calls())
		}
	}
	must.Succeed(tb, p.Close()) // waits for the last outcomes
	took := time.Since(start).Seconds()
	measureBaseline()
	rate, usual := float64(count)/took, bench.Quantile(results[0].Rates, 0.5)
	return []string{
		fmt.Sprintf("Recovery finished %d stalled operations in %.0f seconds.", count, took),
		fmt.Sprintf("That is **%.2f** times as fast as whole operations with 64 callers.", rate/usual),
	}
}
