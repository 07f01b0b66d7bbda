//go:build linux

package hosts

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// model is a scripted language model behind the four APIs that the hosts use. It is also the hosts' HTTP proxy and
// npm registry, and refuses all such requests.
type model struct {
	t   *testing.T
	url string

	mu         sync.Mutex
	script     func(turn int) (sql string) // the statement to run, or "" to end; it can block
	turns      int
	toolResult string // the last result of a tool, as JSON
}

func newModel(t *testing.T) *model {
	m := &model{t: t}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

// setScript begins a conversation. Its first turn has the number 1.
func (m *model) setScript(script func(turn int) (sql string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.script = script
	m.turns = 0
	m.toolResult = ""
}

func (m *model) conversation() (turns int, toolResult string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.turns, m.toolResult
}

// toolSpec is a tool as a host describes it. Each API uses some of the fields.
type toolSpec struct {
	Name         string     `json:"name"`
	Function     *toolSpec  `json:"function"`
	Tools        []toolSpec `json:"tools"`
	Declarations []toolSpec `json:"functionDeclarations"`
}

// toolCall is a call of execute_sql.
type toolCall struct {
	namespace, name string
	arguments       object
}

// findWrite returns the execute_sql tool of the server behind the proxy.
func findWrite(namespace string, tools []toolSpec) *toolCall {
	for _, o := range tools {
		if name := namespace + o.Name; strings.Contains(name, "db_write") && strings.HasSuffix(name, "execute_sql") {
			return &toolCall{namespace: namespace, name: o.Name}
		}
		inner := append(o.Tools, o.Declarations...)
		if o.Function != nil {
			inner = append(inner, *o.Function)
		}
		if c := findWrite(o.Name, inner); c != nil {
			return c
		}
	}
	return nil
}

// lastResult returns the last part of a conversation that has a tool's result, in any of the APIs.
func lastResult(value any) (found string) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			if inner := lastResult(element); inner != "" {
				found = inner
			}
		}
	case object:
		if v["type"] == "tool_result" || v["type"] == "function_call_output" ||
			v["role"] == "tool" || v["functionResponse"] != nil {
			return asJSON(v)
		}
		return lastResult([]any{v["content"], v["parts"]})
	}
	return found
}

func asJSON(v any) string { return string(must.Value(json.Marshal(v))) }

// prompt is a request to the model. Each API has the conversation in another field.
type prompt struct {
	Model    string     `json:"model"`
	Tools    []toolSpec `json:"tools"`
	Messages []any      `json:"messages"`
	Input    []any      `json:"input"`
	Contents []any      `json:"contents"`
}

// decide returns the model's next call, or nil. A host's own questions, such as for a title, offer no tools.
func (m *model) decide(p prompt) *toolCall {
	c := findWrite("", p.Tools)
	if c == nil {
		return nil
	}
	m.mu.Lock()
	m.turns++
	m.toolResult = lastResult([]any{p.Messages, p.Input, p.Contents})
	script, turn := m.script, m.turns
	m.mu.Unlock()
	sql := script(turn)
	if sql == "" {
		return nil
	}
	c.arguments = object{"sql": sql}
	return c
}

func (m *model) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var p prompt
	if r.Method != http.MethodPost || r.URL.IsAbs() || json.NewDecoder(r.Body).Decode(&p) != nil {
		m.t.Logf("refused: %s %s", r.Method, r.RequestURI)
		http.Error(w, "this test has no network", http.StatusForbidden)
		return
	}
	var events []object
	switch path := r.URL.Path; {
	case strings.HasSuffix(path, "/messages"):
		events = anthropicEvents(p.Model, m.decide(p))
	case strings.HasSuffix(path, "/responses"):
		events = responseEvents(m.decide(p))
	case strings.HasSuffix(path, "/chat/completions"):
		events = chatEvents(m.decide(p))
		defer fmt.Fprint(w, "data: [DONE]\n\n")
	case strings.HasSuffix(path, ":streamGenerateContent"):
		events = geminiEvents(m.decide(p))
	default:
		m.t.Logf("unknown to the model: %s", path)
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for _, event := range events {
		if name, ok := event["type"]; ok {
			fmt.Fprintf(w, "event: %s\n", name)
		}
		fmt.Fprintf(w, "data: %s\n\n", asJSON(event))
	}
}

const finalReply = "Done."

// parallelSep separates statements that the model sends as parallel calls. Only anthropicEvents and responseEvents
// support that.
const parallelSep = " & "

func anthropicEvents(model string, c *toolCall) []object {
	usage := object{"input_tokens": 1, "output_tokens": 1}
	message := object{
		"id":      "msg_" + rand.Text(),
		"type":    "message",
		"role":    "assistant",
		"model":   model,
		"content": []object{},
		"usage":   usage,
	}
	events := []object{{"type": "message_start", "message": message}}
	addBlock := func(index int, block, delta object) {
		events = append(events,
			object{"type": "content_block_start", "index": index, "content_block": block},
			object{"type": "content_block_delta", "index": index, "delta": delta},
			object{"type": "content_block_stop", "index": index})
	}
	reason := "end_turn"
	if c == nil {
		addBlock(0, object{"type": "text", "text": ""}, object{"type": "text_delta", "text": finalReply})
	} else {
		reason = "tool_use"
		for i, sql := range strings.Split(c.arguments["sql"].(string), parallelSep) {
			addBlock(i,
				object{"type": "tool_use", "id": "toolu_" + rand.Text(), "name": c.name, "input": object{}},
				object{"type": "input_json_delta", "partial_json": asJSON(object{"sql": sql})})
		}
	}
	return append(events,
		object{"type": "message_delta", "delta": object{"stop_reason": reason}, "usage": usage},
		object{"type": "message_stop"})
}

func responseEvents(c *toolCall) []object {
	id := rand.Text()
	events := []object{{"type": "response.created", "response": object{"id": id}}}
	addItem := func(item object) { events = append(events, object{"type": "response.output_item.done", "item": item}) }
	if c == nil {
		addItem(object{
			"type": "message", "role": "assistant", "id": id,
			"content": []object{{"type": "output_text", "text": finalReply}},
		})
	} else {
		for sql := range strings.SplitSeq(c.arguments["sql"].(string), parallelSep) {
			addItem(object{
				"type": "function_call", "call_id": rand.Text(),
				"namespace": c.namespace, "name": c.name, "arguments": asJSON(object{"sql": sql}),
			})
		}
	}
	return append(events, object{"type": "response.completed", "response": object{"id": id}})
}

func chatEvents(c *toolCall) []object {
	id := rand.Text()
	delta := object{"role": "assistant", "content": finalReply}
	reason := "stop"
	if c != nil {
		function := object{"name": c.name, "arguments": asJSON(c.arguments)}
		delta = object{
			"role":       "assistant",
			"tool_calls": []object{{"index": 0, "id": id, "type": "function", "function": function}},
		}
		reason = "tool_calls"
	}
	return []object{
		{"id": id, "choices": []object{{"index": 0, "delta": delta}}},
		{"id": id, "choices": []object{{"index": 0, "delta": object{}, "finish_reason": reason}}},
	}
}

func geminiEvents(c *toolCall) []object {
	part := object{"text": finalReply}
	if c != nil {
		part = object{"functionCall": object{"name": c.name, "args": c.arguments}}
	}
	return []object{{
		"candidates": []object{
			{"content": object{"role": "model", "parts": []object{part}}, "finishReason": "STOP"},
		},
		"usageMetadata": object{"promptTokenCount": 1, "totalTokenCount": 2},
	}}
}
