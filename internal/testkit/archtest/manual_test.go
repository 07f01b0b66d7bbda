package archtest

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	link        = regexp.MustCompile(`\]\(([^():\s]+)\)`) // without a scheme
	code        = regexp.MustCompile("(?s)```.*?```|`[^`]*`")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)`)
	anchor      = regexp.MustCompile(`<a id="([^"]+)">`)
	punctuation = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// checkDocLinks finds links that lead nowhere, and pages of the manual that no other page links to.
func checkDocLinks(files []*file, report report) {
	exists, linked := map[string]bool{}, map[string]bool{"docs/README.md": true}
	for _, f := range files {
		exists[f.path], exists[f.dir()] = true, true
		for _, h := range heading.FindAllStringSubmatch(f.text, -1) {
			exists[f.path+"#"+strings.ReplaceAll(
				strings.ToLower(punctuation.ReplaceAllString(h[1], "")), " ", "-")] = true
		}
		for _, a := range anchor.FindAllStringSubmatch(f.text, -1) {
			exists[f.path+"#"+a[1]] = true
		}
	}
	pages := slices.DeleteFunc(slices.Clone(files), func(f *file) bool { return path.Ext(f.path) != ".md" })
	for _, f := range pages {
		for _, l := range link.FindAllStringSubmatch(code.ReplaceAllString(f.text, ""), -1) {
			target := path.Join(f.dir(), l[1])
			if l[1][0] == '#' {
				target = f.path + l[1]
			}
			if !exists[target] {
				report(f.path, "%s doesn't exist", target)
			}
			page, _, _ := strings.Cut(target, "#")
			linked[page] = linked[page] || page != f.path
		}
	}
	for _, f := range pages {
		isRedirect := strings.Contains(f.text, "This page has moved") // it serves a URL that a release emits
		if strings.HasPrefix(f.path, "docs/") && !linked[f.path] && !isRedirect {
			report(f.path, "no other page links to it")
		}
	}
}

// unpublishedAddress matches an address that works only once Pawl is published.
var unpublishedAddress = regexp.MustCompile(`https://(pkg\.go\.dev/)?github\.com/pawl-go|pawl-go/\S+@latest`)

// unpublishedAddresses finds pages that send the reader to such an address. Configuring git to replace it is allowed.
func unpublishedAddresses(files []*file, report report) {
	for _, f := range files {
		if path.Ext(f.path) != ".md" {
			continue
		}
		for i, line := range strings.Split(f.text, "\n") {
			if found := unpublishedAddress.FindString(line); found != "" && !strings.Contains(line, ".insteadOf") {
				report(fmt.Sprintf("%s:%d", f.path, i+1), "%q doesn't exist yet", found)
			}
		}
	}
}
