//go:build linux

package hosts

import (
	"bufio"
	"crypto/rand"
	"database/sql"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// The guide's example works in each host, even if the approver takes minutes, and across a restart.
func TestGuideInHosts(t *testing.T) {
	eachHost(t, func(u *user) {
		u.followGuide()
		u.approveAfter(2 * time.Minute)
		u.approveWhileDown()

		requests := u.requests()
		if len(requests) != 3 {
			u.Errorf("there are %d requests for three refunds", len(requests))
		}
		for _, r := range requests {
			if r.Status != "succeeded" || strings.Contains(r.Why, "Warning") {
				u.Errorf("%s is %s: %s", r.ID, r.Status, r.Why)
			}
		}
	})
}

// If the approver doesn't respond, the proxy ends the call before the host times out.
func TestHostsOutwaitTheProxy(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*user){"stdio": (*user).followGuide, "HTTP": (*user).connectOverHTTP} {
		t.Run(name, func(t *testing.T) {
			eachHost(t, func(u *user) {
				configure(u)
				u.model.setScript(runOnce(refund(1)))
				host := u.start()
				asked := u.awaitRequest(host).AskedAt
				u.awaitExit(host)
				u.wantModelSaw(2, "not done yet")
				if name == "stdio" {
					u.requestAfterExit()
				}
				if held := time.Since(asked); held < 4*time.Minute {
					u.Errorf("the call was held for only %v", held)
				}
			})
		})
	}
}

// These hosts send one turn's calls one at a time, and continue after an error, so nothing withdraws the delete [T7].
func TestApproverOfADeleteSeesTheFailedCopy(t *testing.T) {
	requireFullRun(t)
	for _, h := range []host{claudeCode(), codex()} {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			u := newUser(t, h)
			u.followGuide()
			u.model.setScript(runOnce("INSERT INTO archiv SELECT * FROM refunds" + parallelSep + "DELETE FROM refunds"))
			host := u.start()
			failedCopy := u.awaitRequest(host)
			u.approve(failedCopy)
			deletion := u.awaitRequest(host)
			shown := strings.Join(strings.Fields(string(u.pawl("approvals", deletion.ID))), " ")
			for _, want := range []string{"DELETE FROM refunds", "previous call returned an error", failedCopy.ID} {
				if !strings.Contains(shown, want) {
					u.Errorf("the approver doesn't see %q in: %s", want, shown)
				}
			}
			u.pawl("deny", deletion.ID, "--seen", deletion.Seen)
			u.awaitExit(host)
		})
	}
}

// requireFullRun runs the test in parallel under make hosts, and skips it otherwise.
func requireFullRun(t *testing.T) {
	if !isFullRun() {
		t.Skip("takes minutes; run make hosts")
	}
	t.Parallel()
}

func eachHost(t *testing.T, test func(*user)) {
	requireFullRun(t)
	for _, h := range allHosts() {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			test(newUser(t, h))
		})
	}
}

// user has a sandbox with one host.
type user struct {
	*sandbox
	host   host
	model  *model
	screen transcript
}

func newUser(t *testing.T, h host) *user {
	u := &user{sandbox: newSandbox(t), host: h, model: newModel(t)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the screen:\n%s", tail(u.screen.String()))
		}
	})
	// The host must pass this variable to the proxy, or the approver sees no request.
	u.env = append(u.env, "XDG_DATA_HOME="+filepath.Join(u.home, "data"))
	for _, variable := range h.env {
		u.env = append(u.env, strings.ReplaceAll(variable, "<model>", u.model.url))
	}
	for name, text := range h.files {
		u.appendTo(name, strings.ReplaceAll(text, "<model>", u.model.url))
	}
	u.must(os.Symlink(h.path(u.sandbox), filepath.Join(u.bin, h.command)))

	// Nothing needs the network: npx finds the pinned server in the project.
	u.env = append(u.env, "HTTP_PROXY="+u.model.url, "HTTPS_PROXY="+u.model.url, "NO_PROXY=127.0.0.1")
	u.appendTo(".npmrc", "offline=true\nupdate-notifier=false\nregistry="+u.model.url+"\n")
	packages := filepath.Join(installDir(t, "hosts/database"), "node_modules")
	u.must(os.Symlink(packages, filepath.Join(u.project, "node_modules")))
	u.shell(instructionsUnder("Create a sample database")[0].code)
	return u
}

// appendTo adds text to a file in the home.
func (u *user) appendTo(name, text string) {
	path := filepath.Join(u.home, name)
	u.must(os.MkdirAll(filepath.Dir(path), 0o700))
	before, _ := os.ReadFile(path) // it can be new
	u.must(os.WriteFile(path, append(before, text...), 0o600))
}

func (u *user) shell(script string) {
	c := u.command("/bin/sh", "-ec", script)
	c.Stdout = &u.screen
	c.Stderr = &u.screen
	u.must(c.Run())
}

// instruction is a block of code in the guide, with the file that the sentence before it names.
type instruction struct {
	file, language, code string
}

var block = regexp.MustCompile("(?s)(?:`(~/[^`]+|\\.[^`]+)`:\\s+)?```(\\w+)\n(.*?)```")

// instructionsUnder returns the blocks of a section of the guide.
func instructionsUnder(heading string) []instruction {
	_, section, _ := strings.Cut(string(must.Value(os.ReadFile("../../docs/quickstarts/ai-agent.md"))),
		"## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	var all []instruction
	for _, found := range block.FindAllStringSubmatch(section, -1) {
		all = append(all, instruction{file: found[1], language: found[2], code: found[3]})
	}
	return all
}

// Even without the hosts, each host's section has the example's command, in blocks that followGuide understands.
func TestGuideHasEachHost(t *testing.T) {
	const example = "pawl mcp --forward-cancel -- npx -y @bytebase/dbhub@2.1.0 --config write.toml"
	plain := strings.NewReplacer(`", "`, " ", "\"\nargs = [\"", " ", "pawl -- mcp", "pawl mcp")
	for _, h := range allHosts() {
		code := ""
		for _, i := range instructionsUnder(h.name) {
			if i.language != "sh" && i.file == "" {
				t.Errorf("%s: the guide must name the file right before %s", h.name, i.code)
			}
			code += i.code
		}
		if !strings.Contains(plain.Replace(code), example) {
			t.Errorf("%s: the guide lacks the example: %s", h.name, code)
		}
	}
}

func (u *user) followGuide() { u.followGuideWith() }

func (u *user) followGuideWith(oldNew ...string) {
	for _, i := range instructionsUnder(u.host.name) {
		i.code = strings.NewReplacer(oldNew...).Replace(i.code)
		if i.language == "sh" {
			u.shell(i.code)
		} else if inHome, ok := strings.CutPrefix(i.file, "~/"); ok {
			u.appendTo(inHome, i.code)
		} else {
			u.appendTo(filepath.Join("project", i.file), i.code)
		}
	}
}

func (u *user) connectOverHTTP() {
	proxy := u.command(pawlPath(), "mcp", "--forward-cancel", "--listen=127.0.0.1:0",
		"--", "node_modules/.bin/dbhub", "--config", "write.toml")
	proxy.Stderr = &u.screen
	output := bufio.NewReader(must.Value(proxy.StdoutPipe()))
	u.must(proxy.Start())
	u.Cleanup(func() { _ = proxy.Wait() }) // the end of the test has killed it
	address, err := output.ReadString('\n')
	u.must(err)
	u.shell(strings.ReplaceAll(u.host.overHTTP, "<proxy>", strings.TrimSpace(address)))
}

// process is a host that runs.
type process struct {
	*exec.Cmd
	ended chan struct{}
}

// startSlots lets only two hosts start at a time. With more on a small machine, they give up waiting for their servers.
var startSlots = make(chan struct{}, 2)

// start begins a conversation, as in a new terminal window, and waits for the model's first turn.
func (u *user) start() process {
	u.Helper()
	return u.startCommand(u.command(filepath.Join(u.bin, u.host.command), u.host.prompt...), io.Discard)
}

// startCommand is like start. An interactive host doesn't wait for its servers, so startCommand types the prompt on
// keyboard until the model sees the tools.
func (u *user) startCommand(c *exec.Cmd, keyboard io.Writer) process {
	u.Helper()
	startSlots <- struct{}{}
	defer func() { <-startSlots }()
	p := process{Cmd: c, ended: make(chan struct{})}
	p.Env = append(p.Env, "TERM_SESSION_ID="+rand.Text())
	p.Stdout = &u.screen
	p.Stderr = &u.screen
	u.must(p.Start())
	go func() {
		defer close(p.ended)
		_ = p.Wait() // the tests check what the model read
	}()
	u.Cleanup(func() { <-p.ended })
	keys := []string{"Run the SQL.", "\r", "", "", "", ""} // one for each poll
	typed := 0
	u.eventually("the first turn", func() bool {
		ended := p.hasEnded()
		turns, _ := u.model.conversation()
		if ended && turns == 0 {
			u.Fatal("the host has ended, and the model never saw the server's tools")
		}
		if turns == 0 {
			must.Value(io.WriteString(keyboard, keys[typed%len(keys)]))
			typed++
		}
		return turns > 0
	})
	return p
}

func (p process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

func (u *user) awaitExit(host process) {
	u.Helper()
	select {
	case <-host.ended:
	case <-time.After(5*time.Minute + waitTimeout):
		u.Fatal("the host doesn't end")
	}
}

// awaitRequest returns the pending request.
func (u *user) awaitRequest(host process) approvals.Review {
	u.Helper()
	var waiting []approvals.Review
	u.eventually("a request", func() bool {
		if host.hasEnded() {
			_, toolResult := u.model.conversation()
			u.Fatalf("the host has ended; the model read: %s", toolResult)
		}
		waiting = u.requests("--waiting")
		return len(waiting) > 0
	})
	return waiting[0]
}

// runOnce is a model that calls the tool once, and then ends.
func runOnce(statement string) func(int) string {
	return func(turn int) string {
		if turn == 1 {
			return statement
		}
		return ""
	}
}

func (u *user) wantModelSaw(turns int, text string) {
	u.Helper()
	if got, read := u.model.conversation(); got != turns || !strings.Contains(read, text) {
		u.Fatalf("the model had %d turns, and read %s; want %d turns, and %q", got, read, turns, text)
	}
}

// successField appears only in DBHub's successful results.
const successField = "source_id"

func refund(order int) string {
	return fmt.Sprintf("INSERT INTO refunds VALUES (%d, 2500)", order)
}

func (u *user) expectRefunds(want int, when string) {
	u.Helper()
	db := must.Value(sql.Open("sqlite", filepath.Join(u.project, "shop.db")))
	defer db.Close()
	var got int
	u.must(db.QueryRow("SELECT count(*) FROM refunds").Scan(&got))
	if got != want {
		u.Fatalf("there are %d refunds %s; want %d", got, when, want)
	}
}

func (u *user) approveAfter(delay time.Duration) {
	u.model.setScript(runOnce(refund(1)))
	host := u.start()
	request := u.awaitRequest(host)
	time.Sleep(delay)
	u.wantModelSaw(1, "")
	u.expectRefunds(0, "before the approval")
	u.approve(request)
	u.awaitExit(host)
	u.wantModelSaw(2, successField)
	u.expectRefunds(1, "after the approval")
}

func (u *user) approveWhileDown() {
	u.model.setScript(runOnce(refund(2)))
	host := u.start()
	u.awaitRequest(host)
	before := u.proxyVariables()
	u.must(syscall.Kill(-host.Process.Pid, syscall.SIGINT)) // Ctrl-C
	u.awaitExit(host)
	u.approve(u.requestAfterExit())
	u.expectRefunds(1, "while the host is down")

	// A call for another refund lets the new session adopt the old one.
	u.model.setScript(runOnce(refund(3)))
	host = u.start()
	request := u.awaitRequest(host)
	u.Logf("the origin must ignore the changes of %v", changedNames(before, u.proxyVariables()))
	u.approve(request)
	u.awaitExit(host)
	u.expectRefunds(3, "after the restart")

	u.model.setScript(runOnce(refund(2)))
	u.awaitExit(u.start())
	u.wantModelSaw(2, successField)
	u.expectRefunds(3, "after the retry")
}

// requestAfterExit waits for the proxy to exit, and returns the pending request, which must record the exit.
func (u *user) requestAfterExit() approvals.Review {
	u.eventually("the end of the proxy", func() bool { return u.proxyVariables() == nil })
	request := u.requests("--waiting")[0]
	if request.ExitedAt.IsZero() {
		u.Error("the request has no exited_at")
	}
	return request
}

// proxyVariables returns the environment of the proxy that runs in the project, or nil.
func (u *user) proxyVariables() []string {
	for _, process := range must.Value(filepath.Glob("/proc/[0-9]*")) {
		program, _ := os.Readlink(filepath.Join(process, "exe")) // it can have ended
		dir, _ := os.Readlink(filepath.Join(process, "cwd"))
		if program == pawlPath() && dir == u.project {
			variables, _ := os.ReadFile(filepath.Join(process, "environ"))
			return strings.Split(string(variables), "\x00")
		}
	}
	return nil
}

// changedNames returns the names of the variables that differ between two environments.
func changedNames(before, after []string) []string {
	var names []string
	for _, variable := range slices.Concat(before, after) {
		if !slices.Contains(before, variable) || !slices.Contains(after, variable) {
			name, _, _ := strings.Cut(variable, "=")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
