package lookalike

import (
	"runtime"
	"strings"
	"testing"
)

func TestNormalizeAndDescribeNonNormalized(t *testing.T) {
	const scotland = "🏴\U000E0067\U000E0062\U000E0073\U000E0063\U000E0074\U000E007F"
	for _, c := range []struct{ name, normalized, flaw string }{
		{"ticket 42", "ticket 42", ""},
		{`"ticket"`, `"ticket"`, ""},
		{"می\u200cخواهم", "می\u200cخواهم", ""},
		{"👩\u200d💻", "👩\u200d💻", ""},
		{"gift-❤\ufe0f", "gift-❤\ufe0f", ""},
		{scotland, scotland, ""},
		{"gift-❤\ufe0f ", "gift-❤\ufe0f", "a space (U+0020) at its end"},
		{"ticket-42\ufe0f", "ticket-42", "an invisible character (U+FE0F) at its end"},
		{"\ufeffticket", "ticket", "a byte order mark (U+FEFF) at its start"},
		{" ticket\u3164\u00a0", "ticket", "a no-break space (U+00A0) at its end"},
		{"cafe\u0301", "caf\u00e9", "NFC"},
		{" ", "", "a space"},
	} {
		if normalized := Normalize(c.name); normalized != c.normalized || DescribeNonNormalized(normalized) != "" {
			t.Errorf("Normalize(%+q) = %+q, want %+q", c.name, normalized, c.normalized)
		}
		if flaw := DescribeNonNormalized(c.name); !strings.Contains(flaw, c.flaw) || (flaw == "") != (c.flaw == "") {
			t.Errorf("DescribeNonNormalized(%+q) = %q, want %q", c.name, flaw, c.flaw)
		}
	}
}

func TestStrayDescribesLeadingOrTrailingCharacter(t *testing.T) {
	for s, want := range map[string]string{
		"": "", "Ann's pawl.db": "", "cafe\u0301.db": "",
		"pawl.db\r": "a carriage return (U+000D) at its end",
		`"pawl.db"`: "a quote (U+0022) at its end",
		"“pawl.db":  "a curly quote (U+201C) at its start",
	} {
		if got := StrayChar(s); got != want {
			t.Errorf("StrayChar(%q) = %q, want %q", s, got, want)
		}
	}
}

func TestAlikeIgnoresCaseSpacesAndNormalForm(t *testing.T) {
	for other, want := range map[string]bool{
		"Ren\u00e9 Li": true, "rene\u0301  li ": true, "rene li": false, "": false,
	} {
		if Alike("ren\u00e9 li", other) != want {
			t.Errorf("Alike with %+q must be %v", other, want)
		}
	}
}

func TestHintReportsBackslashExceptOnWindows(t *testing.T) {
	if got := Hint(`secrets\app.token`); strings.Contains(got, "backslash") == (runtime.GOOS == "windows") ||
		Hint("secrets/app.token") != "" {
		t.Errorf("the hint is %q", got)
	}
}
