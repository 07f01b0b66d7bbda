package rules

import (
	"slices"

	"github.com/pawl-go/pawl/driver"
)

// This file decides what an import means for an ending after which a new ID is safe, and for the provider's
// confirmation, which makes it safe [X2, X4, X6].

// doubtEnding makes an operation after which a new ID is safe count as called instead. Unless l is this very ending, or
// proves that it had no effect either, the other side's call may have had one. stored is the operation before the
// import.
func (c *changeBuilder) doubtEnding(l Listed, stored driver.Operation) {
	agrees := l.sharesOutcome(stored) || l.IsProven || l.Status == driver.Revoked // a revoked side has made no call
	if CanceledUnsent(c.next) {
		agrees = l.sharesOutcome(stored) && !l.NotUnsent
	}
	if NewIDSafe(c.next) && (!agrees || l.NotSafe) {
		AssumeLostCalls(&c.next)
		c.write = true
	}
}

// postponeConfirmation restarts the quiet period, because the other side's attempt may have only just ended. That is a
// write, so the log then shows that this file has reached the operation.
func (c *changeBuilder) postponeConfirmation(l Listed) {
	if AwaitsConfirmation(c.next) && (c.write || !l.isRepeated()) {
		c.restartQuietPeriod()
	}
}

// isRepeated reports whether an import has changed the operation since the first import of l's file [U5]. The file
// alone doesn't show that, because that import can have been interrupted, or have had other kinds.
func (l Listed) isRepeated() bool {
	return !l.FirstImportedAt.IsZero() && !l.IsLost && slices.ContainsFunc(l.Log, func(e driver.Entry) bool {
		return e.Type == EntryImport && !e.At.Before(l.FirstImportedAt)
	})
}

// precedesConfirmation reports whether an operator has confirmed op since l was first imported. The confirmation then
// covers the listed calls, but it can't outweigh a success.
func (l Listed) precedesConfirmation(op driver.Operation) bool {
	return l.isRepeated() && l.Status != driver.Succeeded && wasDeclined(op) && l.logHas(EntryResolution)
}

// followsAnotherImport reports whether an import has changed the operation before.
func (l Listed) followsAnotherImport() bool { return l.logHas(EntryImport) }

// HasSecondStartEntry reports whether an earlier import has logged StartedTwice [U5].
func (l Listed) HasSecondStartEntry() bool {
	return slices.ContainsFunc(l.Log, func(e driver.Entry) bool { return e.Effect == EffectSecondStart })
}

func (l Listed) logHas(entryType string) bool {
	return slices.ContainsFunc(l.Log, func(e driver.Entry) bool { return e.Type == entryType })
}
