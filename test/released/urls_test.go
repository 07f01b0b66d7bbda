package released

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

var (
	// documentationPath matches a page of the manual in a URL or in a message, with its anchor if it has one.
	documentationPath = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
	anchorOrHeading   = regexp.MustCompile(`(?m)<a id="([^"]+)">|^#+ (.*)`)
	notInAnchor       = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// problemTypes returns the anchors that the middleware of a release appends to its page, to form a problem's type.
func problemTypes(t *testing.T, release releasedtest.Release) (anchors []string) {
	if release == releasedtest.V01 {
		return nil
	}
	page := string(releasedtest.Git(t, "show", string(release)+":docs/reference/middleware.md"))
	for _, heading := range regexp.MustCompile(`(?m)^### ([a-z ]+)$`).FindAllStringSubmatch(page, -1) {
		anchors = append(anchors, "docs/reference/middleware.md#"+strings.ReplaceAll(heading[1], " ", "-"))
	}
	if len(anchors) == 0 {
		t.Fatal("the test found no problem types")
	}
	return anchors
}

// Alert rules, error messages, problem documents, and doc comments of a release link to the manual on the main branch.
func TestDocumentationURLs(t *testing.T) {
	needtest.SecondTier(t, needtest.OlderVersions)
	root := releasedtest.Root(t)
	releasedtest.RunSince(t, releasedtest.V01, func(t *testing.T, release releasedtest.Release) {
		urls := releasedtest.Git(t, "grep", "-h", "-e", "blob/main/docs/", string(release), "--", ":!*.md")
		shipped := releasedtest.Git(t, "grep", "-h", "-e", "docs/", string(release), "--",
			"deploy", "cmd", "examples", "sdk", "service", ":!*.md", ":!*_test.go", ":!*/testdata/*")
		links := documentationPath.FindAllString(string(urls)+string(shipped), -1)
		links = append(links, problemTypes(t, release)...)
		slices.Sort(links)
		for _, link := range slices.Compact(links) {
			page, anchor, _ := strings.Cut(link, "#")
			text, err := os.ReadFile(filepath.Join(root, page))
			if err != nil || anchor != "" && !slices.Contains(anchorsOf(string(text)), anchor) {
				t.Errorf("%s no longer exists", link)
			}
		}
	})
}

// anchorsOf returns a page's explicit anchors, and those that GitHub derives from its headings.
func anchorsOf(page string) (anchors []string) {
	for _, match := range anchorOrHeading.FindAllStringSubmatch(page, -1) {
		derived := strings.ReplaceAll(strings.ToLower(notInAnchor.ReplaceAllString(match[2], "")), " ", "-")
		anchors = append(anchors, match[1]+derived)
	}
	return anchors
}
