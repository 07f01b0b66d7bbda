package display

import (
	"encoding/json"
	"errors"
	"testing"
)

func TestEveryTypeOfCellIsEscaped(t *testing.T) {
	type status string
	const hidden = "a\u202e\x1b[2J\t\nb"
	for _, value := range []any{
		hidden,
		status(hidden),
		json.RawMessage(hidden),
		[]string{hidden},
		errors.New(hidden),
	} {
		if got, want := (Table{{value}}).String(), "a[U+202E][U+001B][2J[U+0009][U+000A]b\n"; got != want {
			t.Errorf("a %T is printed as %q, want %q", value, got, want)
		}
	}
	wantParts(t, Table{{map[string]string{"k\u200b": "v\u200b"}}}.String(), "k[U+200B] is v[U+200B]")
}

func TestOrdinaryTextAndTokensAreUnchanged(t *testing.T) {
	for _, text := range []string{"Müller 東京", "👩\u200d💻", "می\u200cخواهم"} {
		wantParts(t, Table{{text}}.String(), text)
	}
	wantParts(t, Table{{Token("t\u200b")}}.String(), "t\u200b")
	wantParts(t, Sprintf("%s", Token("t\u200b")), "t\u200b")
}

func TestOnlyAnErrorCanAddLinesToAMessage(t *testing.T) {
	got := Sprintf("%s %d %v\n", "a\nb", 2, errors.Join(errors.New("c\r"), errors.New("d")))
	if want := "a[U+000A]b 2 c[U+000D]\nd\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
