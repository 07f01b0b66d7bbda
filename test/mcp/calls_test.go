package mcp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestHeldCallGetsTheToolsResult(t *testing.T) {
	eachMode(t, allModes, func(w *fixture) {
		w.options.Wait = time.Minute
		a := w.agent()
		var approver sync.WaitGroup
		defer approver.Wait()
		approver.Go(func() {
			w.eventually("a request", func() bool { return len(w.requests()) > 0 })
			w.wantCalls(0)
			w.approve(w.requests()[0].ID)
		})
		r := a.call("succeeded", createTool, creditArgs)
		w.equal("the result", r.text, `{"id":"cr_1"}`)
		w.equal("the structured result", fmt.Sprint(r.StructuredContent), "map[id:cr_1]")
		w.await(&a.notifications, "progress of mine: 1,")
		w.wantText(w.calls.String(), `"pawl/operationId":"`+w.review(r.id).OperationID, `"principal":"mcp-agent"`,
			creditArgs)
		w.wantNoText(w.calls.String(), "from the client")
	})
}

func TestPendingCallGetsAReplyAfter45Seconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleFixture(t)
		w.options.Console = "https://pawl.example/console/"
		a, start := w.agent(), time.Now()
		defer a.Close()
		r := a.call("waiting", createTool, creditArgs)
		w.equal("the wait", time.Since(start), 45*time.Second)
		w.wantText(r.text, "not done yet", "again with the same arguments",
			"https://pawl.example/console/requests/"+r.operation)

		// An already running instance finishes the calls of one that stops [Q9].
		b := w.agent()
		defer b.Close()
		late := a.call("waiting", createTool, `{}`)
		a.stop()
		w.approve(late.id)
		time.Sleep(time.Minute)
		w.awaitStatus("succeeded", late.id)
	})
}

func TestOnlyExemptToolsHaveAnOutputSchema(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		var withSchema []string
		for tool, err := range w.agent().Tools(w.Context(), nil) {
			if w.must(err); tool.OutputSchema != nil {
				withSchema = append(withSchema, tool.Name)
				w.wantNoText(fmt.Sprint(tool.InputSchema), "pawl_again")
			} else if tool.Name == createTool {
				w.wantText(fmt.Sprint(tool.InputSchema), "pawl_again", "account")
			}
		}
		w.equal("tools with an outputSchema", fmt.Sprint(withSchema), "[list_credits]")
	})
}

func TestIdenticalCallIsTheSameRequest(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		w.advanceClock(5 * time.Hour)
		w.equal("another spelling", a.call("waiting", createTool, `{"amount": "250\u002e00", "account": "A-1187"}`).id,
			id)
		w.equal("pawl_again while it waits", a.call("waiting", createTool, rerunArgs(id)).id, id)
		w.awaitDelivery(a.callApproved("succeeded", createTool, creditArgs).id)
		w.advanceClock(55 * time.Minute)
		repeat := w.agent().call("succeeded", createTool, creditArgs)
		w.wantText(repeat.text, "cr_1", "is a duplicate", `"pawl_again": "`+id)
		w.equal("the mark", repeat.Meta["pawl/repeat"], true)
		w.wantText(fmt.Sprint(repeat.StructuredContent), "cr_1", "is a duplicate")

		w.advanceClock(5 * time.Minute)
		later := a.call("waiting", createTool, creditArgs)
		w.equal("the next request", later.id, id+"/2")
		w.wantText(w.review(later.id).Why, "Warning", id, "succeeded")
		w.wantText(later.text, "Warning")
		w.wantCalls(1)
	})
}

func rerunArgs(id string) string { return `{"pawl_again":"` + id + `",` + creditArgs[1:] }

func TestAgentAsksForANewRun(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		a, b := w.agent(), w.agent()
		first := a.callApproved("succeeded", createTool, creditArgs)
		w.equal("a guessed value", b.call("succeeded", createTool, rerunArgs("yes")).id, first.id)
		second := a.callApproved("succeeded", createTool, rerunArgs(first.id))
		w.wantText(w.review(second.id).Why, "Warning")
		w.wantText(b.call("succeeded", createTool, creditArgs).text, "cr_2")
		w.wantText(a.call("succeeded", createTool, rerunArgs(first.id)).text, "cr_2")
		w.wantNoText(w.calls.String(), "pawl_again")
		w.wantCalls(2)
	})
}

func TestWarningNamesTheLastRun(t *testing.T) {
	eachMode(t, mainModes[:1], func(w *fixture) {
		a := w.agent()
		first := a.callApproved("succeeded", createTool, creditArgs).id
		id := first
		for range 3 {
			id = a.call("waiting", createTool, rerunArgs(id)).id
			w.wantText(w.review(id).Why, first+" at", "(succeeded)")
			must.Value(w.desk.Deny(w.Context(), bob, w.review(id).Seen, ""))
		}
		w.wantText(w.review(id).Why, first+"/3 at", "(denied)")
		w.wantNoText(w.review(id).Why, first+"/2")
	})
}

// With the audit permission, a proxy also reads the identical calls of other credentials.
func TestAnotherRequesterHidesNoRequest(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		const small = `{"amount":"1.00"}`
		w.options.Kinds = map[string]string{createTool: "mcp.credit"}
		for _, token := range []string{otherToken, agentToken, otherToken, agentToken} {
			w.env = append(w.env, "PAWL_TOKEN="+token)
			w.agent().retryUntil("succeeded", createTool, small)
		}
		w.wantCalls(2)
	})
}

func TestPurgeHidesNoLaterRequest(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		a := w.agent()
		w.awaitDelivery(a.callApproved("succeeded", createTool, creditArgs).id)
		w.advanceClock(3700 * 24 * time.Hour)
		a.callApproved("succeeded", createTool, creditArgs)
		must.Value(w.store.Purge(w.Context(), 100))
		w.equal("requests after the purge", len(w.requests()), 1)
		w.wantText(w.agent().call("succeeded", createTool, creditArgs).text, "cr_2")
	})
}

func TestSimultaneousCallsRunOnce(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		agents := []*agent{w.agent(), w.agent(), w.agent()}
		var calls sync.WaitGroup
		for i := range 12 {
			calls.Go(func() { w.wantText(agents[i%3].retryUntil("succeeded", createTool, creditArgs).text, "cr_1") })
		}
		w.approve(agents[0].call("waiting", createTool, creditArgs).id)
		calls.Wait()
		w.equal("requests", len(w.requests()), 1)
		w.wantCalls(1)
	})
}

func TestDeniedCallSaysWhy(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		must.Value(w.desk.Deny(w.Context(), bob, w.review(id).Seen, "too much"))
		w.wantText(a.call("denied", createTool, creditArgs).text, "too much", "nothing ran")
		w.wantText(w.review(a.call("waiting", createTool, rerunArgs(id)).id).Why, "denied")
		w.wantCalls(0)
	})
}

func TestToolErrorRequiresReconciliation(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		w.options.ErrorMeansFailed = []string{"read_balance"}
		a := w.agent()
		r := a.callApproved("needs_reconciliation", createTool, `{"fail":1}`)
		w.wantText(r.text, "the ledger is locked", "may have happened")
		w.advanceClock(48 * time.Hour)
		a.call("needs_reconciliation", createTool, `{"fail":1}`)
		must.Value(admin.Resolve(w.Context(), w.store, r.operation,
			admin.Resolution{Succeeded: true, Result: "cr_77", By: "carol", Reason: "found"}))
		w.wantText(a.call("succeeded", createTool, `{"fail":1}`).text, "cr_77")
		w.wantCalls(1)
		w.wantText(a.callApproved("failed", "read_balance", `{"fail":1}`).text, "the ledger is locked",
			"nothing happened")

		guessed := a.callApproved("needs_reconciliation", createTool, `{"fail":2}`)
		must.Value(admin.Resolve(w.Context(), w.store, guessed.operation,
			admin.Resolution{By: "carol", Reason: "not found", MayStillRun: true}))
		w.wantText(a.call("failed", createTool, `{"fail":2}`).text, "recorded as failed", "may have happened") // [X4]
	})
}

func TestTimedOutCallIsRetriedOnlyForIdempotentTools(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleFixture(t)
		w.options.Timeout = time.Second
		w.checkRetries(func() {
			time.Sleep(time.Second) // a call is queued behind one that ends at the same instant
			w.hang()
		})
		w.equal("canceled calls", strings.Count(w.events.String(), "canceled"), 3)
	})
}

// The proxy runs on the real clock, where a short timeout could also end a retry, so the connection breaks instead.
func TestLostResponseIsRetriedOnlyForIdempotentTools(t *testing.T) {
	eachMode(t, []string{"stdio to url"}, func(w *fixture) {
		server := w.server(false)
		tools := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server },
			&mcp.StreamableHTTPOptions{Stateless: true})
		var losesNext atomic.Bool
		w.target = []string{"--url", w.serve(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Mcp-Method") == "tools/call" && losesNext.Swap(false) {
				tools.ServeHTTP(httptest.NewRecorder(), r)
				panic(http.ErrAbortHandler)
			}
			tools.ServeHTTP(out, r)
		}))}
		w.checkRetries(func() { losesNext.Store(true) })
	})
}

// checkRetries checks that only the operator's Idempotent option allows a second call. The tool's hint doesn't [E5].
func (w *fixture) checkRetries(loseNextResponse func()) {
	w.options.Idempotent, w.options.ErrorMeansFailed = []string{"read_balance"}, []string{"*"}
	a := w.agent()
	defer a.Close()
	loseNextResponse()
	a.callApproved("needs_reconciliation", createTool, creditArgs)
	w.wantCalls(1)
	loseNextResponse()
	r := a.callApproved("succeeded", "read_balance", creditArgs)
	w.equal("calls with the operation's ID", strings.Count(w.calls.String(), r.operation), 2)
	loseNextResponse()
	a.callApproved("needs_reconciliation", "read_balance", `{"fail":1}`) // the first call can have succeeded [M3]
	w.wantCalls(5)
}

func TestToolAsksTheUser(t *testing.T) {
	eachMode(t, allModes, func(w *fixture) {
		w.options.Kinds, w.options.Wait = map[string]string{"close_account": "mcp.credit"}, time.Minute
		a := w.agent()
		w.wantText(a.call("succeeded", "close_account", `{"amount":"1.00"}`).text, "cr_1")
		w.wantText(a.call("", "list_after_question", `{}`).text, "cr_2")
	})
}

func TestArgumentAndResultLimitsAreEnforced(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		w.options.Kinds, w.options.Wait = map[string]string{createTool: "mcp.credit"}, time.Minute
		a := w.agent()
		for arguments, want := range map[string]string{
			creditArgs: "within a limit", `[1]`: "object", `{"n":9007199254740993}`: "number",
			`{"a":"` + strings.Repeat("x", 128<<10-10) + `"}`: "128 KiB", `{"a":"` + strings.Repeat("x", 129<<10) + `"}`: "128 KiB",
		} {
			r := a.call("", createTool, arguments)
			w.wantText(r.text, "started nothing", want)
			w.equal("isError", r.IsError, true)
		}
		const large = `{"amount":"20.00","padding":70000}`
		w.wantText(a.call("succeeded", createTool, large).text, strings.Repeat("x", 70000))
		w.wantText(a.call("succeeded", createTool, large).text, "too large to keep")
		w.wantCalls(1)
		a.call("succeeded", createTool, `{"amount":"20.00","account":"`+strings.Repeat("<", 127<<10)+`"}`)
		w.wantCalls(2)
	})
}

func TestOtherMessagesPass(t *testing.T) {
	eachMode(t, allModes, func(w *fixture) {
		a := w.agent()
		w.equal("instructions", a.InitializeResult().Instructions, "Be careful.")
		w.equal("the old version", a.InitializeResult().ProtocolVersion == "2025-11-25", w.hasMode("old"))
		w.equal("resource",
			must.Value(a.ReadResource(w.Context(), &mcp.ReadResourceParams{URI: "billing:terms"})).Contents[0].Text,
			"30 days")
		w.equal("prompt",
			must.Value(a.GetPrompt(w.Context(), &mcp.GetPromptParams{Name: "apology"})).Description, "Say sorry.")
		w.equal("a free call", a.call("", "list_credits", `{"account":"Zoë"}`).text, `{"id":"cr_1"}`)
		w.equal("the same free call", a.call("", "list_credits", `{"account":"Zoë"}`).text, `{"id":"cr_2"}`)
		w.await(&a.notifications, "progress of mine")

		ctx, cancel := context.WithCancel(w.Context())
		w.onNextCall.Store(new(func(ctx context.Context) {
			cancel()
			<-ctx.Done()
			w.events.add("canceled")
		}))
		_, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: "list_credits"})
		w.await(&w.events, "canceled")
		w.eventually("a notification", func() bool {
			mcp.AddTool(w.lastServer.Load(), &mcp.Tool{Name: "new"}, w.handleCall)
			time.Sleep(50 * time.Millisecond) // the SDK tells clients only after a gap in the changes
			return a.notifications.has("tools changed")
		})
		w.equal("requests", len(w.requests()), 0)
	})
}

// Clients also cancel calls on timeout, so a cancellation ends neither the request nor the tool [E1].
func TestCanceledCallStillRuns(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		w.options.Wait = time.Minute
		a := w.agent()
		ctx, cancel := context.WithCancel(w.Context())
		var call sync.WaitGroup
		call.Go(func() {
			_, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: createTool, Arguments: json.RawMessage(creditArgs)})
		})
		w.eventually("a request", func() bool { return len(w.requests()) > 0 })
		cancel()
		call.Wait()
		w.eventually("the mark", func() bool { return !w.requests()[0].CanceledAt.IsZero() })
		w.approve(w.requests()[0].ID)
		w.awaitStatus("succeeded", w.requests()[0].ID)
	})
}

type bearer string

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return http.DefaultTransport.RoundTrip(r)
}

func (w *fixture) httpAgent(url, token string) *agent {
	return (&agent{w: w}).connect(&mcp.StreamableClientTransport{
		Endpoint:   url,
		HTTPClient: &http.Client{Transport: bearer(token)},
	})
}

// Users of one MCP server share no request and no result [S1].
func TestMiddlewareKeepsUsersApart(t *testing.T) {
	eachMode(t, mainModes[:1], func(w *fixture) {
		a := w.agent()
		server := w.lastServer.Load()
		url := w.serve(auth.RequireBearerToken(func(
			_ context.Context, token string, _ *http.Request,
		) (*auth.TokenInfo, error) {
			return &auth.TokenInfo{UserID: token, Expiration: time.Now().Add(time.Hour)}, nil
		}, nil)(mcp.NewStreamableHTTPHandler(
			func(*http.Request) *mcp.Server { return server },
			&mcp.StreamableHTTPOptions{Stateless: true},
		)))
		w.httpAgent(url, "alice").callApproved("succeeded", createTool, creditArgs)
		id := w.httpAgent(url, "dora").call("waiting", createTool, creditArgs).id
		a.stop()
		w.approve(id)
		w.options.Caller = func(*mcp.CallToolRequest) pawl.Caller { return pawl.Caller{Principal: "alice"} }
		w.wantText(w.agent().call("succeeded", createTool, creditArgs).text, "cr_1")
		w.awaitStatus("succeeded", id)
		w.wantText(w.calls.all()[1], `"principal":"dora"`)
	})
}

func TestMiddlewareFinishesCallsOfEachTenant(t *testing.T) {
	eachMode(t, mainModes[:1], func(w *fixture) {
		w.options.Caller = func(*mcp.CallToolRequest) pawl.Caller {
			return pawl.Caller{Principal: "alice", Tenant: "acme"}
		}
		a, lead := w.agent(), pawl.Caller{Principal: "bob", Tenant: "acme"}
		id := a.call("waiting", createTool, creditArgs).id
		a.stop()
		must.Value(w.desk.Approve(w.Context(), lead, must.Value(w.desk.Get(w.Context(), lead, id)).Seen, ""))
		w.agent()
		w.await(&w.calls, `"tenant":"acme"`)
	})
}

func TestMiddlewareOutlivesAPanic(t *testing.T) {
	eachMode(t, mainModes[:1], func(w *fixture) {
		w.options.ErrorMeansFailed = []string{createTool}
		w.onNextCall.Store(new(func(context.Context) { panic("a bug") }))
		w.wantText(w.agent().callApproved("needs_reconciliation", createTool, creditArgs).text, "panicked")
	})
}
