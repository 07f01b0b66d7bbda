package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
)

// askInOrder makes calls that require approval, and returns their IDs and arguments.
func (w *fixture) askInOrder(n int) (ids, arguments []string) {
	for i := range n {
		arguments = append(arguments, fmt.Sprintf(`{"n":%d}`, i+1))
		ids = append(ids, w.call("waiting", "write", arguments[i]).id)
	}
	return ids, arguments
}

// runsInOrder reports whether eight calls run one at a time and in request order if they are approved in that order,
// with or without a restart.
func runsInOrder(w *fixture, seed uint64) bool {
	random := rand.New(rand.NewPCG(seed, 0))
	var running, overlapped atomic.Int32
	length := time.Duration(random.IntN(2000)) * time.Millisecond
	w.setTool(func(context.Context, Object) (jsontext.Value, error) {
		overlapped.Add(running.Add(1) - 1)
		defer running.Add(-1)
		time.Sleep(length)
		return textResult("done"), nil
	})
	ids, arguments := w.askInOrder(8)
	restartAt := random.IntN(2 * len(ids))
	for i, id := range ids {
		if i == restartAt {
			w.stop()
		}
		w.advanceTime(time.Duration(random.IntN(2)*random.IntN(700)) * time.Millisecond)
		w.approve(id)
	}
	if w.holder == nil {
		w.start()
	}
	w.advanceTime(time.Minute)
	return w.callArgs() == strings.Join(arguments, " ") && overlapped.Load() == 0
}

func TestCallsRunInRequestOrder(t *testing.T) { // [T1]
	for seed := range uint64(40) {
		withFixture(t, func(w *fixture) {
			if !runsInOrder(w, seed) {
				w.Errorf("with the seed %d, the calls ran as %s", seed, w.callArgs())
			}
		})
	}
}

// backendWithDistinctCallers is a faulty backend that makes each request appear to have a different caller.
type backendWithDistinctCallers struct{ Backend }

func (b backendWithDistinctCallers) Review(ctx context.Context, id string, c *api.Caller) (approvals.Review, error) {
	r, err := b.Backend.Review(ctx, id, c)
	r.For = r.ID
	return r, err
}

func TestWrongOrderIsDetected(t *testing.T) {
	noticed := false
	for seed := range uint64(5) {
		withFixture(t, func(w *fixture) {
			w.wrap = func(b Backend) Backend { return backendWithDistinctCallers{b} }
			noticed = noticed || !runsInOrder(w, seed)
		})
	}
	if !noticed {
		t.Error("the check passes a holder that keeps no order")
	}
}

func TestCallsApprovedOutOfOrderStillRunInOrder(t *testing.T) {
	withFixture(t, func(w *fixture) {
		ids, arguments := w.askInOrder(3)
		w.stop()
		w.approve(ids[2], ids[0], ids[1])
		w.start()
		w.advanceTime(time.Minute)
		w.equal("the order", w.callArgs(), strings.Join(arguments, " "))
	})
}

func TestCallThatCannotRunBlocksNoOtherCallForever(t *testing.T) { // [T1]
	question := jsontext.Value(`{"resultType":"input_required","inputRequests":{"q":{}}}`)
	for name, first := range map[string]func(w *fixture, id string){
		"it waits":    func(*fixture, string) {},
		"it's denied": func(w *fixture, id string) { w.answer(id, false) },
		"its response was lost": func(w *fixture, id string) {
			w.respond(nil, errors.New("the connection broke"))
			w.approve(id)
		},
		"its tool waits for the client": func(w *fixture, id string) {
			w.respond(question, nil)
			w.approve(id)
		},
		"its tool is gone": func(w *fixture, id string) {
			w.mu.Lock()
			w.toolList = `[{"name": "credit"}]`
			w.mu.Unlock()
			w.approve(id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(w *fixture) {
				id := w.call("waiting", "write", `{"n":1}`).id
				first(w, id)
				w.advanceTime(5 * time.Second)
				w.setTool(nil)
				if strings.HasPrefix(name, "its tool") { // the first call is approved and hasn't ended
					text := w.call("approved", "credit", `{"amount":1}`).text
					w.wantText(text, id)
					w.advanceTime(5 * time.Minute)
					if w.review(id).Status == "approved" {
						w.wantText(text, "pawl revoke "+id)
						revocation := pawl.Revocation{By: "bob", Reason: "the tool is gone"}
						w.equal("the error", w.gate.Revoke(w.Context(), pawl.Grant{ID: id}, revocation), nil)
						w.advanceTime(time.Minute)
					}
					w.wantText(w.call("withdrawn", "credit", `{"amount":1}`).text, id)
				}
				w.call("succeeded", "credit", `{"amount":1}`)
			})
		})
	}
}

func TestUnsentCallKeepsItsQueuePosition(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setTool(func(context.Context, Object) (jsontext.Value, error) {
			w.setTool(nil)
			return nil, ErrNotSent
		})
		ids, _ := w.askInOrder(2)
		w.approve(ids...)
		w.advanceTime(time.Minute)
		w.equal("the attempts", w.callArgs(), `{"n":1} {"n":1} {"n":2}`)
	})
}

func TestCallersDontWaitForEachOther(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.setTool(func(context.Context, Object) (jsontext.Value, error) {
			w.setTool(nil)
			time.Sleep(time.Minute)
			return textResult("done"), nil
		})
		w.call("admitted", "credit", `{"amount":1}`)
		w.call("approved", "credit", `{"amount":2}`)
		alice := api.FromCaller(pawl.Caller{Principal: "alice"})
		w.equal("another caller's call",
			w.send(w.Context(), Call{From: alice, Params: paramsOf("credit", `{"amount":3}`)}).status, "succeeded")
	})
}
