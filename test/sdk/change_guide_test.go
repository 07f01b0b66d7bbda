package sdk

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// A guideChange is one diff in the guide "Change an action", or in the file that it links to.
type guideChange struct {
	section  string
	language string
	name     string    // of its programs; its kinds and IDs start with it
	code     [2]string // before and after
}

func (c guideChange) isFirstRule() bool {
	return strings.HasPrefix(c.section, "Add the first approval rule")
}

func readGuideChanges(page string) (changes []guideChange) {
	diff := regexp.MustCompile("(?s)```diff\n \\S+ (\\w+)\n(.*?)```") // its first line names the language
	for section := range strings.SplitSeq(page, "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		for _, block := range diff.FindAllStringSubmatch(section, -1) {
			c := guideChange{section: title, language: block[1], name: fmt.Sprint("change", len(changes))}
			for line := range strings.Lines(block[2]) {
				for version, omitted := range []string{"+", "-"} {
					if !strings.HasPrefix(line, omitted) {
						c.code[version] += line[min(1, len(line)-1):]
					}
				}
			}
			changes = append(changes, c)
		}
	}
	return changes
}

// source completes one version's code with the parts of a template. A part after the first begins with a line
// "--- TEXT", and is left out if the code already has that text.
func (c guideChange) source(t *testing.T, version int, template string) string {
	parts := strings.Split(read(t, "testdata/change/"+template), "\n--- ")
	source := parts[0]
	for _, part := range parts[1:] {
		marker, text, _ := strings.Cut(part, "\n")
		if marker == "the guide's code" {
			text = c.code[version]
		}
		if marker == "the guide's code" || !strings.Contains(c.code[version], marker) {
			source += "\n" + text
		}
	}
	return strings.ReplaceAll(source, `"refund.`, `"`+c.name+`.`)
}

// TestChangeAnActionGuide leaves work open with the code before each diff, and finishes it with the code after.
func TestChangeAnActionGuide(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	page := read(t, "../../docs/guides/change-an-action.md") + read(t, "../../docs/guides/add-approval.md") +
		read(t, "testdata/change/diffs.txt")
	changes := readGuideChanges(page)
	if len(changes) != strings.Count(page, "```diff") {
		t.Fatalf("only %d diffs name their language", len(changes))
	}
	dir := s.newProject(t)
	commandOf := s.buildGuideChanges(t, dir, changes)
	binary := releasedtest.BuildCurrent(t)
	server := must.Value(newServer(t.Context(), binary, t.TempDir(), map[string]kindConfig{"unused": {}}))
	t.Cleanup(server.kill)

	for version := range 2 {
		kinds := map[string]kindConfig{"refund.create": {}}
		for _, c := range changes {
			kinds[c.name+".create"], kinds[c.name+".issue"] = kindConfig{rule: "none"}, kindConfig{rule: "none"}
			if c.isFirstRule() && version == 1 {
				kinds[c.name+".create"] = kindConfig{rule: "free: true"}
			}
		}
		server.kill()
		must.Succeed(t, server.configure("sqlite:pawl.db", kinds))
		must.Succeed(t, server.start())
		var running sync.WaitGroup
		for _, c := range changes {
			running.Go(func() { c.run(t, server, dir, version, commandOf(c, version)) })
		}
		running.Wait()
	}

	env := []string{"PATH=" + filepath.Dir(binary), "PAWL_SERVER=" + server.url(), "PAWL_TOKEN=" + adminToken}
	s.run(t, dir, env, "/bin/sh", "-ec", regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(page)[1])
	open := s.run(t, dir, env, binary, "operations", "--status", "admitted,unknown,needs_reconciliation,conflict")
	if strings.Contains(open, "change") {
		t.Errorf("some operations are still open:\n%s", open)
	}
}

// run checks that the provider gets the original details once: before the deploy if the rules change, or else after.
func (c guideChange) run(t *testing.T, s *server, dir string, version int, args []string) {
	details, call := `{"order": "17", "cents": 2500}`, "refund 17 2500\n"
	if c.section == "Remove a field" {
		details, call = `{"order": "17", "cents": 2500, "note": "late"}`, "refund 17 2500 late\n"
	}
	step, want := []string{"leave open", "recover"}[version], []string{"", call}[version]
	if c.isFirstRule() {
		step, want = "submit", []string{call, ""}[version]
	}
	outputs := map[string]string{c.name: want} // by ID
	if c.isFirstRule() && version == 1 {
		outputs[c.name+"-new"] = call
	}
	newProgram := func(id, details string) *exec.Cmd {
		program := exec.CommandContext(t.Context(), args[0], slices.Concat(args[1:], []string{step, id, details})...)
		program.Dir = dir
		program.Env = []string{"PAWL_SERVER=" + s.url(), "PAWL_TOKEN=" + appToken}
		return program
	}
	for id, want := range outputs {
		program := newProgram(id, details)
		var log strings.Builder
		program.Stderr = &log
		if got, err := program.Output(); err != nil || string(got) != want {
			t.Errorf("%s in %s, %s: printed %q, want %q; %v\n%s", c.section, c.language, step, got, want, err, &log)
		}
	}
	if strings.HasSuffix(c.section, "a fixed caller") && version == 1 {
		out, err := newProgram(c.name, `{"order": "17", "cents": 25000}`).CombinedOutput()
		if err == nil || !regexp.MustCompile("Reused|different intent").Match(out) {
			t.Errorf("%s in %s: another amount under the same ID gives %v\n%s", c.section, c.language, err, out)
		}
	}
}

// buildGuideChanges compiles both versions of each change, and returns a function that gives a version's command.
func (s tools) buildGuideChanges(t *testing.T, dir string, changes []guideChange) func(guideChange, int) []string {
	write := func(name, text string) string {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	here := must.Value(os.Getwd())
	overlay := map[string]string{} // the Go programs share one binary, as packages below this directory
	var imports, mains string
	tsc := []string{
		filepath.Join(s.nodeModules, ".bin/tsc"), "--strict", "--skipLibCheck", "--module", "nodenext",
		"--typeRoots", filepath.Join(s.nodeModules, "@types"), "--types", "node",
	}
	for _, c := range changes {
		for version := range 2 {
			name := fmt.Sprintf("%s_%d", c.name, version)
			switch c.language {
			case golang:
				file := write(name+".go", c.source(t, version, "go.txt"))
				overlay[filepath.Join(here, "guide", name, "app.go")] = file
				imports += fmt.Sprintf("import %s \"github.com/pawl-go/pawl/test/sdk/guide/%[1]s\"\n", name)
				mains += fmt.Sprintf("%q: %[1]s.Main,", name)
			case pythonSync:
				write(name+".py", c.source(t, version, "python.txt"))
			case typescript:
				tsc = append(tsc, write(name+".mts", c.source(t, version, "typescript.txt")))
			}
		}
	}
	overlay[filepath.Join(here, "guide", "main.go")] = write("main.go", fmt.Sprintf(
		"package main\nimport \"os\"\n%sfunc main() { map[string]func([]string){%s}[os.Args[1]](os.Args[2:]) }",
		imports, mains))
	overlayFile := write("overlay.json", string(must.Value(json.Marshal(map[string]any{"Replace": overlay}))))
	needtest.DependOnSource(t)
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlayFile, "-o", dir+"/guide", "./guide")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("the Go code doesn't compile: %v\n%s", err, out)
	}
	s.run(t, dir, nil, tsc...)
	return func(c guideChange, version int) []string {
		name := fmt.Sprintf("%s_%d", c.name, version)
		return map[string][]string{
			golang: {dir + "/guide", name}, pythonSync: {s.python, name + ".py"}, typescript: {s.node, name + ".mjs"},
		}[c.language]
	}
}
