package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A page's Go code must come from the Go files that the page links to or, outside the guides, from snippets_test.go.
// The page can omit lines.
func TestGoBlocksMatchSourceFiles(t *testing.T) {
	var guides []string
	for _, pattern := range []string{"../docs/*.md", "../docs/*/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("found %d pages, and the error %v", len(found), err)
		}
		guides = append(guides, found...)
	}
	link := regexp.MustCompile(`\]\((\S+\.go)\)`)
	snippet := regexp.MustCompile("(?s)```go\n(.*?)```")
	checked := 0
	for _, guide := range guides {
		text := read(t, guide)
		var program string
		if filepath.Base(filepath.Dir(guide)) != "guides" {
			program = read(t, "snippets_test.go")
		}
		for _, from := range link.FindAllStringSubmatch(text, -1) {
			program += read(t, filepath.Join(filepath.Dir(guide), from[1]))
		}
		for _, s := range snippet.FindAllStringSubmatch(text, -1) {
			checked++
			if line := firstMissingLine(s[1], program); line != "" {
				t.Errorf("%s: this line isn't in the linked files, or not in this order: %s", guide, line)
			}
		}
	}
	if checked == 0 {
		t.Error("no guide has code from an example")
	}
	for _, s := range snippet.FindAllStringSubmatch(read(t, "../README.md"), -1) {
		if strings.HasPrefix(s[1], "func main()") { // TestREADMEProgramRunsAsShown builds it
			continue
		}
		if line := firstMissingLine(s[1], read(t, "readme_test.go")); line != "" {
			t.Errorf("README.md: this line isn't in readme_test.go, or not in this order: %s", line)
		}
	}
}

// firstMissingLine returns the first line of snippet that program lacks or has out of order, or "" if there is none.
func firstMissingLine(snippet, program string) string {
	rest := strings.Split(program, "\n")
	for line := range strings.Lines(snippet) {
		line = strings.TrimSpace(line)
		for line != "" && len(rest) > 0 && strings.TrimSpace(rest[0]) != line {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return line
		}
	}
	return ""
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
