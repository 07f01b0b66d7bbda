package sdk

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/granttest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/internal/testkit/servetest"
)

// manualBlock returns the first block in a page of the manual that contains text, without its indentation.
func manualBlock(t *testing.T, path, text string) string {
	t.Helper()
	page := read(t, "../../docs/"+path)
	for _, block := range regexp.MustCompile("(?s)( *)```\\w*\n(.*?) *```").FindAllStringSubmatch(page, -1) {
		if strings.Contains(block[2], text) {
			return regexp.MustCompile("(?m)^"+block[1]).ReplaceAllString(block[2], "")
		}
	}
	t.Fatalf("%s has no block with %q", path, text)
	return ""
}

func guideBlock(t *testing.T, text string) string {
	t.Helper()
	return manualBlock(t, "guides/signed-grants.md", text)
}

func TestSignedGrantsGuide(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	binary := releasedtest.BuildCurrent(t)
	dir := s.newProject(t)
	s.linkModules(t, dir, "jose")
	for name, text := range map[string]string{
		"keys.mjs": "generateKeyPair", "pawl.yaml": "grant_issuers", "sign.mjs": "SignJWT",
		"credit.py": "@pawl.action",
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(guideBlock(t, text)), 0o600))
	}
	env := []string{"PATH=" + filepath.Dir(binary) + ":" + filepath.Dir(s.node) + ":/usr/bin:/bin"}
	shell := func(script string) string { return s.run(t, dir, env, "sh", "-ec", script) }

	realm := shell("{\n" + guideBlock(t, "pawl migrate") + "} >log 2>&1; echo $REALM")
	env = append(env, "REALM="+strings.TrimSpace(realm))
	if report := shell("pawl check --config pawl.yaml"); strings.Contains(report, "warning") {
		t.Errorf("the configuration gets a warning:\n%s", report)
	}
	acceptsFrom := granttest.FirstIssueTime(time.Now())
	serve := exec.Command(binary, "serve", "--config", "pawl.yaml", "--listen", "127.0.0.1:0")
	serve.Dir, serve.Env = dir, []string{}
	server := servetest.Start(t, serve)
	shell(strings.Replace(guideBlock(t, "cat > ticket-42.json"), "$(date +%s)", fmt.Sprint(acceptsFrom.Unix()), 1))

	var script, want strings.Builder
	for _, text := range []string{"$ export PAWL_SERVER", "$ export PAWL_TOKEN", "| pawl revoke", "$ pawl history"} {
		for line := range strings.Lines(guideBlock(t, text)) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				script.WriteString(command)
			} else {
				want.WriteString(line)
			}
		}
	}
	got := shell(strings.NewReplacer("http://127.0.0.1:7295", server.URL, "python credit.py", s.python+" credit.py").
		Replace(script.String()))
	pattern := "^(?s)" + strings.ReplaceAll(regexp.QuoteMeta(want.String()), "…", ".*") + "$"
	if !regexp.MustCompile(pattern).MatchString(got) {
		t.Errorf("the commands print\n%s\nbut the guide shows\n%s", got, &want)
	}
}
