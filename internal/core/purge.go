package core

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// The pace of purging [P4].
const (
	purgeInterval = time.Minute
	purgeBatch    = 1000
)

// keeping purges, and tells what is stalled, until the gate closes.
func (e *engine) keeping() {
	g := &Gate{engine: e}
	told := wait.Stopwatch{}
	for e.background.Err() == nil {
		if told.Elapsed() >= purgeInterval {
			told = wait.Start()
			g.tellStalled(e.background)
		}
		report, err := e.store.Purge(e.background, purgeBatch)
		if err == nil && report.Held != "" {
			err = driver.Errorf(driver.ErrMisconfigured, "purge deletes nothing: %s", report.Held)
		}
		if e.background.Err() != nil {
			return
		}
		if err != nil {
			e.event(e.background, Event{Type: EventPurge, Err: err})
		}
		if err != nil || !report.More {
			wait.Sleep(e.background, purgeInterval)
		}
	}
}
