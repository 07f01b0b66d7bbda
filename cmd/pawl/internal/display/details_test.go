package display

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
)

func TestListOfStringsIsACommandLine(t *testing.T) {
	const details = `{"command": ["git","commit","-m","a b"],"n":["a",1],"sql":"BEGIN;\nEND;"}`
	const line = `{"command": <list of 4: git commit -m 'a b'>,"n":["a",1],"sql":`
	r := approvals.Review{Kind: "command.run", Details: []byte(details)}
	wantParts(t, terminalView(r, 120), line+"<text 1 above>}")
	wantParts(t, terminalList([]approvals.Review{r}, 120, time.Now()), line+`"BEGIN;…" (2 lines)}`)
	wantParts(t, plainView(r, 120), details)
	call := pendingCall(t, map[string]any{"argv": []string{"ls", "a b"}})
	wantParts(t, viewOfCall(t, call), "argv (list of 2) = ls 'a b'\n")
}

func TestDifferentListsLookDifferent(t *testing.T) {
	pieces := []string{"", "", "a", " ", "'", `"`, `\`, ">", "\n", "\t", "[U+0009]", strings.Repeat("x", 30)}
	random := rand.New(rand.NewPCG(1, 2))
	trailingSpace := regexp.MustCompile(` +\n`)
	shown := map[string]string{}
	for range 1000 {
		var list []string
		for range 1 + random.IntN(3) {
			list = append(list, pieces[random.IntN(len(pieces))]+pieces[random.IntN(len(pieces))])
		}
		for _, value := range []any{list, strings.Join(list, " ")} {
			r := pendingCall(t, map[string]any{"a": value})
			for _, view := range []string{terminalView(r, 60), viewOfCall(t, r)} {
				view = trailingSpace.ReplaceAllString(view, "\n")
				if other, ok := shown[view]; ok && other != string(r.Details) {
					t.Fatalf("%s and %s are both:\n%s", r.Details, other, view)
				}
				shown[view] = string(r.Details)
			}
		}
	}
}

func TestEveryViewShowsTheDirectoryOnce(t *testing.T) {
	r := approvals.Review{Kind: "command.run", Directory: "/srv/\u202eshop"}
	call := pendingCall(t, map[string]any{})
	call.Directory = r.Directory
	for _, view := range []string{terminalView(r, 100), plainView(r, 100), viewOfCall(t, call)} {
		if strings.Count(view, "/srv/[U+202E]shop") != 1 {
			t.Errorf("the view is:\n%s", view)
		}
	}
}
