package sdk

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// TestQuickstartsRunOnceWithoutApproval puts the lines of "Run an action at most once" into the programs of the
// packages' quickstarts. Each program crashes after its refund, and then recovers.
func TestQuickstartsRunOnceWithoutApproval(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	project, binary := s.newProject(t), releasedtest.BuildCurrent(t)
	firstBlock := func(page, language string) string {
		block := regexp.MustCompile("(?ms)^( *)```" + language + "\n(.*?)^ *```").
			FindStringSubmatch(read(t, "../../docs/quickstarts/"+page))
		return regexp.MustCompile("(?m)^"+block[1]).ReplaceAllString(block[2], "")
	}
	for _, l := range []struct{ page, language, file, interpreter string }{
		{page: "python.md", language: "python", file: "first.py", interpreter: s.python},
		{page: "typescript.md", language: "ts", file: "first.mjs", interpreter: s.node}, // it has no type annotations
	} {
		t.Run(l.language, func(t *testing.T) {
			t.Parallel()
			program := firstBlock(l.page, l.language)
			ask := regexp.MustCompile(`\S.*refund\.ask\(.*\n`).FindString(program)
			program = strings.Replace(program, ask, firstBlock("at-most-once.md", l.language), 1)
			file, dir := filepath.Join(project, l.file), t.TempDir()
			must.Succeed(t, os.WriteFile(file, []byte(program), 0o600))
			kinds := map[string]kindConfig{"refund.create": {rule: "none", shortLease: true}, "unused": {}}
			server := must.Value(newServer(t.Context(), binary, t.TempDir(), kinds))
			defer server.kill()
			env := []string{"PAWL_SERVER=" + server.url(), "PAWL_TOKEN=" + appToken}

			crash := exec.CommandContext(t.Context(), l.interpreter, file)
			crash.Dir, crash.Env = dir, append(s.env(), append(env, "CRASH=1")...)
			if out, err := crash.CombinedOutput(); err == nil || crash.ProcessState.Exited() {
				t.Fatalf("the program wasn't killed: %v\n%s", err, out)
			}
			if out := s.run(t, dir, append(env, "WAIT=120"), l.interpreter, file); !strings.Contains(out, "Done: ") {
				t.Errorf("after the crash, the program prints\n%s", out)
			}
			if refunds := read(t, filepath.Join(dir, "refunds.txt")); strings.Count(refunds, "\n") != 1 {
				t.Errorf("the provider has these refunds:\n%s", refunds)
			}
		})
	}
}
