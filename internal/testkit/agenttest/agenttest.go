// Package agenttest gives tests the Python and Node.js environments that examples/agents/setup installs.
package agenttest

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// RequireEnv returns the directory of an environment, such as "node", and skips the test if the environment is missing.
// root is the absolute path of the repository.
func RequireEnv(tb testing.TB, root, name string) string {
	tb.Helper()
	needtest.SecondTier(tb, needtest.Languages)
	dir := filepath.Join(cmp.Or(needtest.Getenv("PAWL_CACHE"), filepath.Join(root, ".cache")), "agents", name)
	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		needtest.Missing(tb, "the agent frameworks aren't installed; run make examples")
	}
	return dir
}

// TypeScript creates a project below the empty directory parent, and returns its path. The project has the TypeScript
// examples, the sweep's driver for them, the installed frameworks, and pawl-client compiled from the working tree.
func TypeScript(tb testing.TB, root, parent string) string {
	tb.Helper()
	modules := filepath.Join(RequireEnv(tb, root, "npm"), "node_modules")
	// Node.js also searches parent directories, so the shared node_modules stays unchanged.
	client := filepath.Join(parent, "node_modules", "pawl-client")
	compile := exec.CommandContext(tb.Context(), RequireEnv(tb, root, "node")+"/bin/node", modules+"/.bin/tsc",
		"--outDir", client+"/dist", "--typeRoots", modules+"/@types")
	compile.Dir = filepath.Join(root, "sdk/typescript")
	if out, err := compile.CombinedOutput(); err != nil {
		tb.Fatalf("cannot compile pawl-client: %v\n%s", err, out)
	}
	copyFile(tb, client, filepath.Join(compile.Dir, "package.json"))

	project := filepath.Join(parent, "typescript")
	must.Succeed(tb, os.Mkdir(project, 0o700))
	must.Succeed(tb, os.Symlink(modules, filepath.Join(project, "node_modules")))
	examples := filepath.Join(root, "examples/agents/typescript")
	files, err := os.ReadDir(examples)
	must.Succeed(tb, err)
	for _, f := range files {
		if f.Type().IsRegular() {
			copyFile(tb, project, filepath.Join(examples, f.Name()))
		}
	}
	copyFile(tb, project, filepath.Join(root, "test/sweep/programs/driver.ts"))
	return project
}

func copyFile(tb testing.TB, dir, file string) {
	tb.Helper()
	text, err := os.ReadFile(file)
	must.Succeed(tb, err)
	must.Succeed(tb, os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o600))
}
