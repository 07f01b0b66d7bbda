package toolcall

import (
	"maps"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// progressEvery is how often a held call sends progress. Some clients wait only as long as they get some.
const progressEvery = 10 * time.Second

// progressStep is so small that the holder's progress doesn't move a bar that the tool's own progress fills later.
const progressStep = 1e-6

// Progress sends the progress of one call: the holder's, and then the tool's. MCP demands that the values increase.
// A nil *Progress sends nothing.
type Progress struct {
	token jsontext.Value
	send  func(params Object)

	mu   sync.Mutex
	next float64 // the lowest value that can be sent
}

// NewProgress returns the progress of a call with these params, or nil if the client wants none. send gets the params
// of each notifications/progress.
func NewProgress(call Object, send func(params Object)) *Progress {
	token := Members(call["_meta"])["progressToken"]
	if token.Kind() != '"' && token.Kind() != '0' {
		return nil
	}
	return &Progress{token: token, send: send}
}

// Send sends a notification, and raises its value if an earlier one was as high.
func (p *Progress) Send(params Object) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	value := max(p.next, Read[float64](params["progress"]))
	p.next = value + progressStep
	params = maps.Clone(params)
	params["progressToken"] = p.token
	params["progress"] = JSON(value)
	p.send(params)
}
