package archtest

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	link        = regexp.MustCompile(`\]\(([^():\s]+)\)`) // without a scheme
	code        = regexp.MustCompile("(?s)```.*?```|`[^`]*`")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// manual finds links that lead nowhere, and pages that the table of contents lacks.
func manual(files []*file, report report) {
	exists, listed := map[string]bool{}, map[string]bool{"docs/README.md": true}
	for _, f := range files {
		exists[f.path], exists[f.dir()] = true, true
		for _, h := range heading.FindAllStringSubmatch(f.text, -1) {
			exists[f.path+"#"+strings.ReplaceAll(strings.ToLower(punctuation.ReplaceAllString(h[1], "")), " ", "-")] = true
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
			listed[target] = listed[target] || f.path == "docs/README.md"
		}
	}
	for _, f := range pages {
		if strings.HasPrefix(f.path, "docs/") && !listed[f.path] {
			report(f.path, "docs/README.md doesn't list it")
		}
	}
}

// plainWords finds the code's own words on users' pages, and phrases that an American engineer wouldn't use.
// Code and the targets of links can have them.
func plainWords(files []*file, report report) {
	forbidden := regexp.MustCompile(`(?i)\b(doors?|desks?|twins?|stands|capability|capabilities` +
		`|also\s+(if|after|while|when)|(un)?used\s+approvals?)\b`)
	for _, f := range files {
		if !f.forUsers() {
			continue
		}
		for _, found := range forbidden.FindAllString(link.ReplaceAllString(code.ReplaceAllString(f.text, "…"), "]"), -1) {
			report(f.path, "%q", found)
		}
	}
}
