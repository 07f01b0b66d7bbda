package server

import (
	"crypto/rand"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// sampleConfiguration matches a configuration in a page or a file: its store, and the lines that follow with at least
// that indentation, until a block ends.
var sampleConfiguration = regexp.MustCompile("(?ms)^( *)(store: .*?)^ *(```|END$|---$|\\z)")

// findSamples returns each whole configuration in the manual and in deploy, with the path of its file.
func findSamples(t *testing.T) map[string]string {
	samples := map[string]string{}
	visit := func(path string, entry fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || ext != ".md" && ext != ".yaml" {
			return err
		}
		for _, match := range sampleConfiguration.FindAllStringSubmatch(string(must.Value(os.ReadFile(path))), -1) {
			samples[strings.ReplaceAll(match[2], "\n"+match[1], "\n")] = path
		}
		return nil
	}
	for _, root := range []string{"README.md", "docs", "deploy", "examples"} {
		must.Succeed(t, filepath.WalkDir("../../../../"+root, visit))
	}
	return samples
}

// withoutFiles replaces or removes the settings that need the reader's files.
func (d *deployment) withoutFiles(c config.Config) config.Config {
	secretFile := func(path string) string {
		if path == "" {
			return ""
		}
		name := rand.Text()
		d.write(name, rand.Text()+rand.Text())
		return filepath.Join(d.dir, name)
	}
	for name, credential := range c.Credentials {
		credential.TokenFile = secretFile(credential.TokenFile)
		c.Credentials[name] = credential
	}
	for issuer := range c.GrantIssuers {
		c.GrantIssuers[issuer] = "https://keys.example" // only a request fetches it
	}
	for name, kind := range c.Kinds {
		kind.ProviderFile = ""
		c.Kinds[name] = kind
	}
	for _, path := range []*string{
		&c.Console.OpenID.ClientSecretFile, &c.Console.OpenID.CookieSecretFile, &c.Console.Proxy.SecretFile,
	} {
		*path = secretFile(*path)
	}
	c.TLSCertificate, c.TLSKey, c.TLSClientCA, c.SigningKeys = "", "", "", ""
	c.Webhooks = nil
	c.Notify = config.Notify{}
	return c
}

func TestSampleConfigurationsHaveNoWarning(t *testing.T) {
	samples := findSamples(t)
	if len(samples) < 13 {
		t.Errorf("found only %d configurations", len(samples))
	}
	for text, path := range samples {
		d := deploy(t)
		// The page leaves them to its reader.
		if !strings.Contains(text, "credentials:") && strings.Contains(text, "listen:") {
			text += "credentials: {carol: {token_file: carol.token, rights: [audit]}}"
		}
		d.write("pawl.yaml", text)
		c, err := config.Load(filepath.Join(d.dir, "pawl.yaml"), nil)
		p := &process{startConfig: d.withoutFiles(c), checkOnly: true}
		if err == nil {
			err = p.loadFirstSnapshot(t.Context())
		}
		if err == nil {
			err = withMemoryStore(func(s driver.Store) error {
				return p.assemble(t.Context(), s, func() error { return nil })
			})
		}
		if err != nil || p.warnings.list() != nil {
			t.Errorf("a configuration in %s has the error %v and the warnings %q", path, err, p.warnings.list())
		}
	}
}

func TestThisStoreRequiresAGrant(t *testing.T) {
	d := deployBob(t)
	const credentials = "  app: {token_file: app.token, rights: [execute, on_behalf], issuers: [this-store]}\n" +
		"  approvals: {token_file: bob.token, principal: bob, rights: [issue]}\n"
	d.createStore()
	_, err := Check(t.Context(), d.load(strings.Replace(credentials, ", issuers: [this-store]", "", 1)))
	if err == nil || !strings.Contains(err.Error(), `add issuers: ["this-store"]`) {
		t.Errorf("without issuers, the error is %v", err)
	}
	p := &process{startConfig: d.load(credentials)}
	must.Succeed(t, p.loadFirstSnapshot(t.Context()))
	store := must.Value(p.startConfig.StoreAddress(p.warn))
	must.Succeed(t, store.With(t.Context(), func(s driver.Store) error {
		return p.assemble(t.Context(), s, func() error {
			d.wantKey(p, "1", "pay", false)
			post(p, bobsToken, "/v1/grants",
				`{"id": "2", "for": {"principal": "alice"}, "intent": {"kind": "pay", "details": {}}}`)
			w := post(p, appsToken, "/v1/tasks", `{"under": {"grant": "2"}, "caller": {"principal": "alice"}}`)
			if w.Code != http.StatusCreated {
				t.Errorf("the store's own grant gets %d %s", w.Code, w.Body)
			}
			return nil
		})
	}))
}
