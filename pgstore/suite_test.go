package pgstore

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/storetest"
	"github.com/pawl-go/pawl/timings"
)

func TestStoreSuitePasses(t *testing.T) {
	eachVersion(t, func(t *testing.T, major int, dsn string) {
		storetest.Run(t, harness(dsn))
		if major == pgtest.NewestVersion(t) {
			storetest.RunTx[pgx.Tx](t, harness(dsn))
		}
	})
}

func harness(dsn string, parameters ...string) storetest.New {
	return func(t *testing.T, tm timings.Timings) storetest.Data {
		p := newFixture(t, dsn).withClock(t)
		networks := map[driver.Store]*pgtest.Network{}
		return storetest.Data{
			Durable: true,
			Open: func(t *testing.T) driver.Store {
				n := &pgtest.Network{}
				s := p.open(t, Options{Timings: tm, dial: n.Dial}, parameters...)
				networks[s] = n
				return s
			},
			Advance: func(d time.Duration) { p.advance(t, d) },
			Crash: func() {
				for _, n := range networks {
					n.SetDown(true)
				}
			},
			Lose: func(s driver.Store) { loseNextCommit(networks[s]) },
		}
	}
}
