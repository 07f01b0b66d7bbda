package archtest

import (
	"fmt"
	"regexp"
	"strings"
)

// forbidPattern makes a rule that reports what a pattern matches. It passes over this package, which has to name what
// it forbids.
func forbidPattern(pattern string) func(files []*file, report report) {
	return func(files []*file, report report) {
		forbidden := regexp.MustCompile(pattern)
		for _, f := range files {
			if f.dir() == "internal/testkit/archtest" {
				continue
			}
			for i, line := range strings.Split(f.text, "\n") {
				if found := forbidden.FindString(line); found != "" {
					report(fmt.Sprintf("%s:%d", f.path, i+1), "%q", found)
				}
			}
		}
	}
}
