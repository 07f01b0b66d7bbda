package sdk

import (
	"context"
	"encoding/json"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/webhook"
)

// An endingFixture adds the observers that aren't the requester's code to a stateFixture.
type endingFixture struct {
	*stateFixture
	app     *client.Client
	console *console.Console // signed in as the approver

	resubmitted bool // by a package
}

func newEndingFixture(t *testing.T) *endingFixture {
	f := &endingFixture{stateFixture: newStateFixture(t)}
	f.app = f.openClient(appToken)
	options := &service.Options{Approvals: f.desk, Logger: slog.New(slog.DiscardHandler)}
	api := must.Value(service.New(t.Context(), f.worker, service.Tokens{}.Authenticate, options))
	t.Cleanup(api.Stop)
	bob := service.Credential{
		Caller: pawl.Caller{Principal: "bob", Scopes: []string{"lead"}},
		Rights: []service.Right{service.Approve},
	}
	f.console = must.Value(console.New(api, console.Options{
		URL:  "https://pawl.example/",
		User: func(*http.Request) (service.Credential, error) { return bob, nil },
	}))
	return f
}

// readPage returns the text of one of the approver's pages.
func (f *endingFixture) readPage(path string) string {
	page := httptest.NewRecorder()
	f.console.ServeHTTP(page, httptest.NewRequestWithContext(f.Context(), "GET", "https://pawl.example/"+path, nil))
	text := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page.Body.String(), " ")
	return html.UnescapeString(strings.Join(strings.Fields(text), " "))
}

func (f *endingFixture) checkConsole(e ending) {
	id := must.Value(f.desk.Get(f.Context(), alice(), stateID)).OperationID
	f.checkText(e, "the inbox", f.readPage(""), e.inbox)
	f.checkText(e, "the request's page", f.readPage("requests/"+id), e.page)
}

func (f *endingFixture) checkCommand(e ending, binary string) {
	status := exec.CommandContext(f.Context(), binary, "status", stateID, "--for", "alice")
	status.Env = []string{"PAWL_SERVER=" + f.serve(), "PAWL_TOKEN=" + appToken}
	out, _ := status.CombinedOutput() // its exit code is the result
	if code := status.ProcessState.ExitCode(); code != e.exitCode {
		f.Errorf("pawl status exits with %d, want %d: %s", code, e.exitCode, out)
	}
	f.checkText(e, "pawl status", string(out), e.text)

	asJSON := exec.CommandContext(f.Context(), binary, append(status.Args[1:], "--json")...)
	asJSON.Env = status.Env
	if out, _ := asJSON.Output(); strings.Contains(string(out), `"new_id_safe": true`) != e.newIDSafe {
		f.Errorf("pawl status --json is wrong about new_id_safe: %s", out)
	}

	list := exec.CommandContext(f.Context(), binary, "approvals")
	list.Env = []string{"PAWL_SERVER=" + f.serve(), "PAWL_TOKEN=" + aliceToken}
	if out := must.Value(list.CombinedOutput()); strings.Contains(string(out), stalledText) != (e.text == stalledText) {
		f.Errorf("pawl approvals is wrong about a stall: %s", out)
	}
}

// checkNotifications waits for the notification of an ending. No sender runs while the test moves the store's clock,
// because its leases would expire.
func (f *endingFixture) checkNotifications(e ending, isChat bool, want string) {
	received := make(chan string, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct {
			Text, Type string
			Data       struct{ Status string }
		}
		must.Succeed(f, json.NewDecoder(r.Body).Decode(&body))
		received <- body.Text + body.Type + " " + body.Data.Status
	}))
	defer receiver.Close()
	sender := must.Value(webhook.NewSender(f.store, receiver.URL, []string{strings.Repeat("QUJD", 8)},
		&webhook.SenderOptions{
			Chat: isChat,
			Events: []string{
				driver.EventWaiting, driver.EventSettled, driver.EventDuplicateSuspected,
				driver.EventRequestWaiting, driver.EventRequestAnswered, driver.EventRequestExpired,
			},
			AllowAddresses: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
			Logger:         slog.New(slog.DiscardHandler),
		}))
	sendUntil := func(want string) (all string) {
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		var sending sync.WaitGroup
		defer sending.Wait()
		defer cancel()
		sending.Go(func() { sender.Run(ctx) })
		for !strings.Contains(all, want) && ctx.Err() == nil {
			select {
			case text := <-received:
				all += text + "\n"
			case <-ctx.Done():
			}
		}
		return all
	}
	f.ask()
	sendUntil("\n")
	e.play(f)
	f.checkText(e, "the notifications", sendUntil(want), want)
}
