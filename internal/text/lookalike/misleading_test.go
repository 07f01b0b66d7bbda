package lookalike

import (
	"strings"
	"testing"
)

// tags spells ASCII in invisible tag characters.
func tags(s string) string { return strings.Map(func(r rune) rune { return 0xE0000 + r }, s) }

func TestRevealLeavesOrdinaryTextUnchanged(t *testing.T) {
	for name, s := range map[string]string{
		"Japanese name":           "山田\u3000太郎",
		"name in katakana":        "メアリー\u3000スミス",
		"variant of an ideograph": "葛\U000E0100城\u3000渡邉\U000E0104",
		"Persian":                 "می\u200cخواهد",
		"Persian with a vowel":    "نامهٔ\u200cای",
		"Hindi":                   "क्\u200dष क्\u200cष",
		"Sinhala":                 "ශ්\u200dරී",
		"Malayalam":               "അവന്\u200d",
		"Burmese":                 "ကျော်",
		"Mongolian":               "ᠨᠠ\u180bᠷ\u180eᠠ",
		"emoji style":             "urgent ⚠\ufe0f ❤\ufe0e",
		"keycap":                  "1\ufe0f\u20e3",
		"profession":              "🧑\u200d🚀 👩🏽\u200d💻",
		"family":                  "👨\u200d👩\u200d👧",
		"black cat":               "🐈\u200d⬛",
		"rainbow flag":            "🏳\ufe0f\u200d🌈",
		"pirate flag":             "🏴\u200d☠\ufe0f",
		"Scotland and Wales":      "🏴" + tags("gbsct\x7f") + "🏴" + tags("gbwls\x7f"),
	} {
		if got := Reveal(s); got != s {
			t.Errorf("%s: %+q is revealed as %+q", name, s, got)
		}
	}
}

func TestMisleadingTextIsRevealed(t *testing.T) {
	for s, want := range map[string]string{
		"1\u202e00\u202c":                  "1[U+202E]00[U+202C]",
		"ש\u2066a\u2069\u200f":             "ש[U+2066]a[U+2069][U+200F]",
		"us\ufe0fer ad\u200cm\u200din":     "us[U+FE0F]er ad[U+200C]m[U+200D]in",
		"1\ufe0f0":                         "1[U+FE0F]0",
		"a\u00a0b\u3000c\r\n":              "a[U+00A0]b[U+3000]c[U+000D][U+000A]",
		"\u3000山田\u3000":                   "[U+3000]山田[U+3000]",
		"ر\u200cه":                         "ر[U+200C]ه", // these two never join
		"می\u200c\u200cخ":                  "می[U+200C][U+200C]خ",
		"a\u094d\u200db":                   "a\u094d[U+200D]b",
		"क्\u200d\u093f":                   "क्[U+200D]\u093f",
		"😀\u200d a\u200d😀":                 "😀[U+200D] a[U+200D]😀",
		"😀\u200d\u200d😀":                   "😀[U+200D][U+200D]😀",
		"⚠\ufe0f\ufe0f":                    "⚠\ufe0f[U+FE0F]",
		"😀\U000E0158\ufe01":                "😀[U+E0158][U+FE01]",
		"葛\U000E0100\U000E0101城\U000E0158": "葛\U000E0100[U+E0101]城[U+E0158]",
		"ok" + tags("hi"):                  "ok[U+E0068][U+E0069]",
		"🏴" + tags("pay\x7f"):              "🏴[U+E0070][U+E0061][U+E0079][U+E007F]",
		"🏴" + tags("gbeng\x7fx"):           "🏴" + tags("gbeng\x7f") + "[U+E0078]",
		"a" + strings.Repeat("\u0301", 5):  "a\u0301\u0301\u0301\u0301[U+0301]",
		strings.Repeat("葛\U000E0101", 5):   strings.Repeat("葛[U+E0101]", 5),
	} {
		if got := Reveal(s); got != want {
			t.Errorf("%+q is revealed as %+q, want %+q", s, got, want)
		}
	}
}

// This test tries each invisible character twice in a row, in each context that allows a single one.
func TestRepeatedInvisibleCharacterIsMisleading(t *testing.T) {
	contexts := [][2]string{
		{"a", "b"}, {"ی", "خ"}, {"क्", "ष"}, {"👩", "💻"}, {"🏴", ""}, {"1", "\u20e3"}, {"葛", "城"}, {"ᠠ", "ᠠ"},
	}
	for r := range rune(0xE1000) {
		if !isInvisible(r) || r == ' ' || r == '\n' || r == ideographicSpace { // a reader sees how wide these are
			continue
		}
		for _, c := range contexts {
			if s := c[0] + string(r) + string(r) + c[1]; Misleading(s) == nil {
				t.Errorf("%+q has no mark", s)
			}
		}
	}
}

func TestNormalizeWhitespace(t *testing.T) {
	for s, want := range map[string]string{
		" Charged twice.\r\nSee\tthe ticket.\r\n": "Charged twice.\nSee the ticket.",
		"12\u202f500\u00a0€\rb\u2029c":            "12 500 €\nb\nc",
		"山田\u3000太郎":                              "山田\u3000太郎",
		"کار\u200cها می\u200cشود":                 "کارها می\u200cشود",
		"1\u202e0 a\u200cb\xff" + tags("x"):       "1\u202e0 a\u200cb\xff" + tags("x"),
	} {
		if got := NormalizeWhitespace(s); got != want {
			t.Errorf("NormalizeWhitespace(%+q) = %+q, want %+q", s, got, want)
		}
	}
}
