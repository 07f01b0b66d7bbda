package mcpgate_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/mcpgate"
)

type authorizingTransport struct{}

func (authorizingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer renewed")
	return http.DefaultTransport.RoundTrip(r)
}

func TestConnectUsesTheHTTPClient(t *testing.T) {
	var authorization atomic.Value
	pawlServer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorization.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer pawlServer.Close()
	server := mcp.NewServer(&mcp.Implementation{Name: "billing"}, nil)
	options := mcpgate.Options{Name: "billing", HTTP: &http.Client{Transport: authorizingTransport{}}}
	tool := &mcp.Tool{Name: "refund", InputSchema: map[string]any{"type": "object"}}
	server.AddTool(tool, func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		t.Error("the tool ran without an approval")
		return &mcp.CallToolResult{}, nil
	})
	defer must.Value(mcpgate.Connect(t.Context(), server, pawlServer.URL, "", options)).Close()
	serverSide, clientSide := mcp.NewInMemoryTransports()
	defer must.Value(server.Connect(t.Context(), serverSide, nil)).Close()
	agent := must.Value(mcp.NewClient(&mcp.Implementation{Name: "agent"}, nil).Connect(t.Context(), clientSide, nil))
	defer agent.Close()
	must.Value(agent.CallTool(t.Context(), &mcp.CallToolParams{Name: "refund"}))
	if got := authorization.Load(); got != "Bearer renewed" {
		t.Errorf("the server got the authorization %q", got)
	}
}
