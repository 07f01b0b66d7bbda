package remote

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestTokenFileKeepsTheLastToken(t *testing.T) {
	const server = "https://pawl.example"
	path := filepath.Join(t.TempDir(), "token")
	write := func(text string) { must.Succeed(t, os.WriteFile(path, []byte(text), 0o600)) }
	for _, state := range []string{"missing", "empty"} {
		if _, err := NewWithTokenFile(server, path, nil); !errors.Is(err, driver.ErrMisconfigured) ||
			strings.Contains(err.Error(), path) {
			t.Errorf("a file that is %s at first: got %v", state, err)
		}
		write("\n")
	}
	write("first")
	c := must.Value(NewWithTokenFile(server, path, nil))
	for _, step := range []struct{ text, want string }{
		{text: "first", want: "first"}, {text: "second\r\n", want: "second"}, {text: "", want: "second"},
	} {
		write(step.text)
		if got, _ := c.currentToken(); got != step.want {
			t.Errorf("with %q in the file, the token is %q", step.text, got)
		}
	}
	must.Succeed(t, os.Remove(path))
	if got, _ := c.currentToken(); got != "second" {
		t.Errorf("without the file, the token is %q", got)
	}
}

func TestRejectedTokenNamesAnUnusableFile(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "token")
	must.Succeed(t, os.WriteFile(path, []byte("first"), 0o600))
	c := must.Value(NewWithTokenFile(server.URL, path, nil))
	for text, isUnusable := range map[string]bool{"Bearer hush": true, "": true, "hush": false} {
		must.Succeed(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := c.Review(t.Context(), "refund-17", nil)
		if !errors.Is(err, driver.ErrRefused) || strings.Contains(err.Error(), "hush") ||
			strings.Contains(err.Error(), "PAWL_TOKEN_FILE") != isUnusable {
			t.Errorf("with %q in the file: got %v", text, err)
		}
	}
}
