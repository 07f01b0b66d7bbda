//go:build unix

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/text/readable"
)

// Each name has characters that are special in a URL, in YAML, or in a shell.
func TestAnyPathWorksInStoresAndSuggestedCommands(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Application Support", `it's "café" #1: $HOME`, "a+b 100%41?mode=ro&x=[*];y"} {
		dir := t.TempDir()
		must.Succeed(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		store := " --store " + readable.QuoteWord("sqlite:"+name+"/pawl.db")
		wantShell(t, dir, "pawl migrate --create"+store, 0)

		const request = "pawl run --ask --wait 1ms --grant deploy-1 --for ci"
		advice := wantShell(t, dir, request+store+" -- true || true", 0, "save these lines")
		config := regexp.MustCompile(`  store: .*\n.*\n`).FindString(advice)
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(config), 0o600))
		advice = wantShell(t, dir, request+" --config "+readable.QuoteWord(name+".yaml")+" -- true", 9)
		wantShell(t, dir, "echo yes | "+suggestionIn(t, advice, "approve")+" --by bob", 0)

		listKeys := "pawl keys list " + readable.QuoteWord(name+"/grants.keys")
		advice = wantShell(t, dir, listKeys+" || true", 0, "doesn't exist")
		wantShell(t, dir, regexp.MustCompile(`pawl keys create .*`).FindString(advice)+" && "+listKeys, 0)
	}
}

func TestFailedCreationNamesTheFileAndTheCause(t *testing.T) {
	t.Parallel()
	const migrate = "ulimit -f 0; pawl migrate --create --store sqlite:limited.db || true"
	wantShell(t, t.TempDir(), migrate, 0, "/limited.db: the operating system couldn't write the file")
}
