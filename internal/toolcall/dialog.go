package toolcall

import (
	"context"
	"fmt"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// dialog carries the questions of a running tool to the client. A question stays until it is answered, because a
// client can drop it. The zero value has no question.
type dialog struct {
	mu       sync.Mutex
	asked    int
	state    string         // names the open question in the call that answers it
	question jsontext.Value // nil unless one is open
	answer   chan Object    // for the open question
	next     chan struct{}  // is closed at the next question
}

// ask returns the params of the call that answers a question. The server's own requestState stays in this process, so
// that the client can neither change nor replay it.
func (d *dialog) ask(ctx context.Context, operation string, question Object) (Object, error) {
	answer := make(chan Object, 1)
	d.mu.Lock()
	d.asked++
	d.state = fmt.Sprintf("%s/%d", operation, d.asked)
	question["requestState"] = JSON(d.state)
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

// hear passes a call on if it answers the open question.
func (d *dialog) hear(params Object) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.question != nil && Read[string](params["requestState"]) == d.state {
		d.question = nil
		d.answer <- params
	}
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
