package csvexport

import (
	"strings"
	"testing"
)

func TestEscapeCellPreventsFormulasAndConversions(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "ticket-42": "ticket-42", "Émile": "Émile", `{"a":"=1"}`: `{"a":"=1"}`, "mary": "mary", "a; b": "a; b",
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@SUM(A1)": "'@SUM(A1)", " =1": "' =1", "＝1": "'＝1", "'a": "''a",
		"00123": "'00123", "1E5": "'1E5", "MAR-1": "'MAR-1", "true": "'true",
		"a;=1": "a;'=1", "a\n=1": "a\n'=1", `a;"=1`: `a;"'=1`, "a\x1b[2J": "a\ufffd[2J",
	} {
		if got := escapeCell(text); got != want {
			t.Errorf("escapeCell(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestOnlyLargeToolCallsAreTruncated(t *testing.T) {
	escaped := `{"a":"` + strings.Repeat(`\u003c`, 16<<10-8) + `"}` // 16 KiB in the store
	if formatDetailsCell([]byte(escaped)) != escaped {
		t.Error("details of 16 KiB were cut")
	}
	got := formatDetailsCell([]byte(`{"z":"x` + strings.Repeat("é", 60_000) + `","a":1}`))
	if want := `{"z":"x` + strings.Repeat("é", 8188) + "… (cut from 120015 bytes)"; got != want {
		t.Errorf("got %d bytes that end with %q", len(got), got[len(got)-40:])
	}
}
