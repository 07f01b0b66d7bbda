package toolrecord

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

func TestCancellationIsRecordedOnceAndOnlyBeforeTheCallEnds(t *testing.T) {
	store, now := &driver.Identity{Timings: timings.Timings{}.Filled()}, time.Now()
	waiting := driver.Request{AnswerBy: now.Add(time.Hour)}
	approved, canceled, exited := waiting, waiting, waiting
	approved.ApprovedAt = now
	canceled.CanceledAt = now.Add(-time.Minute)
	exited.CanceledAt, exited.ExitedAt = canceled.CanceledAt, canceled.CanceledAt
	grant := &driver.Grant{IssuedAt: now, ExpiresAt: now.Add(time.Hour)}
	for name, c := range map[string]struct {
		known            driver.Known
		onCancel, onExit bool // whether the request is written
	}{
		"waiting":  {known: driver.Known{Request: &waiting}, onCancel: true, onExit: true},
		"approved": {known: driver.Known{Request: &approved, Grant: grant}, onExit: true},
		"canceled": {known: driver.Known{Request: &canceled}, onExit: true},
		"exited":   {known: driver.Known{Request: &exited}},
		"expired":  {known: driver.Known{Request: &driver.Request{AnswerBy: now.Add(-time.Hour)}}},
	} {
		c.known.Now = now
		for isExit, want := range map[bool]bool{false: c.onCancel, true: c.onExit} {
			if written := markCanceled(store, c.known, isExit).Request != nil; written != want {
				t.Errorf("%s request, exit=%t: written is %t", name, isExit, written)
			}
		}
	}
}
