package console

import (
	"html"
	"regexp"
	"strings"
	"sync"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// A searchDisplay finds an action by the title or the amount that a user has read on a page.
type searchDisplay struct {
	page  *pageContext
	title string          // see foldTitle
	fits  map[string]bool // by kind, whether its titles can have this form

	isStrict bool // a match selects an action for a change, so prefer to miss one
}

// searchDisplay returns the display for the search in the URL, or nil if there is none.
func (v *pageContext) searchDisplay() access.SearchDisplay {
	if v.Value("q") == "" {
		return nil
	}
	return v.newSearchDisplay()
}

func (v *pageContext) newSearchDisplay() *searchDisplay {
	return &searchDisplay{page: v, title: foldTitle(v.Value("q")), fits: map[string]bool{}}
}

// PrefersAmounts implements access.SearchDisplay.
func (s *searchDisplay) PrefersAmounts() bool { return s.isStrict }

// AmountsOf implements access.SearchDisplay. It omits an amount that the title can't format.
func (s *searchDisplay) AmountsOf(i driver.Intent) (amounts []string, otherDetails string) {
	otherDetails = i.Details
	fields := sync.OnceValue(func() []field { return flattenDetails(i.Details) })
	for _, name := range placeholder.FindAllString(s.page.console.options.Sentences[i.Kind], -1) {
		name = strings.Trim(name, "{}")
		format, isAmount := parseAmountFormat(name)
		if !isAmount {
			continue
		}
		if shown, found := resolveAmount(name, fields()); found && shown.Formatted {
			stored, _ := findField(fields(), format.amount)
			amounts = append(amounts, shown.Number)
			otherDetails = withoutValue(otherDetails, stored)
		}
	}
	return amounts, otherDetails
}

// withoutValue returns details, which are compact JSON, without the value of a numeric field.
func withoutValue(details string, f field) string {
	key := `"` + f.Name[strings.LastIndex(f.Name, ".")+1:] + `":`
	return strings.NewReplacer(
		key+`"`+f.Value+`"`, key,
		key+f.Value+",", key+",",
		key+f.Value+"}", key+"}",
	).Replace(details)
}

// foldTitle removes the differences that copying and pasting can make.
func foldTitle(title string) string {
	return strings.Trim(strings.Join(strings.Fields(strings.ToLower(title)), " "), `."“”`)
}

// IsTitleOf implements access.SearchDisplay. Only a whole title matches.
func (s *searchDisplay) IsTitleOf(i driver.Intent) bool {
	if s.isStrict && strings.Contains(s.title, "…") { // other actions can have the same shortened title
		return false
	}
	fits, isKnown := s.fits[i.Kind]
	if !isKnown {
		fits = s.hasFormOf(i.Kind)
		s.fits[i.Kind] = fits
	}
	return fits && foldTitle(html.UnescapeString(htmlTag.ReplaceAllString(string(s.page.Sentence(i)), ""))) == s.title
}

// hasFormOf reports whether the search has the fixed words of a kind's title. It spares other searches the cost of
// rendering a title for each row.
func (s *searchDisplay) hasFormOf(kind string) bool {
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
