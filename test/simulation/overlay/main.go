// Command overlay writes patched copies of source files to a directory, along with the file overlay.json for Go's
// -overlay flag. The patches make the simulation deterministic, and can also plant bugs. Run it in the repository's
// root:
//
//	test/pinned-go run ./test/simulation/overlay [-bugs] DIRECTORY
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/test/simulation"
)

func main() {
	withBugs := flag.Bool("bugs", false, "also plant the bugs")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: overlay [-bugs] DIRECTORY")
	}
	files := sources{}
	if err := files.seedRuntime(flag.Arg(0)); err != nil {
		if needtest.RequireAll() {
			log.Fatalf("Go's runtime can't be seeded, and PAWL_REQUIRE_ALL is 1: %v", err)
		}
		// The simulation checks the same invariants on any toolchain, so this must not stop it.
		log.Printf("SKIP: this version of Go can't be seeded, so a seed won't reproduce its history: %v", err)
		clear(files)
	}
	if *withBugs {
		if err := files.plantBugs(); err != nil {
			log.Fatal(err)
		}
	}
	if err := files.write(flag.Arg(0)); err != nil {
		log.Fatal(err)
	}
}

// sources maps the path of each patched file to its new content.
type sources map[string]string

// seedRuntime patches the runtime, and checks that the result compiles, with an overlay in dir.
func (s sources) seedRuntime(dir string) error {
	output, err := exec.Command("go", "env", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	root, moduleCache, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	if strings.HasPrefix(root, moduleCache+string(filepath.Separator)) {
		return fmt.Errorf("an overlay can't change the downloaded toolchain in %s; use test/pinned-go", root)
	}
	for _, patch := range simulation.RuntimePatches() {
		if err := s.replace(filepath.Join(root, "src", patch.File), patch.Old, patch.New); err != nil {
			return err
		}
	}
	if err := s.write(dir); err != nil {
		return err
	}
	build := exec.Command("go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "math/rand/v2")
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("the patched runtime doesn't compile; update the patches in test/simulation:\n%s", output)
	}
	return nil
}

func (s sources) plantBugs() error {
	for _, bug := range simulation.PlantedBugs() {
		if _, patched := s[bug.File]; !patched {
			if err := s.replace(bug.File, "import (", `import (planted "os"`); err != nil {
				return err
			}
		}
		enabled := fmt.Sprintf("(planted.Getenv(%q) == %q)", simulation.BugVariable, bug.Name)
		if err := s.replace(bug.File, bug.Old, strings.ReplaceAll(bug.New, "BUG", enabled)); err != nil {
			return err
		}
	}
	return nil
}

func (s sources) replace(path, old, replacement string) error {
	if _, patched := s[path]; !patched {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		s[path] = string(text)
	}
	if !strings.Contains(s[path], old) {
		return fmt.Errorf("%s doesn't contain %q; update the patch in test/simulation", path, old)
	}
	s[path] = strings.ReplaceAll(s[path], old, replacement)
	return nil
}

func (s sources) write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	copies := map[string]string{}
	for path, text := range s {
		copies[path] = filepath.Join(dir, filepath.Base(filepath.Dir(path))+"-"+filepath.Base(path)+".txt")
		if err := os.WriteFile(copies[path], []byte(text), 0o644); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644)
}
