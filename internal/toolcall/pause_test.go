package toolcall

import (
	"context"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// runDespite asserts that a call is paused behind the request blocker, and that repeating it starts it.
func (w *fixture) runDespite(blocker, tool, arguments string) {
	w.Helper()
	w.wantText(w.call("approved", tool, arguments).text, "wasn't started", blocker)
	w.call("succeeded", tool, arguments)
}

// failFirstOf approves the requests, and lets the first one's tool return an error.
func (w *fixture) failFirstOf(ids ...string) {
	w.respond(toolError("the disk is full"), nil)
	w.approve(ids...)
	w.advanceTime(10 * time.Second)
	w.setTool(nil)
}

var acknowledgmentPattern = regexp.MustCompile(`skip-[^"]+`)

func TestEachPausedCallNeedsItsOwnReply(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		ids, arguments := w.askInOrder(3)
		w.failFirstOf(ids...)
		// A host sends these three retries before the model has read any reply.
		w.call("needs_reconciliation", "write", arguments[0])
		w.wantText(w.call("approved", "write", arguments[1]).text, ids[0])
		w.wantText(w.call("approved", "write", arguments[2]).text, ids[0], ids[1])
		w.call("succeeded", "write", arguments[1])
		w.advanceTime(time.Minute)
		w.equal("the calls", w.callArgs(), `{"n":1} {"n":2}`)
		w.call("succeeded", "write", arguments[2])
	})
}

func TestAgentWithAProcessForEachCallCanAcknowledge(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		ids, arguments := w.askInOrder(2)
		w.failFirstOf(ids...)
		w.start()
		token := acknowledgmentPattern.FindString(w.call("approved", "write", arguments[1]).text)
		w.start()
		w.call("approved", "write", withRerun("skip-00000000", arguments[1]))
		w.start()
		w.call("succeeded", "write", withRerun(token, arguments[1]))
		w.equal("the calls", w.callArgs(), `{"n":1} {"n":2}`)
	})
}

func TestPausedCallStartsOnceItsBlockerIsResolvedAsASuccess(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		ids, _ := w.askInOrder(2)
		w.failFirstOf(ids...)
		success := api.Resolution{Outcome: api.Outcome{Status: api.Succeeded}, Reason: "the copy is complete"}
		must.Value(w.bob(access.Operate).Resolve(w.Context(), w.review(ids[0]).OperationID, success))
		w.advanceTime(2 * time.Second)
		w.equal("the later call", w.review(ids[1]).Status, "succeeded")
	})
}

func TestCallBehindAWithdrawnApprovalIsPaused(t *testing.T) { // [T5]
	for _, approved := range []bool{true, false} {
		withFixture(t, func(w *fixture) {
			ids, arguments := w.askInOrder(2)
			agent := w.holder.backend.(localBackend)
			w.stop()
			if approved {
				w.approve(ids[0])
			}
			must.Value(agent.Withdraw(w.Context(), api.Withdrawal{ID: ids[0]}))
			w.approve(ids[1])
			if approved {
				w.wantText(w.call("approved", "write", arguments[1]).text, ids[0], "was withdrawn")
			}
			w.call("succeeded", "write", arguments[1])
		})
	}
}

func TestBlockerIsFoundBeyondTheNewestRequests(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		ids, _ := w.askInOrder(1)
		for n := range 2 * queuePageSize {
			w.call("succeeded", "credit", fmt.Sprintf(`{"amount":1,"n":%d}`, n))
		}
		w.failFirstOf(ids[0], w.call("waiting", "write", `{"n":2}`).id)
		w.advanceTime(3 * scanInterval)
		w.start()
		w.advanceTime(3 * scanInterval)
		w.runDespite(ids[0], "write", `{"n":2}`)
	})
}

// listCounter counts a holder's list queries.
type listCounter struct {
	Backend
	count *atomic.Int32
}

func (b listCounter) Reviews(ctx context.Context, f approvals.Filter, c *api.Caller) (api.ReviewList, error) {
	b.count.Add(1)
	return b.Backend.Reviews(ctx, f, c)
}

func TestPausedCallDoesNotRereadItsQueue(t *testing.T) {
	withFixture(t, func(w *fixture) {
		var lists atomic.Int32
		w.wrap = func(b Backend) Backend { return listCounter{Backend: b, count: &lists} }
		ids, _ := w.askInOrder(3)
		w.failFirstOf(ids...)
		lists.Store(0)
		w.advanceTime(10 * scanInterval)
		w.equal("the queries", lists.Load(), int32(10))
	})
}

func TestUserLearnsWhatBlocksACall(t *testing.T) {
	withFixture(t, func(w *fixture) {
		ids, _ := w.askInOrder(2)
		explain := func() string {
			return ExplainDelay(w.Context(), w.bob().Reviews, nil, w.review(ids[1]))
		}
		w.equal("the note of a pending call", explain(), "")
		w.stop()
		w.approve(ids[1])
		w.wantText(explain(), "start the agent")
		w.start()
		w.failFirstOf(ids[0])
		w.wantText(explain(), ids[0], "repeats the call", "pawl revoke")
		w.wantNoText(explain(), "disk")
	})
}

func TestReplyThatCrossesACancellationAcknowledgesNothing(t *testing.T) { // [T5]
	withFixture(t, func(w *fixture) {
		w.options.ForwardCancel = true
		w.options.Wait = time.Minute
		w.respondWhenCanceled(nil, context.Canceled)
		ids, arguments := w.askInOrder(2)
		w.approve(ids...)
		ctx, cancel := context.WithCancel(w.Context())
		go w.send(ctx, Call{Params: paramsOf("write", arguments[1])})
		w.callAndCancel("write", arguments[0])
		w.advanceTime(time.Second)
		cancel()
		w.advanceTime(time.Minute)
		w.setTool(nil)
		w.runDespite(ids[0], "write", arguments[1])
	})
}

func TestSkippedCallStaysSkippedAfterCallsToAnotherServer(t *testing.T) { // [T6]
	withFixture(t, func(w *fixture) {
		ids, _ := w.askInOrder(2)
		w.failFirstOf(ids...)
		w.runDespite(ids[1], "credit", `{"amount":1}`)
		other := w.otherProcess()
		other.options.Name = "another"
		defer other.stop()
		for n := range 2 * queuePageSize {
			other.call("succeeded", "credit", fmt.Sprintf(`{"amount":1,"n":%d}`, n))
		}
		w.call("succeeded", "credit", `{"amount":2}`)
	})
}
