package console

import (
	"html"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// A titleSearch finds an action by the title that a user has copied from a page.
type titleSearch struct {
	page  *pageContext
	title string          // see foldTitle
	fits  map[string]bool // by kind, whether its titles can have this form
}

// searchedTitle returns the matcher for the search in the URL, or nil if there is none.
func (v *pageContext) searchedTitle() access.TitleMatcher {
	if v.Value("q") == "" {
		return nil
	}
	return &titleSearch{page: v, title: foldTitle(v.Value("q")), fits: map[string]bool{}}
}

// foldTitle removes the differences that copying and pasting can make.
func foldTitle(title string) string {
	return strings.Trim(strings.Join(strings.Fields(strings.ToLower(title)), " "), `."“”`)
}

// IsTitleOf implements access.TitleMatcher. Only a whole title matches.
func (s *titleSearch) IsTitleOf(i driver.Intent) bool {
	fits, isKnown := s.fits[i.Kind]
	if !isKnown {
		fits = s.hasFormOf(i.Kind)
		s.fits[i.Kind] = fits
	}
	return fits && foldTitle(html.UnescapeString(htmlTag.ReplaceAllString(string(s.page.Sentence(i)), ""))) == s.title
}

// hasFormOf reports whether the search has the fixed words of a kind's title. It spares other searches the cost of
// rendering a title for each row.
func (s *titleSearch) hasFormOf(kind string) bool {
	verb := "run " // see splitSubject
	if rules.IsToolKind(kind) {
		verb = "call "
	}
	if strings.HasPrefix(s.title, kind+" with ") || strings.HasPrefix(s.title, verb) {
		return true
	}
	pattern := s.page.console.options.Sentences[kind]
	for _, fixed := range placeholder.Split(pattern, -1) {
		if !strings.Contains(s.title, foldTitle(fixed)) {
			return false
		}
	}
	return pattern != ""
}
