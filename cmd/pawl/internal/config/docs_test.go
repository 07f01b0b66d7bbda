package config

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// The parser rejects unknown keys and values of the wrong type, so this test catches outdated examples.
func TestYAMLInDocsParses(t *testing.T) {
	manual := os.DirFS("../../../../docs")
	block := regexp.MustCompile("(?ms)^( *)```yaml\n(.*?)^ *```")
	ofOtherProgram := regexp.MustCompile(`scrape_configs:`)
	checked := 0
	err := fs.WalkDir(manual, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(manual, page)
		if err != nil {
			return err
		}
		for _, found := range block.FindAllStringSubmatch(string(text), -1) {
			code := strings.ReplaceAll("\n"+found[2], "\n"+found[1], "\n")
			if ofOtherProgram.MatchString(code) {
				continue
			}
			var parsed Config
			var target any = &parsed
			if page == "reference/provider-file.md" || strings.Contains(code, "# billing.yaml") {
				target = &ProviderFile{}
			}
			if err := parsed.decode([]byte(code), target, "keys"); err != nil || len(parsed.warnings) > 0 {
				t.Errorf("%s: got the error %v and the warnings %q for:%s", page, err, parsed.warnings, code)
			}
			checked++
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Errorf("checked %d blocks, and got the error %v", checked, err)
	}
}
