package server

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
)

func TestProbeIssuersNamesTheCause(t *testing.T) {
	d := deploy(t)
	d.identityProvider()
	mux := http.NewServeMux()
	mux.HandleFunc("/keys", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, filepath.Join(d.dir, "keys.json"))
	})
	mux.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") })
	mux.HandleFunc("/silent", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"issuer": "http://%s"}`, r.Host)
	})
	provider := httptest.NewServer(mux)
	defer provider.Close()
	untrusted := httptest.NewUnstartedServer(mux)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()

	url := provider.URL
	for name, c := range map[string]struct{ issuer, keys, want string }{
		"correct":          {issuer: url, keys: url + "/keys"},
		"a file":           {issuer: url, keys: "keys.json"},
		"a wrong path":     {issuer: url, keys: url + "/jwks", want: "the keys of .* 404 Not Found"},
		"a web page":       {issuer: url, keys: url + "/page", want: "the keys of .*"},
		"no response":      {issuer: url, keys: url + "/silent", want: "the keys of .* deadline exceeded"},
		"a trailing slash": {issuer: url + "/", keys: url + "/keys", want: `console.* the issuer "` + url + `"; .*`},
		"a wrong realm":    {issuer: url + "/main", keys: url + "/keys", want: "console.* the status 404"},
		"a private authority": {
			issuer: untrusted.URL, keys: untrusted.URL + "/keys",
			want: "console.* certificate.*\nthe keys of .* certificate.*",
		},
	} {
		settings := config.Config{IdentityProviders: map[string]config.IdentityProvider{c.issuer: {Keys: c.keys}}}
		settings.Console.OpenID.Issuer = c.issuer
		got := strings.Join(ProbeIssuers(t.Context(), settings), "\n")
		if !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}
