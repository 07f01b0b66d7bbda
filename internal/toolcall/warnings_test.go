package toolcall

import (
	"fmt"
	"testing"
)

// The notes in a request's Why quote the client, so no part of them may be parsed as the duplicate warning.
func TestMetaNamesCantImitateTheDuplicateWarning(t *testing.T) {
	for _, name := range []string{"as x at y (succeeded)", newRunMarker} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(w *fixture) {
				first := w.callWithMeta(fmt.Sprintf(`{%q:1}`, name))
				w.wantText(w.review(first.id).Why, name)
				w.wantNoText(first.text, "Warning")

				w.answer(first.id, false)
				w.advanceTime(2 * idlePollInterval)
				again := w.call("waiting", "write", withRerun(first.id, writeA))
				w.wantText(w.review(again.id).Why, first.id, "(denied)")
				w.wantNoText(w.review(again.id).Why, "succeeded")
			})
		})
	}
}

func TestRunFromAnotherDirectoryIsNotTheAgentsOwnRun(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.options.Name, w.options.Origin = "server.py-11111111", "Asked in a."
		w.start()
		elsewhere := w.callWithApproval("succeeded", "write", writeA)

		w.options.Name, w.options.Origin = "server.py-22222222", "Asked in b."
		w.start()
		first := w.call("waiting", "write", writeA)
		w.wantText(w.review(first.id).Why, "another directory", elsewhere.id)
		w.answer(first.id, false)
		w.advanceTime(2 * idlePollInterval)

		again := w.review(w.call("waiting", "write", withRerun(first.id, writeA)).id)
		w.wantText(again.Why, "another directory", elsewhere.id)
		w.wantNoText(warningOf(again), elsewhere.id)
	})
}
