package console_test

import (
	"slices"
	"strings"
	"testing"
)

func TestEachTabExportsItsOwnRows(t *testing.T) {
	s := newSite(t).withSampleData()
	audrey := s.signIn("audrey")
	for _, list := range []string{"operations", "requests"} {
		views := audrey.get(list).findAll(`/` + list + `\?view=([\w-]+)"`)
		if len(views) == 0 {
			t.Fatalf("found no tabs in %s", list)
		}
		for _, view := range views {
			page := audrey.get(list + "?view=" + view).wantText(200)
			shown := page.rowIDs()
			for strings.Contains(page.Body.String(), `rel="next"`) {
				page = page.next()
				shown = append(shown, page.rowIDs()...)
			}
			exported := audrey.get(list + ".csv?view=" + view).wantText(200).Body.String()
			for name, id := range s.ids {
				if isShown := slices.Contains(shown, id); isShown != strings.Contains(exported, id) {
					t.Errorf("%s, tab %s: the export differs in %s; shown: %v", list, view, name, isShown)
				}
			}
		}
	}
	// An action that fails as "never started" is under Failed, so no tab may have that name.
	audrey.get("operations?view=revoked").wantText(200, "Denied or stopped", "!Never started")
}
