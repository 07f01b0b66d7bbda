//go:build linux

package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// An idle agent in the same project doesn't take the call that is queued behind the working agent's tool [T1].
func TestTwoAgentsInOneProject(t *testing.T) {
	eachHost(t, func(u *user) {
		// With a short wait, the model can request the deletion while the copy is pending.
		u.useSlowServer(" --forward-cancel", " --wait=1s --forward-cancel", `["mcp",`, `["mcp", "--wait=1s",`)
		u.startAndStayOpen("copy", "delete")
		u.shell("echo idle >agent")
		u.startAndStayOpen()

		u.approve(u.requests()...)
		u.eventually("the copy", func() bool { return u.calls() != "" })
		time.Sleep(15 * time.Second) // three times the delay before another proxy adopts a call
		u.shell("touch finish")
		u.awaitOutcomes()
		if got := u.calls(); got != "working: copy\nworking: done\nworking: delete\nworking: done\n" {
			u.Errorf("the servers logged:\n%s", got)
		}
	})
}

// A host's cancellation stops the running tool [T4]. Without a terminal, only Codex cancels its call on Ctrl-C.
func TestHostCancelsRunningTool(t *testing.T) {
	requireFullRun(t)
	u := newUser(t, codex())
	u.useSlowServer()
	u.model.setScript(runOnce("purge"))
	host := u.start()
	u.approve(u.awaitRequest(host))
	u.eventually("the purge", func() bool { return u.calls() != "" })
	u.must(syscall.Kill(-host.Process.Pid, syscall.SIGINT))
	u.eventually("the cancellation", func() bool { return u.calls() == "working: purge\nworking: canceled\n" })
	u.awaitOutcomes()
	if status := u.requests()[0].Status; status != "needs_reconciliation" {
		u.Errorf("the canceled call is %s", status)
	}
}

// Esc during the first of two approved calls stops it, and doesn't start the second [T5].
func TestEscStopsTheQueuedCall(t *testing.T) {
	requireFullRun(t)
	needtest.Programs(t, "script")
	u := newUser(t, claudeCode())
	u.appendTo(".claude.json", asJSON(object{ // skips the dialogs of a first interactive start
		"hasCompletedOnboarding": true,
		"customApiKeyResponses":  object{"approved": []string{"made-up"}},
		"projects":               object{u.project: object{"hasTrustDialogAccepted": true}},
	}))
	u.useSlowServer()
	u.model.setScript(runOnce("copy" + parallelSep + "delete"))
	const interactive = "stty cols 120 rows 40; TERM=xterm exec claude --permission-mode default"
	terminal := u.command("script", "-qfc", interactive, os.DevNull)
	keyboard := must.Value(terminal.StdinPipe())
	host := u.startCommand(terminal, keyboard)
	u.eventually("both requests", func() bool { return len(u.requests()) == 2 })
	requests := u.requests()
	u.approve(requests...)
	u.eventually("the copy", func() bool { return u.calls() != "" })
	must.Value(keyboard.Write([]byte("\x1b")))
	u.eventually("the note about the canceled copy", func() bool {
		return strings.Contains(u.requests()[1].Reason, requests[0].ID+", which was canceled")
	})

	u.model.setScript(runOnce("delete"))
	u.awaitExit(u.start())
	u.wantModelSaw(2, requests[0].ID+", which was canceled")
	if got := u.calls(); got != "working: copy\nworking: canceled\n" {
		u.Errorf("the server logged:\n%s", got)
	}
	u.eventually("the exit after Ctrl-C", func() bool {
		_, _ = keyboard.Write([]byte("\x03")) // fails once the host has exited
		return host.hasEnded()
	})
}

// useSlowServer follows the guide with these replacements, and makes its npx commands start the slow server.
func (u *user) useSlowServer(oldNew ...string) {
	u.must(os.Symlink(must.Value(filepath.Abs("testdata/slow-server.js")), filepath.Join(u.bin, "npx")))
	u.shell("echo working >agent; touch calls")
	u.followGuideWith(oldNew...)
}

// calls returns the slow servers' log.
func (u *user) calls() string {
	return string(must.Value(os.ReadFile(filepath.Join(u.project, "calls"))))
}

// startAndStayOpen starts a host, and waits until it has sent the statements. The model's next turn never ends.
func (u *user) startAndStayOpen(statements ...string) {
	u.model.setScript(func(turn int) string {
		if turn <= len(statements) {
			return statements[turn-1]
		}
		<-u.Context().Done()
		return ""
	})
	u.start()
	u.eventually("the last turn", func() bool {
		turns, _ := u.model.conversation()
		return turns > len(statements)
	})
}
