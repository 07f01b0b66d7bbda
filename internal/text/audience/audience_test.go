package audience

import "testing"

func TestMissingSpellingsFallBackToHTTPAndThenToTheCommand(t *testing.T) {
	complete := Text{Go: "go", Command: "command", HTTP: "http", Python: "python", TypeScript: "typescript"}
	for _, c := range []struct {
		text     Text
		audience Audience
		want     string
	}{
		{complete, Of(t.Context()), "go"},
		{complete, Of(NewContext(t.Context(), Command)), "command"},
		{complete, Of(NewContext(t.Context(), "")), "http"},
		{complete, "curl/8.5.0", "http"},
		{complete, Python, "python"},
		{complete, TypeScript, "typescript"},
		{Text{Go: "go", Command: "command", HTTP: "http"}, Python, "http"},
		{Text{Go: "go", Command: "command"}, TypeScript, "command"},
	} {
		if got := c.text.For(c.audience); got != c.want {
			t.Errorf("%+v for %q is %q, want %q", c.text, c.audience, got, c.want)
		}
	}
}
