package core

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// Purging deletes rows in small batches, so that it doesn't delay requests for long [P4].
const (
	purgeInterval = time.Minute
	purgeBatch    = 1000
)

// runPurgeLoop deletes rows whose retention period has passed, until the gate closes. It runs batches back to back
// while more rows remain. Once per purgeInterval, it also reports operations that no process is recovering.
func (e *engine) runPurgeLoop() {
	g := &Gate{engine: e}
	uptime := wait.Start()
	sinceStalledCheck := wait.Stopwatch{} // the zero value makes the first check due immediately
	for e.background.Err() == nil {
		if sinceStalledCheck.Elapsed() >= purgeInterval {
			sinceStalledCheck = wait.Start()
			g.checkStalled(e.background, uptime.Elapsed())
		}
		report, err := e.store.Purge(e.background, purgeBatch)
		if err == nil && report.Held != "" {
			err = driver.Errorf(driver.ErrMisconfigured, "purge deletes nothing: %s", report.Held)
		}
		if e.background.Err() != nil {
			return
		}
		if err != nil {
			e.emitEvent(e.background, Event{Type: EventPurge, Err: err})
		}
		if err != nil || !report.More {
			wait.Sleep(e.background, purgeInterval)
		}
	}
}
