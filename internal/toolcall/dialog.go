package toolcall

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// A dialog relays a running tool's requests for input (questions) to the client. The zero value is ready to use.
//
// The goroutine that runs the tool publishes a question with askClient, and blocks. A held call gets it from
// pendingQuestion and returns it as its result. The client answers by calling the tool again with the question's
// requestState, and acceptAnswer unblocks askClient. A question stays pending until it is answered, because a client
// can drop it.
type dialog struct {
	mu       sync.Mutex
	declined []string       // the questions whose latest response wasn't "accept"
	states   []string       // the requestState of each question so far
	question jsontext.Value // the pending question, or nil
	answer   chan Object    // receives the answer to the pending question
	next     chan struct{}  // closed when the next question is published
}

// dialogKey is the key of a job's *dialog in the context of its tool call.
type dialogKey struct{}

// RecordAnswer notes the client's response to a tool's request, or nil if it got an error or none. ctx is the tool
// call's context. A [Server] must call it for the requests that it relays itself, as before MCP 2026-07-28.
func RecordAnswer(ctx context.Context, method string, params Object, response jsontext.Value) {
	d, isHeld := ctx.Value(dialogKey{}).(*dialog)
	action := DecodeOrZero[string](Fields(response)["action"])
	needsAction := method == "elicitation/create" && params["task"] == nil // a task's action comes from tasks/result
	if !isHeld || action == "" && !needsAction {
		return
	}
	question := JSON([]jsontext.Value{params["message"], params["requestedSchema"]})
	_ = question.Canonicalize() // if this fails, only the same bytes count as the same question
	d.mu.Lock()
	defer d.mu.Unlock()
	d.declined = slices.DeleteFunc(d.declined, func(q string) bool { return q == string(question) })
	if action != "accept" {
		d.declined = append(d.declined, string(question))
	}
}

func (d *dialog) wasDeclined() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.declined) > 0
}

// askClient publishes a question, and returns the params of the call that answers it, or errNoAnswer if ctx ends. It
// replaces the server's requestState with its own, so that the client can neither alter nor replay the server's.
func (d *dialog) askClient(ctx context.Context, operationID string, question Object) (Object, error) {
	answer := make(chan Object, 1)
	d.mu.Lock()
	state := fmt.Sprintf("%s/%d", operationID, len(d.states)+1)
	d.states = append(d.states, state)
	question["requestState"] = JSON(state)
	d.question = JSON(question)
	d.answer = answer
	if d.next != nil {
		close(d.next)
		d.next = nil
	}
	d.mu.Unlock()

	select {
	case params := <-answer:
		return params, nil
	case <-ctx.Done():
		d.mu.Lock()
		defer d.mu.Unlock()
		d.question = nil
		return nil, errNoAnswer
	}
}

// acceptAnswer passes a call's params to askClient if they answer the pending question. A call with no requestState, or
// with that of an earlier question, is only a retry. Any other state gets an *Error, as MCP requires, but only while a
// question is pending.
func (d *dialog) acceptAnswer(params Object) error {
	state := DecodeOrZero[string](params["requestState"])
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.question == nil || state == "":
	case state == d.states[len(d.states)-1]:
		d.question = nil
		d.answer <- params
	case !slices.Contains(d.states, state):
		return &Error{
			Code:    CodeParams,
			Message: "pawl: requestState doesn't match the tool's request for input; send it unchanged",
		}
	}
	return nil
}

// pendingQuestion returns the pending question or nil, and a channel that is closed when the next one is published.
func (d *dialog) pendingQuestion() (jsontext.Value, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next == nil {
		d.next = make(chan struct{})
	}
	return d.question, d.next
}
