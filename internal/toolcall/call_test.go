package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestToolGetsTheFieldOrderOfTheFirstCall(t *testing.T) {
	withFixture(t, func(w *fixture) {
		const first = `{"table":"t","keys":{"tenant":1,"created":-1},"rows":[{"z":1,"a":"A"}]}`
		const written = `{"table": "t", "pawl_again": "", "keys": {"tenant": 1.0, "created": -1}, ` +
			`"rows": [{"z": 1, "a": "\u0041"}]}`
		id := w.call("waiting", "write", written).id
		w.wantText(string(w.review(id).Details), first)
		const sorted = `{"keys":{"created":-1,"tenant":1},"rows":[{"a":"A","z":1}],"table":"t"}`
		w.equal("another order", w.call("waiting", "write", sorted).id, id)
		w.stop()
		w.approve(id)
		w.call("succeeded", "write", sorted)
		w.equal("the call", w.callArgs(), first)
	})
}

func (w *fixture) callWithMeta(meta string) reply {
	params := paramsOf("write", writeA)
	params["_meta"] = []byte(meta)
	return w.send(w.Context(), Call{Params: params})
}

func TestListedMetaIsPartOfTheCall(t *testing.T) {
	withFixture(t, func(w *fixture) {
		plain := w.call("waiting", "write", writeA).id
		w.options.Meta = []string{"tenant"}
		w.start()
		w.equal("a call without the name", w.callWithMeta(`{"progressToken":1}`).id, plain)
		a, b := w.callWithMeta(`{"tenant":"a"}`).id, w.callWithMeta(`{"tenant":"b"}`).id
		w.equal("three requests", len(slices.Compact([]string{plain, a, b})), 3)
		w.wantText(string(w.review(b).Details), `"meta":{"tenant":"b"}`)
		w.wantNoText(w.review(b).Why, "Warning")

		// Only a holder that passes the name on may run the call.
		w.options.Meta = nil
		w.start()
		w.approve(b)
		w.advanceTime(time.Minute)
		w.equal("the status", w.review(b).Status, "approved")
		w.options.Meta = []string{"tenant"}
		w.start()
		w.advanceTime(time.Minute)
		w.wantText(w.firstMeta(), `"tenant":"b"`, MetaOperation)
	})
}

func TestUnlistedMetaGetsAWarning(t *testing.T) {
	withFixture(t, func(w *fixture) {
		id := w.callWithMeta(`{"tenant":"secret","progressToken":1,"traceparent":"t",` +
			`"io.modelcontextprotocol/logLevel":"info"}`).id
		w.equal("the warning", w.review(id).Why, `Warning: the call has "tenant" in _meta, which the tool won't get.`)
		w.approve(id)
		w.advanceTime(time.Minute)
		w.stop()
		w.wantText(w.log.String(), "Options.Meta", "tenant")
		w.wantNoText(w.log.String()+w.firstMeta(), "secret")
	})
}

func TestLateResultIsDeliveredOnceAndWhole(t *testing.T) {
	withFixture(t, func(w *fixture) {
		large := strings.Repeat("x", 70000)
		w.respond(textResult(large), nil)
		w.approve(w.call("waiting", "write", writeA).id)
		w.advanceTime(30 * time.Minute)

		canceled, cancel := context.WithCancel(w.Context())
		cancel()
		w.send(canceled, Call{Params: paramsOf("write", writeA)})

		first := w.call("succeeded", "write", writeA)
		w.equal("the whole result, without a note", first.text == large, true)
		w.equal("a repeat", first.replayed, false)
		w.wantText(w.call("succeeded", "write", writeA).text, "is a duplicate", "too large to keep")
	})
}

func TestUndeliveredResultsAreBounded(t *testing.T) {
	var u deliveryTracker
	result := textResult(strings.Repeat("x", 12<<20))
	for i := range 4 {
		u.saveResponse(fmt.Sprint(i), identity{}, toolResponse{ranHere: true, result: result})
	}
	for i, forgotten := range []bool{true, true, false, false} {
		r := u.takeResponse(fmt.Sprint(i), true)
		if !r.ranHere || r.evicted != forgotten || (r.result == nil) != forgotten {
			t.Errorf("result %d has %d bytes, and forgotten is %v", i, len(r.result), r.evicted)
		}
	}
	for i := range 2 * maxUndelivered {
		u.markPending(fmt.Sprint(i))
	}
	if len(u.pending) != maxUndelivered || u.isPending("0") {
		t.Errorf("%d deliveries are kept", len(u.pending))
	}
}

func TestSuccessAfterTheTimeoutIsRecorded(t *testing.T) { // [M3]
	for want, result := range map[string]jsontext.Value{
		"succeeded": textResult("late"), needsReconciliation: toolError("canceled"),
	} {
		withFixture(t, func(w *fixture) {
			w.setTool(func(ctx context.Context, _ Object) (jsontext.Value, error) {
				<-ctx.Done()
				return nil, &StillRunningError{Wait: func(context.Context) (jsontext.Value, error) {
					time.Sleep(10 * time.Minute)
					return result, nil
				}}
			})
			w.approve(w.call("waiting", "write", writeA).id)
			w.advanceTime(5 * time.Minute)
			w.wantText(w.call(needsReconciliation, "write", writeA).text, "too late")
			w.advanceTime(10 * time.Minute)
			r := w.call(want, "write", writeA)
			w.equal("the first delivery", r.text == "late", want == "succeeded")
			w.wantNoText(r.text, againArgument)
		})
	}
}

func TestLateSuccessOfAnIdempotentToolCountsUnlessARetrySucceeds(t *testing.T) { // [M3]
	for want, retryResult := range map[string]jsontext.Value{
		"late": toolError("busy"), "retried": textResult("retried"),
	} {
		for _, delay := range []time.Duration{0, 10 * time.Minute} { // before the retry, and after it
			withFixture(t, func(w *fixture) {
				w.options.Idempotent = []string{"write"}
				w.setTool(func(ctx context.Context, _ Object) (jsontext.Value, error) {
					w.respond(retryResult, nil)
					<-ctx.Done()
					return nil, &StillRunningError{Wait: func(context.Context) (jsontext.Value, error) {
						time.Sleep(delay)
						return textResult("late"), nil
					}}
				})
				id := w.call("waiting", "write", writeA).id
				w.approve(id)
				w.advanceTime(15 * time.Minute)
				w.equal("the result", w.call("succeeded", "write", writeA).text, want)
				op := must.Value(w.gate.Get(w.Context(), w.review(id).OperationID, pawl.Caller{Principal: Agent}))
				w.equal("a suspected duplicate", op.DuplicateSuspected, false)
			})
		}
	}
}

func TestErrorKeepsItsCodeAndData(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.respond(nil, &Error{Code: 4711, Message: "no account", Data: []byte(`{"field":"account"}`)})
		w.approve(w.call("waiting", "write", writeA).id)
		w.advanceTime(time.Minute)
		r := w.call(needsReconciliation, "write", writeA)
		w.wantText(r.text, "4711", `{"field":"account"}`)
		const want = `{"code":4711,"message":"no account","data":{"field":"account"}}`
		w.equal("the error", string(Fields(r.result["_meta"])["pawl/error"]), want)
		w.wantText(w.call(needsReconciliation, "write", writeA).text, "code 4711: no account")
	})
}

func TestClientGetsTheAddressForSigningIn(t *testing.T) {
	for status, errorMeansFailed := range map[string][]string{needsReconciliation: nil, "failed": {"write"}} {
		withFixture(t, func(w *fixture) {
			w.options.ErrorMeansFailed = errorMeansFailed
			signIn := &Error{Code: -32042, Message: "sign in", Data: []byte(`{"url":"https://accounts.example"}`)}
			w.respond(nil, signIn)
			id := w.call("waiting", "write", writeA).id
			w.approve(id)
			w.advanceTime(time.Minute)
			w.equal("the error", w.try("write", writeA).err, error(signIn))
			w.equal("the status", w.review(id).Status, status)
			w.wantNoText(w.review(id).Reason, "accounts.example")

			// The client retries the call by itself, without pawl_again.
			w.setTool(nil)
			w.callWithApproval("succeeded", "write", writeA)
		})
	}
}

func TestRejectedCallFailsOnlyWithErrorMeansFailed(t *testing.T) {
	for status, errorMeansFailed := range map[string][]string{needsReconciliation: nil, "failed": {"write"}} {
		withFixture(t, func(w *fixture) {
			w.options.ErrorMeansFailed = errorMeansFailed
			w.respond(nil, &Error{Code: CodeInternal, Message: "HTTP status 429", Status: 429})
			w.wantText(w.review(w.callWithApproval(status, "write", writeA).id).Reason, "429")
		})
	}
}

// askTwice is a tool with two questions.
func askTwice(_ context.Context, params Object) (jsontext.Value, error) {
	state := DecodeOrZero[string](params["requestState"])
	if state == "++" {
		return textResult(string(params["inputResponses"])), nil
	}
	return JSON(Object{
		"requestState":  JSON(state + "+"),
		"inputRequests": JSON(Object{"q" + state: []byte("{}")}),
	}), nil
}

func TestQuestionStaysUntilItIsAnswered(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setTool(askTwice)
		w.approve(w.call("waiting", "write", writeA).id)
		w.advanceTime(time.Minute)
		answer := func(question reply, with string) reply {
			params := paramsOf("write", writeA)
			params["requestState"] = question.result["requestState"]
			params["inputResponses"] = JSON(with)
			return w.send(w.Context(), Call{Params: params})
		}
		first := w.try("write", writeA)
		w.equal("after the client dropped it", string(w.try("write", writeA).result["inputRequests"]), `{"q":{}}`)
		changed := reply{result: Object{"requestState": JSON(DecodeOrZero[string](first.result["requestState"]) + "0")}}
		w.wantText(fmt.Sprint(answer(changed, "one").err), "send it unchanged")
		second := answer(first, "one")
		w.equal("after a repeated answer", string(answer(first, "one").result["inputRequests"]), `{"q+":{}}`)
		w.equal("the result", answer(second, "two").text, `"two"`)
	})
}

func TestUnansweredQuestionIsNotALostResponse(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setTool(askTwice)
		id := w.call("waiting", "write", writeA).id
		w.approve(id)
		w.advanceTime(5 * time.Minute)
		w.wantText(w.call(needsReconciliation, "write", writeA).text, "a question", againArgument)
		w.call("waiting", "write", withRerun(id, writeA))
	})
}

func TestHeldCallSendsProgress(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.options.Wait, w.options.Command = 35*time.Second, "`pawl approvals`"
		params := paramsOf("write", writeA)
		params["_meta"] = []byte(`{"progressToken":7}`)
		var sent []Object
		progress := NewProgress(params, func(p Object) { sent = append(sent, p) })
		id := w.send(w.Context(), Call{Params: params, Progress: progress}).id
		w.equal("notifications", len(sent), 4)
		w.wantText(string(JSON(sent[3])), id, "`pawl approvals`", `"progressToken":7`)

		progress.Send(Object{"progress": JSON(0), "total": JSON(100)})
		progress.Send(Object{"progress": JSON(50), "total": JSON(100)})
		for i := 1; i < len(sent); i++ {
			w.equal("the value increases",
				DecodeOrZero[float64](sent[i]["progress"]) > DecodeOrZero[float64](sent[i-1]["progress"]), true)
		}
		w.equal("the tool's own", string(JSON(sent[5])), `{"progress":50,"progressToken":7,"total":100}`)
	})
}

func TestRequestShowsThatItsCallWasCanceled(t *testing.T) {
	withFixture(t, func(w *fixture) {
		var notified []string
		w.options.OnWaiting = func(r approvals.Review) { notified = append(notified, r.ID) }
		id := w.call("waiting", "write", writeA).id
		before := w.review(id)
		w.equal("after the proxy's own wait", before.CanceledAt.IsZero(), true)

		ctx, cancel := context.WithTimeout(w.Context(), 100*time.Millisecond)
		defer cancel()
		w.send(ctx, Call{Params: paramsOf("write", writeA)})
		after := w.review(id)
		w.equal("canceled", after.CanceledAt.Equal(time.Now()), true)
		w.equal("what the approver saw", after.Seen, before.Seen)
		w.equal("events", len(after.Events), 1)

		w.call("waiting", "write", writeA)
		w.equal("after another call", w.review(id).CanceledAt.IsZero(), true)
		w.equal("notifications", fmt.Sprint(notified), "["+id+"]")
	})
}

func TestAlwaysFreeAndRefusedOverrideTheServer(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.toolList = `[{"name": "write"}, {"name": "click", "annotations": {"destructiveHint": true}},
			{"name": "close", "annotations": {"destructiveHint": true}}]`
		id := w.call("waiting", "write", writeA).id
		w.options.Free, w.options.AlwaysFree, w.options.Refused = []string{"*"}, []string{"click"}, []string{"wr*"}
		w.start()
		w.wantNoText(string(w.holder.RewriteToolList(must.Value(w.serve(w.Context(), "tools/list", nil)))), "write")
		w.equal("always free", must.Value(w.holder.LookUpExempt(w.Context(), w.serve, "click")), true)
		w.equal("only free", must.Value(w.holder.LookUpExempt(w.Context(), w.serve, "close")), false)
		w.equal("refused", w.holder.IsKnownExempt("write"), false)
		_, err := w.holder.LookUpExempt(w.Context(), w.serve, "write")
		w.wantText(fmt.Sprint(err), "doesn't allow")
		w.approve(id)
		w.advanceTime(time.Minute)
		w.equal("calls of a tool that was refused after the asking", w.callArgs(), "")
	})
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	for want, o := range map[string]Options{
		"is a pattern":    {AlwaysFree: []string{"browser_*"}},
		"is refused":      {AlwaysFree: []string{"click"}, Refused: []string{"c*"}},
		"has a kind":      {AlwaysFree: []string{"click"}, Kinds: map[string]string{"click": "mcp.click"}},
		"or a pattern":    {Refused: []string{"["}},
		`"pawl/caller"`:   {Meta: []string{"pawl/caller"}},
		`"progressToken"`: {Meta: []string{"progressToken"}},
	} {
		o.Name = "files"
		_, err := New(t.Context(), nil, o)
		if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v has the error %v, and %q is missing", o, err, want)
		}
	}
}

func TestCloseDoesntWaitForAnAnswer(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setTool(askTwice)
		id := w.call("waiting", "write", writeA).id
		w.approve(id)
		w.try("write", writeA)
		before := time.Now()
		w.stop()
		w.equal("the wait", time.Since(before), time.Duration(0))
		w.wantText(w.review(id).Reason, "a question")
	})
}
