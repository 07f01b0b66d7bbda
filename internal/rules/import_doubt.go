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
		assumeLostCalls(&c.next)
		c.write = true
	}
}

// postponeConfirmation restarts the quiet period, because the other side's attempt may have only just ended. stored is
// the operation before the import.
func (c *changeBuilder) postponeConfirmation(l Listed, stored driver.Operation) {
	isNews := c.write || !l.isRepeatedFor(stored) && !l.sharesOutcome(stored)
	if isNews && AwaitsConfirmation(c.next) {
		c.restartQuietPeriod()
	}
}

// isRepeatedFor reports whether the quiet period of op has started since the first import of l's file [U5].
func (l Listed) isRepeatedFor(op driver.Operation) bool {
	return !l.FirstImportedAt.IsZero() && !op.LeaseUntil.Before(l.FirstImportedAt) && !l.IsLost
}

// precedesConfirmation reports whether an operator has confirmed op since the first import of l's file. The
// confirmation then covers the listed calls, but it can't outweigh a success.
func (l Listed) precedesConfirmation(op driver.Operation) bool {
	return l.isRepeatedFor(op) && l.Status != driver.Succeeded && wasDeclined(op) && l.logHas(EntryResolution)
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
