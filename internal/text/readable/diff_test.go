package readable

import "testing"

func TestDiffs(t *testing.T) {
	for document, want := range map[string]string{
		`{"old_string":"a","new_string":"b"}`:    "old_string>new_string|@@ -1,1 +1,1 @@|-a|+b",
		`{"e":[{"newText":"@","oldText":"\\"}]}`: `e[0].oldText>e[0].newText|@@ -1,1 +1,1 @@|-\|+@`,
		`{"Old":"a\n","New":"a"}`:                "Old>New|@@ -1,1 +1,1 @@|-a|+a|(no final newline)",
		`{"old":"","new":"\n"}`:                  "old>new|@@ -0,0 +1,1 @@|+",
		`{"old":"a","new":"a"}`:                  "",
		`{"old":1,"new":"a"}`:                    "",
		`{"oldest":"a","newest":"b"}`:            "",
		`{"old":"a","other":{"new":"b"}}`:        "",
		``:                                       "",
	} {
		got := ""
		for _, d := range Diffs([]byte(document)) {
			got += d.OldPath + ">" + d.NewPath
			for _, line := range d.Lines {
				got += "|" + line.Sign + line.Text
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", document, got, want)
		}
	}
}
