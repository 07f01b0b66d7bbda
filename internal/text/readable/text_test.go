package readable

import "testing"

func TestOnlyListsOfStringsBecomeCommandLines(t *testing.T) {
	for value, want := range map[string]string{
		`["git", "push", "--force"], "more": 1}`: `git push --force`,
		`["a b","","*","é","a\n"]`:               "'a b' '' '*' 'é' 'a\n'",
		`["id = 'x'","'$x"]`:                     `"id = 'x'" ''\''$x'`,

		`[]`: "", `"a"`: "", `["a",1]`: "", `[["a"]]`: "", `["a"`: "", `["a",]`: "",
	} {
		if got := ParseList([]byte(value)).String(); got != want {
			t.Errorf("%s is %q, want %q", value, got, want)
		}
	}
}
