package mcpproxy

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// questions are the server's requests to the client, which exist before MCP 2026-07-28. A tool can hang on each of
// them, so the proxy answers for a client that has left. The zero value has none.
type questions struct {
	mu         sync.Mutex
	open       []question
	clientLeft bool
	roots      jsontext.Value // the client's last result of roots/list
	rootsGiven time.Time      // when they were new to the server
}

// question is a request of the server without a response.
type question struct {
	id       jsontext.Value // that the client sees
	serverID jsontext.Value // nil if the server's session has expired
	method   string
	asked    time.Time
}

var errClientLeft = errors.New("the client of this call has left")

// find returns the index of the question with the client's ID, or -1. Its caller holds the lock.
func (qs *questions) find(id jsontext.Value) int {
	return slices.IndexFunc(qs.open, func(q question) bool { return sameID(q.id, id) })
}

// sameID compares IDs by their values, because a client can write a string with other escapes than the server.
func sameID(a, b jsontext.Value) bool {
	if a.Kind() == '"' && b.Kind() == '"' {
		return toolcall.Read[string](a) == toolcall.Read[string](b)
	}
	return bytes.Equal(a, b)
}

// add notes a request, and returns the ID for the client. If the result is false, the proxy must answer.
func (qs *questions) add(m message) (jsontext.Value, bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	id := m.ID
	for qs.find(id) >= 0 { // a new session repeats the IDs, and must not get the answer to an old question
		id = toolcall.JSON("again-" + string(bytes.Trim(id, `"`)))
	}
	qs.open = append(qs.open, question{id: id, serverID: m.ID, method: m.Method, asked: time.Now()})
	return id, !qs.clientLeft && len(qs.open) <= mostRequests
}

// answer closes the question of a response, and returns the server's ID. That is nil if no server waits for it.
func (qs *questions) answer(response message) jsontext.Value {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	i := qs.find(response.ID)
	if i < 0 {
		return nil
	}
	q := qs.open[i]
	qs.open = slices.Delete(qs.open, i, i+1)
	news := qs.rootsGiven.IsZero() || !bytes.Equal(qs.roots, response.Result) // some servers ask during each call
	if q.method == "roots/list" && response.Result != nil && news {
		qs.roots = response.Result
		qs.rootsGiven = time.Now()
	}
	return q.serverID
}

// withdraw closes the question of the server's notifications/cancelled, and puts the client's ID into the params.
func (qs *questions) withdraw(params toolcall.Object) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	i := slices.IndexFunc(qs.open, func(q question) bool {
		return q.serverID != nil && sameID(q.serverID, params["requestId"])
	})
	if i >= 0 {
		params["requestId"] = qs.open[i].id
		qs.open = slices.Delete(qs.open, i, i+1)
	}
}

// expire notes that the server has forgotten all questions.
func (qs *questions) expire() {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.rootsGiven = time.Time{}
	for i := range qs.open {
		qs.open[i].serverID = nil
	}
}

// waits reports whether the server still wants the response to a request.
func (qs *questions) waits(request message) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	i := qs.find(request.ID)
	return i >= 0 && qs.open[i].serverID != nil
}

func (qs *questions) lastRoots() jsontext.Value {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.roots
}

// The waits of a tool for the client's roots.
const (
	longestForRoots = 30 * time.Second
	afterRoots      = 500 * time.Millisecond // no message says that a server has applied them
)

// awaitRoots waits while the server changes its folders, and reports false if ctx ends first. The filesystem server
// asks for the roots right after initialize, and until then refuses paths in them.
func (qs *questions) awaitRoots(ctx context.Context) bool {
	for qs.rootsChange() {
		if !wait.Sleep(ctx, pollEvery) {
			return false
		}
	}
	return true
}

func (qs *questions) rootsChange() bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return time.Since(qs.rootsGiven) < afterRoots || slices.ContainsFunc(qs.open, func(q question) bool {
		return q.method == "roots/list" && q.serverID != nil && time.Since(q.asked) < longestForRoots
	})
}

// respond passes a response to the server, if the server waits for it.
func (l *link) respond(ctx context.Context, m message) error {
	if m.ID = l.questions.answer(m); m.ID == nil {
		return nil
	}
	return l.transport.send(ctx, m)
}

// knownAnswer returns the result of a request that needs neither a person nor a model, or nil.
func (l *link) knownAnswer(method string) jsontext.Value {
	switch method {
	case "ping":
		return []byte("{}")
	case "roots/list":
		return l.questions.lastRoots()
	}
	return nil
}

// answerForClient answers a request of the server in place of the client.
func (l *link) answerForClient(id jsontext.Value, method string) {
	response := message{ID: id, Result: l.knownAnswer(method)}
	if response.Result == nil {
		response = failure(id, errClientLeft)
	}
	_ = l.respond(l.open, response) // a server that doesn't get it has a timeout of its own
}

// leave makes the proxy answer the server's open and later requests.
func (l *link) leave() {
	l.questions.mu.Lock()
	l.questions.clientLeft = true
	open := slices.Clone(l.questions.open)
	l.questions.mu.Unlock()
	for _, q := range open {
		l.answerForClient(q.id, q.method)
	}
}
