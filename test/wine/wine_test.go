//go:build unix

package wine

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// A machine is a Wine prefix, and a directory with pawl.exe, probe.exe, and a store.
type machine struct {
	*testing.T
	dir string
}

func newMachine(t *testing.T) machine {
	if _, err := exec.LookPath("wine"); err != nil || !needtest.Long() {
		t.Skip("make long runs this test if Wine is installed")
	}
	needtest.DependOnSource(t)
	m := machine{T: t, dir: t.TempDir()}
	prefix := t.TempDir()
	for name, value := range map[string]string{
		"WINEPREFIX": prefix, "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=", "WINEDEBUG": "-all",
		"LANG": "C.UTF-8", "GOOS": "windows", "PAWL_STORE": "sqlite:pawl.db", "PAWL_NO_DESKTOP": "1",
	} {
		t.Setenv(name, value)
	}
	run := func(name string, args ...string) {
		c := exec.CommandContext(context.WithoutCancel(t.Context()), name, args...)
		if !strings.HasPrefix(name, "wine") { // Wine's services would keep a pipe open
			c.Stderr = t.Output()
		}
		if err := c.Run(); err != nil {
			t.Fatalf("%s: %v", c, err)
		}
	}
	run("wineserver", "--persistent")
	t.Cleanup(func() { run("wineserver", "--kill") })
	run("wineboot", "--init")
	run("wine", "winecfg", "-v", "win10")
	library := filepath.Join(prefix, "drive_c", "windows", "system32", "bcryptprimitives.dll")
	if _, err := os.Stat(library); err != nil {
		needtest.Programs(t, "x86_64-w64-mingw32-gcc")
		run("x86_64-w64-mingw32-gcc", "-shared", "-o", library, "testdata/prng.c", "-ladvapi32")
	}
	run("go", "build", "-o", m.dir, "../../cmd/pawl", "./testdata/probe")
	m.write("launch (1).cmd", `@"%~dp0probe.exe" %*`) // like npx
	m.pawl(0, "migrate", "--create")
	return m
}

const probeBatchFile = `.\launch (1)`

func (m machine) write(name, line string) {
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(line+"\r\n"), 0o600); err != nil {
		m.Fatal(err)
	}
}

func (m machine) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(m.Context(), "wine", args...)
	c.Dir = m.dir
	return c
}

// pawl returns the command's output once every process that has inherited it has exited.
func (m machine) pawl(wantCode int, args ...string) string {
	m.Helper()
	c := m.command(append([]string{"pawl.exe"}, args...)...)
	out, err := c.CombinedOutput()
	if c.ProcessState.ExitCode() != wantCode {
		m.Errorf("pawl %q: %v, want the exit code %d:\n%s", args, err, wantCode, out)
	}
	return string(out)
}

func (m machine) pawlRun(wantCode int, key string, args ...string) string {
	m.Helper()
	return m.pawl(wantCode,
		append([]string{"run", "--details", "{}", "--key", key, "--for", "ci", "--kind", "k"}, args...)...)
}

// takeProbe returns what probe.exe has received since the last call.
func (m machine) takeProbe() (received struct{ Args, Env []string }) {
	path := filepath.Join(m.dir, "probe.json")
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return received
	}
	if err := errors.Join(err, json.Unmarshal(text, &received), os.Remove(path)); err != nil {
		m.Fatal(err)
	}
	return received
}

func (m machine) wantArgs(want ...string) {
	m.Helper()
	if got := m.takeProbe().Args; !slices.Equal(got, want) {
		m.Errorf("the program received %q, want %q", got, want)
	}
}

func (m machine) wantText(text, part string) {
	m.Helper()
	if !strings.Contains(text, part) {
		m.Errorf("%q is missing in:\n%s", part, text)
	}
}

func TestWindowsBuild(t *testing.T) {
	dir := newMachine(t).dir
	for name, test := range map[string]func(machine){
		"demo":      func(m machine) { m.pawl(0, "demo") },
		"one key":   checkOneRunPerKey,
		"arguments": checkArguments,
		"timeout":   checkTimeout,
		"variables": checkVariables,
		"Ctrl-C":    checkInterrupt,
		"UTF-16":    checkUTF16Result,
		"mcp":       checkProxy,
		"paths":     checkPaths,
	} {
		t.Run(name, func(t *testing.T) { test(machine{T: t, dir: dir}) })
	}
}

func checkOneRunPerKey(m machine) {
	m.write("credit.cmd", "@probe.exe credit\r\n"+`@>"%PAWL_RESULT%" echo cr_1`)
	m.pawlRun(0, "twice", `.\credit.cmd`)
	m.wantArgs("credit")
	m.pawlRun(0, "twice", `.\credit.cmd`)
	m.wantArgs()
	m.wantText(m.pawl(0, "operations", "--json"), `"cr_1"`)
	m.write("decline.cmd", "@exit /b 119")
	m.wantText(m.pawlRun(10, "declined", `.\decline.cmd`), "failed")
	m.write("steps.cmd", "@cmd /c exit %1\r\n@if %errorlevel% neq 0 exit 1\r\n@exit 0") // the manual's check
	m.pawlRun(0, "working", `.\steps.cmd`, "0")
	m.pawlRun(9, "broken", `.\steps.cmd`, "3")
}

func checkArguments(m machine) {
	for _, unsafe := range []string{`"&echo"`, "a\nb", `a"`, "%OS%"} {
		m.wantText(m.pawlRun(2, "argument-0", probeBatchFile, unsafe), "didn't use the grant or key")
	}
	for i, arg := range []string{
		"a&echo", "a|b", "<in>out", "^", "(a b)", "", `C:\my dir\`, "a=1,b;c", "!OS!", `{"a":["b c=d"]}`, "é€",
	} {
		m.pawlRun(0, fmt.Sprint("argument-", i), probeBatchFile, arg, "last")
		m.wantArgs(arg, "last")
	}
}

func checkTimeout(m machine) {
	m.pawlRun(9, "slow", "--timeout", "5s", probeBatchFile, "hang") // returns only if the probe is stopped too
	m.wantArgs("hang")

	m.write("daemon.cmd", "@start /b probe.exe hang")
	start := m.command("pawl.exe", "run", "--details", "{}", "--key", "daemon", "--for", "ci", "--kind", "k",
		`.\daemon.cmd`)
	if err := start.Run(); err != nil {
		m.Fatal(err)
	}
	if out, err := m.command("taskkill", "/f", "/im", "probe.exe").CombinedOutput(); err != nil {
		m.Errorf("a successful command's process didn't keep running: %v: %s", err, out)
	}
	_ = os.Remove(filepath.Join(m.dir, "probe.json")) // the probe may not have written it
}

func checkInterrupt(m machine) {
	c := m.command("pawl.exe", "run", "--details", "{}", "--key", "interrupted", "--for", "ci", "--kind", "k",
		`.\probe.exe`, "detach")
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	output := bufio.NewReader(must.Value(c.StdoutPipe()))
	must.Succeed(m, c.Start())
	m.wantText(must.Value(output.ReadString('\n')), "detached")
	must.Succeed(m, syscall.Kill(-c.Process.Pid, syscall.SIGINT)) // Wine turns it into Ctrl-C
	if err := c.Wait(); err == nil {
		m.Error("the interrupted run succeeded")
	}
	if err := m.command("taskkill", "/f", "/im", "probe.exe").Run(); err == nil {
		m.Error("the command's child has outlived pawl")
	}
	must.Succeed(m, os.Remove(filepath.Join(m.dir, "probe.json")))
}

func checkUTF16Result(m machine) {
	const written = "\xff\xfeZ\x00o\x00\xeb\x00\r\x00\n\x00" // by 'Zoë' > $env:PAWL_RESULT in Windows PowerShell
	must.Succeed(m, os.WriteFile(filepath.Join(m.dir, "utf16"), []byte(written), 0o600))
	m.write("report.cmd", `@copy /b /y utf16 "%PAWL_RESULT%"`+"\r\n@exit %1")
	m.pawlRun(0, "result", `.\report.cmd`, "0")
	m.pawlRun(10, "reason", `.\report.cmd`, "119")
	operations := m.pawl(0, "operations", "--json")
	m.wantText(operations, `"result": "Zoë"`)
	m.wantText(operations, `"reason": "Zoë"`)
}

func checkVariables(m machine) {
	m.Setenv("pawl_detail_target", "production")
	m.pawlRun(0, "variables", "--details", `{"Version":1,"version":2,"app":"shop"}`, probeBatchFile, "x")
	details := slices.DeleteFunc(m.takeProbe().Env, func(v string) bool {
		return !strings.HasPrefix(strings.ToUpper(v), "PAWL_DETAIL_")
	})
	if !slices.Equal(details, []string{"PAWL_DETAIL_app=shop"}) {
		m.Errorf("the program received %q", details)
	}
}

func checkProxy(m machine) {
	m.wantText(m.pawl(2, "mcp", "--", probeBatchFile, `"&echo"`), "argument 1")
	const url = "postgres://h/db?a=1&b=2"
	c := m.command("pawl.exe", "mcp", "--", probeBatchFile, "serve", url)
	c.Stderr = m.Output()
	input, err := c.StdinPipe()
	if err != nil {
		m.Fatal(err)
	}
	output, err := c.StdoutPipe()
	if err != nil {
		m.Fatal(err)
	}
	if err := c.Start(); err != nil {
		m.Fatal(err)
	}
	fmt.Fprintln(input, `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)
	response, err := bufio.NewReader(output).ReadString('\n')
	if err := errors.Join(err, input.Close(), c.Wait()); err != nil {
		m.Error(err)
	}
	m.wantText(response, "probed")
	m.wantArgs("serve", url)
}

func checkPaths(m machine) {
	m.pawl(0, "migrate", "--create", "--store", `sqlite:\\?\C:\pawl.db`)
	m.pawl(0, "operations", "--store", `sqlite:C:\pawl.db`)
	m.wantText(m.pawl(78, "operations", "--store", "sqlite:///C:/pawl.db"), "start with its drive")
	m.write("deploy.ps1", "exit")
	m.wantText(m.pawlRun(2, "script", `.\deploy.ps1`), "powershell -File")
}
