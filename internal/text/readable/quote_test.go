package readable

import (
	"os/exec"
	"testing"
)

func TestQuoteWordPreservesValue(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("this system has no sh")
	}
	for _, value := range []string{
		"http://127.0.0.1:7295", "http://[::1]:7295", `it's "$HOME" ~ *`, "it's", "=sh", "a=b", "",
	} {
		got, err := exec.CommandContext(t.Context(),
			"sh", "-c", "export V="+QuoteWord(value)+`; printf %s "$V"`).Output()
		if err != nil || string(got) != value {
			t.Errorf("%s became %s, %v", value, got, err)
		}
	}
}
