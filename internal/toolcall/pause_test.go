package toolcall

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

const pausedText = "hasn't started, because an operator has paused its kind, and can still run after the resume"

// holdTwoCalls pauses tool calls, and returns the IDs of a held call and of one that is queued behind it.
func (w *fixture) holdTwoCalls() (held, queued string) {
	must.Succeed(w, admin.Pause(w.Context(), w.store, "mcp.call", "incident 42"))
	first := w.callWithApproval("admitted", "write", `{"n":1}`)
	w.wantText(first.text, pausedText, callAgain)
	second := w.callWithApproval("approved", "write", `{"n":2}`)
	w.wantText(second.text, "queued behind the request "+first.id+", which "+pausedText, "failed --reason TEXT")
	w.wantNoText(first.text+second.text, "isn't known", "--may-still-run")
	return first.id, second.id
}

func TestPausedCallsRunInOrderAfterTheResume(t *testing.T) { // [H1, H2, T1]
	withFixture(t, func(w *fixture) {
		held, _ := w.holdTwoCalls()
		w.advanceTime(30 * time.Minute)
		w.start()
		w.wantText(w.call("admitted", "write", `{"n":1}`).text, pausedText)
		w.wantText(ExplainDelay(w.Context(), w.holder.backend.Reviews, nil, w.review(held)), pausedText)
		w.equal("the calls during the pause", w.callArgs(), "")

		must.Succeed(w, admin.Resume(w.Context(), w.store, "mcp.call"))
		w.call("succeeded", "write", `{"n":1}`)
		w.call("succeeded", "write", `{"n":2}`)
		w.equal("the calls", w.callArgs(), `{"n":1} {"n":2}`)
	})
}

func TestCancelingAPausedCallWithdrawsThoseBehindIt(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		held, queued := w.holdTwoCalls()
		must.Value(admin.Resolve(w.Context(), w.store, w.review(held).OperationID,
			admin.Resolution{By: "nina", Reason: "wrong"}))
		must.Succeed(w, admin.Resume(w.Context(), w.store, "mcp.call"))
		w.advanceTime(time.Minute)
		w.equal("the queued call", w.review(queued).Status, "withdrawn")
		w.equal("the calls", w.callArgs(), "")
	})
}

func TestCancelingAPausedCallSparesAnEarlierOne(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		earlier := w.call("waiting", "write", `{"n":1}`).id
		must.Succeed(w, admin.Pause(w.Context(), w.store, "mcp.call", "incident 42"))
		later := w.callWithApproval("admitted", "write", `{"n":2}`).id
		w.approve(earlier)
		w.advanceTime(time.Second)
		must.Value(admin.Resolve(w.Context(), w.store, w.review(later).OperationID,
			admin.Resolution{By: "nina", Reason: "wrong"}))
		w.advanceTime(time.Minute)
		must.Succeed(w, admin.Resume(w.Context(), w.store, "mcp.call"))
		w.call("succeeded", "write", `{"n":1}`)
		w.equal("the calls", w.callArgs(), `{"n":1}`)
	})
}
