package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
)

const (
	writeA              = `{"content":"A"}`
	writeB              = `{"content":"B"}`
	smallCredit         = `{"amount":5}`
	needsReconciliation = "needs_reconciliation"
)

func TestAgentCanRequestARerunAfterAToolError(t *testing.T) { // [T2]
	for name, c := range map[string]struct {
		result jsontext.Value
		err    error
	}{
		"of the tool":   {result: toolError("no such folder")},
		"of JSON-RPC":   {err: &Error{Code: CodeInternal, Message: "no such folder"}},
		"of the status": {err: &Error{Code: CodeInternal, Message: "no such folder", Status: 403}},
	} {
		for earlierStatus, rights := range map[string][]string{needsReconciliation: nil, "failed": {access.Operate}} {
			t.Run(name+", "+earlierStatus, func(t *testing.T) {
				withFixture(t, func(w *fixture) {
					w.respond(c.result, c.err)
					first := w.callWithApproval(needsReconciliation, "write", writeA)
					w.wantText(first.text, "no such folder", "may have happened", `"pawl_again": "`+first.id)
					w.equal("a plain repeat", w.call(needsReconciliation, "write", writeA).id, first.id)

					w.setTool(nil)
					w.start()
					second := w.call("waiting", "write", withRerun(first.id, writeA))
					w.wantText(w.review(second.id).Why, "Warning", first.id+" at")
					w.wantNoText(w.review(second.id).Why, "no such folder") // [S2] a chat gets this text
					w.wantText(w.review(second.id).SameAction[0].Reason, "no such folder")
					w.equal("the call that it follows", w.review(second.id).After, first.id)
					w.equal("asking twice", w.call("waiting", "write", withRerun(first.id, writeA)).id, second.id)
					w.answer(second.id, true, rights...)
					w.call("succeeded", "write", writeA)
					w.equal("the calls", w.callArgs(), writeA+" "+writeA)
					w.equal("the earlier call", w.review(first.id).Status, earlierStatus)
				})
			})
		}
	}
}

func TestLostResponseBlocksReruns(t *testing.T) { // [T2]
	lost := func(context.Context, Object) (jsontext.Value, error) { return nil, errors.New("the connection broke") }
	for name, prepare := range map[string]func(*fixture){
		"lost":         func(w *fixture) { w.setTool(lost) },
		"not a result": func(w *fixture) { w.respond([]byte(`{}`), nil) },
		"lost, and then an error": func(w *fixture) {
			w.options.Idempotent = []string{"write"}
			w.setTool(func(ctx context.Context, params Object) (jsontext.Value, error) {
				w.respond(toolError("it exists"), nil)
				return lost(ctx, params)
			})
		},
		"a task whose result is refused": func(w *fixture) {
			w.toolList = `[{"name": "write", "execution": {"taskSupport": "required"}}, {"name": "credit"}]`
			w.setTool(func(_ context.Context, params Object) (jsontext.Value, error) {
				if params["taskId"] != nil {
					return nil, &Error{Code: CodeParams, Message: "no such task"}
				}
				return []byte(`{"task":{"taskId":"t1"}}`), nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(w *fixture) {
				prepare(w)
				id := w.call("waiting", "write", writeA).id
				w.approve(id)
				w.advanceTime(time.Minute)
				w.wantNoText(w.call(needsReconciliation, "write", writeA).text, againArgument)
				w.setTool(nil)
				w.call("succeeded", "credit", smallCredit)
				w.advanceTime(2 * time.Hour)
				w.equal("after another success", w.call(needsReconciliation, "write", writeA).id, id)
				w.equal("with pawl_again", w.call(needsReconciliation, "write", withRerun(id, writeA)).id, id)
			})
		})
	}
}

// A requester can name any request in After, so an approval must resolve only an identical call that has ended.
func TestApprovalResolvesNoOtherCall(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.respond(toolError("no"), nil)
		other := w.callWithApproval(needsReconciliation, "write", writeB).id
		w.respond(nil, errors.New("the connection broke"))
		lost := w.callWithApproval(needsReconciliation, "write", writeA).id
		intent := api.Intent{Kind: "mcp.call", Details: []byte(w.review(lost).Details)}
		alice := api.FromCaller(pawl.Caller{Principal: "alice"})
		for id, ask := range map[string]api.Ask{
			"another intent":  {After: other, Intent: intent},
			"a lost response": {After: lost, Intent: intent},
			"another caller":  {After: other, Intent: api.Intent{Kind: "mcp.call", Details: []byte(w.review(other).Details)}, From: alice},
			"no such request": {After: "missing", Intent: intent},
		} {
			ask.ID = id
			_, err := w.holder.backend.Ask(w.Context(), ask)
			w.equal("the request waits", errors.Is(err, pawl.ErrPending), true)
			w.answer(id, true, access.Operate)
		}
		w.equal("the other call", w.review(other).Status, needsReconciliation)
		w.equal("the lost call", w.review(lost).Status, needsReconciliation)
	})
}

func TestSameCallAfterAnotherSuccessIsNew(t *testing.T) { // [T2]
	withFixture(t, func(w *fixture) {
		first := w.callWithApproval("succeeded", "write", writeA)
		w.answer(w.call("waiting", "write", `{"content":"denied"}`).id, false)
		alice := api.FromCaller(pawl.Caller{Principal: "alice"})
		w.send(w.Context(), Call{From: alice, Params: paramsOf("credit", smallCredit)})
		w.equal("without a success of this caller", w.call("succeeded", "write", writeA).replayed, true)

		w.callWithApproval("succeeded", "write", writeB)
		w.start()
		third := w.callWithApproval("succeeded", "write", writeA)
		w.wantText(w.review(third.id).Why, first.id+" at", "Another call has run since")
		w.equal("the third call", w.call("succeeded", "write", writeA).id, third.id)
		w.equal("the calls", w.callArgs(), strings.Join([]string{writeA, smallCredit, writeB, writeA}, " "))
	})
}

// Pawl instructed the agent to call again for each result, and stated that the tool wouldn't run twice.
func TestFetchingAResultCreatesNoRequest(t *testing.T) {
	withFixture(t, func(w *fixture) {
		ids, arguments := w.askInOrder(3)
		w.approve(ids...)
		w.advanceTime(time.Minute)
		for i, id := range ids {
			r := w.call("succeeded", "write", arguments[i])
			w.equal("the request", r.id, id)
			w.equal("a repeat", r.replayed, false)
			w.equal("a note about later calls", strings.Contains(r.text, "other calls have run since"), i < 2)
		}
	})
}

// rerunsRequireApproval reports whether reruns of an auto-approved call require human approval: after a tool error,
// after that rerun is denied, and after an expiry.
func rerunsRequireApproval(w *fixture) bool {
	w.respond(toolError("locked"), nil)
	id := w.call(needsReconciliation, "credit", smallCredit).id
	w.setTool(nil)
	for _, end := range []func(){
		func() { w.answer(id, false) },
		func() { w.answer(id, false); w.advanceTime(2 * time.Hour) },
		func() { w.stop(); w.advanceTime(25 * time.Hour) },
		func() { w.stop(); w.approve(id); w.advanceTime(time.Hour) },
		func() {},
	} {
		r := w.try("credit", withRerun(id, smallCredit))
		if r.status != "waiting" {
			return false
		}
		id = r.id
		end()
	}
	return w.callArgs() == smallCredit
}

func TestRerunAfterAnErrorIsNeverAutoApproved(t *testing.T) { // [T2]
	withFixture(t, func(w *fixture) {
		w.equal("a person is needed", rerunsRequireApproval(w), true)
		last := w.call("waiting", "credit", smallCredit)
		w.wantText(last.id, rerunSuffix)
		w.wantText(w.review(last.id).Why, "may have had an effect")
		w.wantText(fmt.Sprint(w.review(last.id).SameAction), "locked")
		w.approve(last.id)
		w.call("succeeded", "credit", smallCredit)
		w.call("succeeded", "credit", withRerun(last.id, smallCredit)) // as after each success
	})
	withFixture(t, func(w *fixture) {
		w.call("succeeded", "credit", smallCredit)
		w.call("succeeded", "credit", `{"amount":6}`)
		w.call("waiting", "credit", smallCredit)
	})
}

// backendIgnoringAfter is a faulty backend that ignores that a request follows another one.
type backendIgnoringAfter struct{ Backend }

func (b backendIgnoringAfter) Ask(ctx context.Context, ask api.Ask) (api.Waiting, error) {
	ask.After = ""
	return b.Backend.Ask(ctx, ask)
}

func TestAutoApprovedRerunIsDetected(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.wrap = func(b Backend) Backend { return backendIgnoringAfter{b} }
		w.equal("a person is needed", rerunsRequireApproval(w), false)
	})
}

func TestCallStaysARetryIfNoRuleHasApprovers(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setRules()
		w.respond(toolError("locked"), nil)
		id := w.call(needsReconciliation, "credit", smallCredit).id
		r := w.call(needsReconciliation, "credit", withRerun(id, smallCredit))
		w.wantText(r.text, "no rule of the kind mcp.credit allows that")
		w.wantNoText(r.text, againArgument)

		w.setTool(nil)
		w.call("succeeded", "credit", `{"amount":6}`)
		w.call("succeeded", "credit", `{"amount":7}`)
		r = w.call("succeeded", "credit", `{"amount":6}`)
		w.equal("the same call after another", r.replayed, true)
		w.wantText(r.text, "nothing ran now", "may have undone it", againArgument)
		w.wantNoText(r.text, "rule")
		w.equal("the advised call", w.call("succeeded", "credit", withRerun(r.id, `{"amount":6}`)).replayed, false)
	})
}

func TestReplayedErrorSaysThatNothingRan(t *testing.T) {
	for status, errorMeansFailed := range map[string][]string{needsReconciliation: nil, "failed": {"credit"}} {
		withFixture(t, func(w *fixture) {
			w.options.ErrorMeansFailed = errorMeansFailed
			w.respond(toolError("2 tests failed"), nil)
			first, second := w.call(status, "credit", smallCredit), w.call(status, "credit", smallCredit)
			w.equal("the first call's pawl/repeat", first.replayed, false)
			w.wantNoText(first.text, "nothing ran")
			w.equal("the second call's pawl/repeat", second.replayed, true)
			w.wantText(second.text, "nothing ran now", "2 tests failed", againArgument)
		})
	}
}

func TestApproverIsWarnedOfSameCallFromAnotherDirectory(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.options.Name, w.options.Origin = "server.py-11111111", "Asked in a."
		w.respond(nil, errors.New("the connection broke"))
		first := w.callWithApproval(needsReconciliation, "write", writeA)
		w.wantNoText(w.review(first.id).Why, "Warning")

		// The other proxy runs already when the second call comes.
		firstHolder := w.holder
		defer firstHolder.Close()
		w.holder = nil
		w.options.Name, w.options.Origin = "server.py-22222222", "Asked in b."
		w.wantText(w.review(w.call("waiting", "write", writeA).id).Why, "Warning", "another directory", first.id,
			needsReconciliation)
		second := w.call("waiting", "write", writeB)
		w.wantNoText(w.review(second.id).Why, "Warning")
		w.stop()
		w.holder = firstHolder
		w.wantText(w.review(w.call("waiting", "write", writeB).id).Why, second.id, "(waiting)", "Asked in a.")

		w.options.Name = "other.py-11111111"
		w.start()
		w.wantNoText(w.review(w.call("waiting", "write", writeA).id).Why, "Warning")
	})
}

func TestWarningsAlwaysFit(t *testing.T) {
	withFixture(t, func(w *fixture) {
		tool := strings.Repeat("t", 60)
		w.toolList = `[{"name": "` + tool + `"}]`
		w.options.Origin = "Asked through pawl mcp in " + strings.Repeat("\U0001F600", 150) + " (environment 0a1b2c3d)."
		w.respond(toolError(strings.Repeat("é\x01", 1000)), nil)
		id := w.callWithApproval(needsReconciliation, tool, writeA).id
		r := w.review(w.call("waiting", tool, withRerun(id, writeA)).id)
		w.wantText(r.Why, id, humanApprovalMarker, w.options.Origin)
	})
}

func TestFetchingResultsAfterARestartCreatesNoRequest(t *testing.T) {
	withFixture(t, func(w *fixture) {
		ids, arguments := w.askInOrder(3)
		w.setTool(func(context.Context, Object) (jsontext.Value, error) {
			time.Sleep(time.Second)
			return textResult("done"), nil
		})
		w.approve(ids...)
		w.advanceTime(time.Minute)
		w.start()
		for i, id := range ids {
			w.equal("the request", w.call("succeeded", "write", arguments[i]).id, id)
		}
		w.equal("after its delivery", w.call("waiting", "write", arguments[0]).id, ids[0]+"/2")
	})
}

func TestAnyCallThatHasRunMakesASuccessOutdated(t *testing.T) { // [T2]
	const add, commit = `{"git":"add"}`, `{"git":"commit"}`
	for _, status := range []string{"needs_reconciliation", "failed"} {
		withFixture(t, func(w *fixture) {
			if status == "failed" {
				w.options.ErrorMeansFailed = []string{"write"}
			}
			first := w.callWithApproval("succeeded", "write", add)
			w.answer(w.call("waiting", "write", `{"git":"push"}`).id, false)
			w.equal("replayed after a denial", w.call("succeeded", "write", add).replayed, true)

			w.respond(toolError("the hook rejects the commit"), nil)
			w.callWithApproval(status, "write", commit)
			w.equal(status+": the rerun follows", w.review(w.call("waiting", "write", add).id).After, first.id)
		})
	}
}
