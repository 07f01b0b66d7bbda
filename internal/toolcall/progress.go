package toolcall

import (
	"encoding/json/jsontext"
	"maps"
	"sync"
	"time"
)

// progressInterval is how often a held call sends a progress notification. Some clients time out without them.
const progressInterval = 10 * time.Second

// progressStep is the minimum increase between notifications. It is tiny, so that waiting for approval doesn't advance
// a progress bar that the tool fills later.
const progressStep = 1e-6

// Progress merges the progress notifications of one call, first the holder's and then the tool's, into a sequence of
// increasing values, as MCP requires. A nil *Progress sends nothing.
type Progress struct {
	token jsontext.Value
	send  func(params Object)

	mu   sync.Mutex
	next float64 // the lowest value that can be sent
}

// NewProgress returns a Progress for the call with these params, or nil if the call has no progress token. send
// receives the params of each notifications/progress message.
func NewProgress(call Object, send func(params Object)) *Progress {
	token := Fields(call["_meta"])["progressToken"]
	if token.Kind() != '"' && token.Kind() != '0' {
		return nil
	}
	return &Progress{token: token, send: send}
}

// Send sends a notification. If necessary, it raises the progress value above the previous one.
func (p *Progress) Send(params Object) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	value := max(p.next, DecodeOrZero[float64](params["progress"]))
	p.next = value + progressStep
	params = maps.Clone(params)
	params["progressToken"] = p.token
	params["progress"] = JSON(value)
	p.send(params)
}
