package toolcall

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// dialog carries the questions of a running tool to the client. A question stays until it is answered, because a
// client can drop it. The zero value has no question.
type dialog struct {
	mu       sync.Mutex
	states   []string       // name the questions so far in the calls that answer them
	question jsontext.Value // nil unless one is open
	answer   chan Object    // for the open question
	next     chan struct{}  // is closed at the next question
}

// ask returns the params of the call that answers a question. The server's own requestState stays in this process, so
// that the client can neither change nor replay it.
func (d *dialog) ask(ctx context.Context, operation string, question Object) (Object, error) {
	answer := make(chan Object, 1)
	d.mu.Lock()
	state := fmt.Sprintf("%s/%d", operation, len(d.states)+1)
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

// hear passes a call on if it answers the open question. A call without a state, or with that of an earlier question,
// only repeats. The error is an *Error for any other state, which MCP demands.
func (d *dialog) hear(params Object) error {
	state := Read[string](params["requestState"])
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.question == nil || state == "":
	case state == d.states[len(d.states)-1]:
		d.question = nil
		d.answer <- params
	case !slices.Contains(d.states, state):
		return &Error{Code: CodeParams, Message: "pawl: the requestState isn't that of the tool's question; send it unchanged"}
	}
	return nil
}

// open returns the open question. If there is none, it returns a channel that is closed when one comes.
func (d *dialog) open() (jsontext.Value, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next == nil {
		d.next = make(chan struct{})
	}
	return d.question, d.next
}
