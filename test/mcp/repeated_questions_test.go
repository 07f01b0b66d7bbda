package mcp_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

const interviewTool, interviewArgs = "interview", `{"amount":"1.00"}`

// startInterview returns an agent whose server has an auto-approved tool with three questions.
func (w *fixture) startInterview() (*agent, *interview) {
	w.returnsQuestions = true
	w.options.Kinds = map[string]string{interviewTool: "mcp.credit", createTool: "mcp.credit"}
	a, tool := w.agent(), &interview{questions: 3}
	mcp.AddTool(w.lastServer.Load(), &mcp.Tool{Name: interviewTool}, tool.serve)
	return a, tool
}

// respond answers a question, or starts over if it is nil. It retries until the tool has asked again, or has ended.
func (a *agent) respond(question *mcp.CallToolResult, action string) (result *mcp.CallToolResult, err error) {
	params := mcp.CallToolParams{Name: interviewTool, Arguments: json.RawMessage(interviewArgs)}
	if question != nil {
		answer := &mcp.ElicitResult{Action: action, Content: map[string]any{"text": action[:1]}}
		params.RequestState, params.InputResponses = question.RequestState, mcp.InputResponseMap{"input": answer}
	}
	a.w.eventually("a question or an outcome", func() bool {
		result, err = a.CallTool(a.w.Context(), new(params))
		return !strings.Contains(string(must.Value(json.Marshal(result))), "not done yet")
	})
	return result, err
}

// startReplaying fetches the first question twice, as a replaying client does.
func (a *agent) startReplaying() *mcp.CallToolResult {
	must.Value(a.respond(nil, ""))
	return must.Value(a.respond(nil, ""))
}

func TestDecliningARepeatedQuestionEndsTheCall(t *testing.T) { // [T8]
	eachMode(t, mainModes, func(w *fixture) {
		a, tool := w.startInterview()
		first := a.startReplaying()
		second := must.Value(a.respond(first, "decline"))
		must.Value(a.respond(second, "accept"))

		w.equal("the question after the same decline",
			must.Value(a.respond(first, "decline")).RequestState, second.RequestState)
		_, err := a.respond(second, "cancel")
		w.wantText(fmt.Sprint(err), "another answer")
		w.equal("the status after a dismissal", w.lastRequest().Status, "admitted")

		ended := must.Value(a.respond(second, "decline"))
		w.equal("the status after a decline", ended.Meta["pawl/status"], "needs_reconciliation")
		w.wantText(w.lastRequest().Reason, "declined", "unanswered", "may have acted")
		for _, action := range []string{"accept", "decline"} {
			w.equal("the replay of "+action, must.Value(a.respond(second, action)).Meta["pawl/repeat"], true)
		}
		w.equal("the tool's requests", strings.Join(tool.received.all(), ","), ",d,da")
		a.retryUntil("succeeded", createTool, interviewArgs)
	})
}

// join connects a client without elicitation to the process that serves a.
func (a *agent) join(version string) *agent {
	var transport mcp.Transport = &mcp.StreamableClientTransport{Endpoint: a.address}
	if a.w.hasMode("mcpgate") {
		ours, theirs := mcp.NewInMemoryTransports()
		must.Value(a.w.lastServer.Load().Connect(a.w.Context(), ours, nil))
		transport = theirs
	}
	options := &mcp.ClientOptions{MultiRoundTrip: &mcp.MultiRoundTripOptions{Disabled: true}}
	client := mcp.NewClient(&mcp.Implementation{Name: "agent"}, options)
	session := must.Value(client.Connect(a.w.Context(), transport, &mcp.ClientSessionOptions{ProtocolVersion: version}))
	return &agent{w: a.w, ClientSession: session}
}

func TestClientThatCannotAnswerGetsNoQuestion(t *testing.T) { // [T8]
	eachMode(t, []string{"mcpgate", "listen to command"}, func(w *fixture) {
		a, _ := w.startInterview()
		legacy := a.join("2025-11-25")
		question := a.startReplaying()
		w.wantText(legacy.call("admitted", interviewTool, interviewArgs).text, "not done yet")
		for range 3 {
			question = must.Value(a.respond(question, "accept"))
		}
		w.wantText(legacy.call("succeeded", interviewTool, interviewArgs).text, "aaa")
		w.wantText(a.join("").call("succeeded", interviewTool, interviewArgs).text, "aaa")
	})
}
