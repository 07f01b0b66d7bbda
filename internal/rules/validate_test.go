package rules

import (
	"strings"
	"testing"
)

func TestQuotedCutsBetweenCharacters(t *testing.T) {
	for input, want := range map[string]string{
		strings.Repeat("x", 80):    `"` + strings.Repeat("x", 80) + `"`,
		strings.Repeat("店", 27):    `"` + strings.Repeat("店", 26) + `…"`,
		strings.Repeat("\x80", 81): `"` + strings.Repeat(`\x80`, 80) + `…"`,
	} {
		if got := Quoted(input); got != want {
			t.Errorf("Quoted(%q) = %s, want %s", input, got, want)
		}
	}
}

func TestParseErrorsTruncateTheInput(t *testing.T) {
	input := strings.Repeat("x", 10_000)
	_, statusErr := ParseStatus(input)
	_, idErr := ParseID(input)
	for _, err := range []error{statusErr, idErr} {
		if err == nil || len(err.Error()) > 300 {
			t.Errorf("want a short error, got %.400v", err)
		}
	}
}
