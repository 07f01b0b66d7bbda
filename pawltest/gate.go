// Package pawltest tests your own handlers, and the code around them.
//
// [Run] breaks the calls of a handler to your fake provider or sandbox, and fails if the handler could pay twice.
// [NewGate] returns a gate whose clock the test moves.
//
// The guide is https://github.com/pawl-go/pawl/blob/main/docs/guides/test-a-handler.md.
package pawltest

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/memstore"
)

// Gate is a gate on a new store in memory. The store's clock doesn't move until the test calls Advance.
type Gate struct {
	*pawl.Gate
	tb    testing.TB
	clock *clock
}

// NewGate returns a gate that closes when the test ends. The configuration can be nil. The gate is always passive and has strict
// names. By default, it logs to the test's output. If a handler is invalid, the test fails.
func NewGate(tb testing.TB, c *pawl.Config, handlers ...pawl.Handler) *Gate {
	tb.Helper()
	config := *cmp.Or(c, &pawl.Config{})
	config.Passive, config.StrictNames = true, true
	config.Logger = cmp.Or(config.Logger, slog.New(slog.NewTextHandler(tb.Output(), nil)))
	store, clock := newStore(tb)
	gate, err := pawl.New(tb.Context(), store, &config, handlers...)
	must(tb, err)
	tb.Cleanup(func() { must(tb, gate.Close()) })
	return &Gate{gate, tb, clock}
}

// Advance moves the store's clock forward in one step, as if all processes were down for this time. It then makes one recovery pass,
// waits for its end, and purges. Advance doesn't end the context of a running call.
func (g *Gate) Advance(d time.Duration) {
	g.tb.Helper()
	if d < 0 {
		g.tb.Fatalf("pawltest: Advance got %v; a store's clock can only move forward", d)
	}
	g.clock.moved.Add(int64(d))
	must(g.tb, g.Recover(g.tb.Context()))
	_, err := admin.Purge(g.tb.Context(), g.Store())
	must(g.tb, err)
}

type clock struct {
	start time.Time
	moved atomic.Int64
}

func (c *clock) now() time.Time { return c.start.Add(time.Duration(c.moved.Load())) }

func newStore(tb testing.TB) (*memstore.Store, *clock) {
	tb.Helper()
	c := &clock{start: time.Now().Add(-time.Minute).Truncate(time.Microsecond)}
	store, err := memstore.New(&memstore.Options{Now: c.now})
	must(tb, err)
	c.moved.Add(int64(time.Minute)) // in its first seconds, a store refuses the grants of other issuers
	return store, c
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatalf("pawltest: %v", err)
	}
}
