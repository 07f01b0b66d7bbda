package mcp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// An interview is a tool that asks numbered questions, all under one key. The right answer to each is its own text.
type interview struct {
	questions int
	isSlow    bool          // after the first answer, the tool waits until its client is told to call again
	resume    chan struct{} // signals that
	received  syncList      // the answers of each request that reached the tool
}

func (v *interview) serve(ctx context.Context, r *mcp.CallToolRequest, _ any) (*mcp.CallToolResult, any, error) {
	answers := r.Params.RequestState
	if response, ok := r.Params.InputResponses["input"].(*mcp.ElicitResult); ok {
		answers += fmt.Sprint(response.Content["text"])
	}
	v.received.add(answers)
	if v.isSlow && len(answers) == 1 {
		select {
		case <-v.resume:
		case <-ctx.Done():
		}
	}
	if len(answers) == v.questions {
		return nil, creditResult{ID: answers}, nil
	}
	question := &mcp.ElicitParams{
		Message:         fmt.Sprint(len(answers) + 1),
		RequestedSchema: json.RawMessage(`{"type":"object","properties":{"text":{"type":"string"}}}`),
	}
	return &mcp.CallToolResult{RequestState: answers, InputRequests: mcp.InputRequestMap{"input": question}}, nil, nil
}

// An interviewee is a client and its user.
type interviewee struct {
	replays      bool // after each new question, it starts over, and replays its answers by position
	keepsAnswers bool // it also replays them after Pawl has told it to call again

	params   mcp.CallToolParams // of its next request
	saved    []string
	position int
	asked    string
	isDone   bool
}

// step sends one request, and reports whether Pawl told the client to call again.
func (c *interviewee) step(a *agent, tool string) (mustCallAgain bool) {
	params := c.params
	params.Name, params.Arguments = tool, json.RawMessage(`{"amount":"1.00"}`)
	result := must.Value(a.CallTool(a.w.Context(), &params))
	position := c.position
	c.params, c.position = mcp.CallToolParams{}, 0
	question, isQuestion := result.InputRequests["input"].(*mcp.ElicitParams)
	if !isQuestion {
		c.isDone = !result.IsError
		if !c.keepsAnswers {
			c.saved = nil
		}
		return !c.isDone
	}
	if position == len(c.saved) {
		c.asked += question.Message
		c.saved = append(c.saved, question.Message)
		if c.replays {
			return false
		}
	}
	answer := &mcp.ElicitResult{Action: "accept", Content: map[string]any{"text": c.saved[position]}}
	c.params.RequestState, c.params.InputResponses = result.RequestState, mcp.InputResponseMap{"input": answer}
	c.position = position + 1
	return false
}

func TestEachAnswerReachesItsQuestion(t *testing.T) { // [T8]
	eachMode(t, mainModes, func(w *fixture) {
		w.returnsQuestions = true
		for clientName, client := range map[string]interviewee{
			"ordinary":  {},
			"replaying": {replays: true},
			"retrying":  {replays: true, keepsAnswers: true},
		} {
			for name, c := range map[string]struct {
				questions, calls int
				isSlow           bool
				want             string
			}{
				"one_question":      {questions: 1, calls: 1, want: ",1"},
				"two_questions":     {questions: 2, calls: 1, want: ",1,12"},
				"slow":              {questions: 2, calls: 1, isSlow: true, want: ",1,12"},
				"parallel":          {questions: 2, calls: 2, want: ",1,12"},
				"slow_and_parallel": {questions: 3, calls: 2, isSlow: true, want: ",1,12,123"},
			} {
				name = clientName + "_" + name
				tool := &interview{questions: c.questions, isSlow: c.isSlow, resume: make(chan struct{})}
				clients := slices.Repeat([]interviewee{client}, c.calls)
				w.runInterview(name, tool, clients)
				w.equal(name+": the tool's requests", strings.Join(tool.received.all(), ","), c.want)
				if !client.replays && c.calls == 1 {
					w.equal(name+": the user's questions", len(clients[0].asked), c.questions)
				}
			}
		}
	})
}

// runInterview lets the clients' identical calls take turns until all have succeeded.
func (w *fixture) runInterview(name string, tool *interview, clients []interviewee) {
	w.options.Kinds = map[string]string{name: "mcp.credit"}
	a := w.agent()
	defer a.stop()
	mcp.AddTool(w.lastServer.Load(), &mcp.Tool{Name: name}, tool.serve)
	release := sync.OnceFunc(func() { close(tool.resume) })
	w.eventually(name, func() bool {
		for i := range clients {
			if !clients[i].isDone && clients[i].step(a, name) && tool.received.has("1") {
				release()
			}
		}
		return !slices.ContainsFunc(clients, func(c interviewee) bool { return !c.isDone })
	})
}
