package config

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/service"
)

// write writes a configuration and returns its path.
func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pawl.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const validConfig = `store: sqlite:pawl.db
credentials:
  support:
    token_file: support.token
    rights: [issue, execute, on_behalf]
`

// Each problem is reported, with its line if it has one, and no error shows a value.
func TestLoad_ReportsErrorsWithoutSecrets(t *testing.T) {
	for _, c := range []struct{ add, want string }{
		{"", ""},
		{"approvals: [{kind: a, free: true, per_day: 0}]", "line 6: per_day must be at least 1"},
		{"listn: 127.0.0.1:1", `line 6: the key "listn" is unknown; use one of store, `},
		{"people: {bob: {rules: [lead]}}", `"rules" is unknown; use one of `},
		{"links: 1", `the key "links" is unknown; use one of `},
		{"xyz: 1", `line 6: the key "xyz" is unknown; use one of store, `},
		{"kinds: {a: {call_timout: 1s}}", `use one of call_timeout, `},
		{"  b: {token: hunter2, rights: [isue]}", `line 6: the key "token" is unknown; use one of `},
		{"  b: {token: hunter2, rights: [isue]}", `line 6: an item of rights "isue" is unknown; use one of `},
		{"  b: {token_hashes: [hunter2], rights: [audit]}", "line 6: an item of token_hashes must be a SHA-256 hash"},
		{"  b: {token_hashes: [hunter2]}", "a token itself belongs in token_file"},
		{"  b: {token_file:hunter2}", "line 6: write a space after the colon of token_file"},
		{"  b: {tenants: }", "line 6: tenants has no value"},
		{"  b: {tenants: hunter2}", "line 6: tenants must be a list"},
		{"  b: {tenants: []}", "line 6: tenants must be a list with an item"},
		{"  b: {requests_per_second: 0}", "line 6: requests_per_second must be at least 1"},
		{"  b: {requests_per_second: -1}", "line 6: requests_per_second must be a whole number"},
		{"  b: &b {rights: *b}", "line 6: rights must be written out, without *b"},
		{"  b: hunter2", "line 6: b must be a mapping"},
		{"  b: {rights: [audit]}", `the credential "b" needs token_file or token_hashes`},
		{"  b: {token_file: b}", `the credential "b" needs rights`},
		{"  b: {token_file: b, rights: [audit]}", ""},
		{"  b: {token_file: b, rights: [execute]}", "needs a principal, or the on_behalf permission"},
		{"  b: {token_file: b, rights: [execute, on_behalf], tenant: a}", "to limit it to tenants, use tenants"},
		{"shutdown_timeout: 10", "line 6: shutdown_timeout must be a duration, such as 10s"},
		{"shutdown_timeout: -10s", "line 6: shutdown_timeout must be a duration"},
		{"plain_http: hunter2", "line 6: plain_http must be true or false"},
		{"log_level: inf", `use one of debug, info`},
		{"schema: [a]", "line 6: schema must be text"},
		{"schema: a\nschema: b", "line 7: mapping key \"schema\" already defined at line 6"},
		{"schema: \"hunter2", "line 6: found unexpected end of stream"},
		{"--- \nschema: a", "expected single document"},
		{"listen: 0.0.0.0:7295", "set tls_certificate and tls_key, or plain_http: true"},
		{"listen: :7295", "set tls_certificate"},
		{"listen: 0.0.0.0:7295\nplain_http: true", ""},
		{"listen: 0.0.0.0:7295\ntls_certificate: a\ntls_key: b", ""},
		{"listen: 7295", "listen must be an address with a port"},
		{"monitoring_listen: 7295", "monitoring_listen must be an address with a port"},
		{"tls_certificate: a", "set both"},
		{"tls_client_ca: a", "tls_client_ca needs"},
		{"webhooks: {a: {kind: a}}", `the webhook "a" needs signature_header`},
		{"webhooks: {a: {optional: [note]}}", `has "note" under optional, but not under details`},
		{"notify: {url: a}", "notify needs url and secret_file"},
		{"notify: {events: [waitng]}", `use one of waiting, `},
		{"kinds: {A: {call_timeout: 1s}}", `the kind "A" can't be used`},
		{"kinds: {a: {provider: {atomic_keys: true}}}", "provider is incomplete"},
		{"kinds: {a: {provider: {atomic_keys: true, same_parameters: true, keeps_keys_for: 1s, clock_difference: 1s}}}", "keeps_keys_for must be at least 1m27s"},
		{"kinds: {a: {provider: {atomic_keys: true, same_parameters: true, keeps_keys_for: 24h, clock_difference: 1s}}}", ""},
	} {
		_, err := Load(write(t, validConfig+c.add), nil)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: %v", c.add, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: the error is %v; want %s", c.add, err, c.want)
		case err != nil && strings.Contains(err.Error(), "hunter2"):
			t.Errorf("%s: the error shows a value: %v", c.add, err)
		}
	}
	for text, want := range map[string]string{
		"":                                       "the file is empty",
		"```yaml\n" + validConfig:                "no Markdown code fence",
		"- a":                                    "the configuration must be a mapping",
		"listen: a:1":                            "store is missing",
		"store: mysql://x":                       "store must be sqlite:PATH",
		"store: postgres://a:hunter2@b/c":        "store_password_file",
		"store: postgres://b/c?password=hunter2": "store_password_file",
		"store: \"postgres://a:%hunter2@b/c\"":   "store_password_file",
		"store: sqlite:pawl.db\nlisten: 127.0.0.1:1": "credentials is missing",
	} {
		if _, err := Load(write(t, text), nil); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: the error is %v; want %s", text, err, want)
		}
	}
}

func TestLoad_FlagsOverrideEnvironmentAndFile(t *testing.T) {
	path := write(t, validConfig+"listen: 127.0.0.1:1\nschema: file\nlog_level: warn\n")
	t.Setenv("PAWL_LISTEN", "127.0.0.1:2")
	t.Setenv("PAWL_SCHEMA", "environment")
	t.Setenv("PAWL_SHUTDOWN_TIMEOUT", "1m")
	t.Setenv("PAWL_CREDENTIALS", "ignored")
	c, err := Load(path, map[string]string{"schema": "flag"})
	if err != nil {
		t.Fatal(err)
	}
	if c.Listen != "127.0.0.1:2" || c.Schema != "flag" || c.LogLevel != "warn" || c.ShutdownTimeout.String() != "1m0s" {
		t.Errorf("the configuration is\n%s", c)
	}
	t.Setenv("PAWL_SHUTDOWN_TIMEOUT", "soon")
	if _, err := Load(path, nil); err == nil ||
		!strings.Contains(err.Error(), "PAWL_SHUTDOWN_TIMEOUT must be a duration") {
		t.Errorf("the error is %v", err)
	}
}

// Paths in the file are relative to its directory, and paths in the environment to the working directory.
func TestLoad_ResolvesRelativePaths(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key.pem")
	path := write(t, validConfig+"tls_certificate: tls/cert.pem\ntls_key: "+key+"\n")
	c, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Dir(path)
	for _, p := range []struct{ got, want string }{
		{c.Store, "sqlite:" + filepath.Join(dir, "pawl.db")},
		{c.TLSCertificate, filepath.Join(dir, "tls", "cert.pem")},
		{c.TLSKey, key},
		{c.Credentials["support"].TokenFile, filepath.Join(dir, "support.token")},
	} {
		if p.got != p.want {
			t.Errorf("the path is %s, want %s", p.got, p.want)
		}
	}
	t.Setenv("PAWL_STORE", "sqlite:other.db")
	if c, err = Load(path, nil); err != nil || c.Store != "sqlite:other.db" {
		t.Errorf("the store is %s, %v", c.Store, err)
	}
}

// A password comes from a file or the environment.
func TestPasswordsAreLoadedButNeverPrinted(t *testing.T) {
	path := write(t, "store: postgres://pawl@db/pawl\nstore_password_file: password\n"+
		strings.SplitAfterN(validConfig, "\n", 2)[1])
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "password"), []byte("s/cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if a, err := c.StoreAddress(func(...string) {}); err != nil || a.URL != "postgres://pawl:s%2Fcret@db/pawl" {
		t.Errorf("the store is %s, %v", a.URL, err)
	}
	for _, store := range []string{
		"postgres://pawl:cret@db/pawl", "postgres://db/pawl?user=a&password=cret", "postgres://pawl:%cret@db/pawl",
	} {
		t.Setenv("PAWL_STORE", store)
		c, err := Load(path, nil)
		if err != nil || strings.Contains(c.String(), "cret") {
			t.Errorf("the configuration of %s: %v\n%s", store, err, c)
		}
		if a, err := c.StoreAddress(func(...string) {}); a.URL != store {
			t.Errorf("the store is %s, %v", a.URL, err)
		}
	}
	c.Notify.URL = "https://alerts.example.com/pawl?token=ABC123"
	c.Notify.Proxy = "http://pawl:ABC123@proxy.example:3128"
	if strings.Contains(c.String(), "ABC123") {
		t.Errorf("the receiver's token is printed:\n%s", c)
	}
}

// The example must also be valid with its commented-out keys enabled.
func TestExampleIsValidAndHasEveryKey(t *testing.T) {
	text, err := os.ReadFile("../../../../deploy/pawl.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := regexp.MustCompile(`(?m)^#(\S| {2})`).ReplaceAllString(string(text), "$1")
	for _, text := range []string{string(text), all} {
		c, err := Load(write(t, text), nil)
		if err != nil {
			t.Fatal(err)
		}
		// What is printed is a configuration too.
		if again, err := Load(write(t, c.String()), nil); err != nil || !reflect.DeepEqual(c, again) {
			t.Errorf("the printed configuration is another one, %v:\n%s", err, c)
		}
	}
	var keys func(schema map[string]any)
	keys = func(schema map[string]any) {
		for key, value := range schema["properties"].(map[string]any) {
			if !regexp.MustCompile(`(?m)^[ #]*` + key + `:`).MatchString(all) {
				t.Errorf("the example doesn't have the key %s", key)
			}
			nested, ok := value.(map[string]any)["additionalProperties"].(map[string]any)
			if !ok {
				nested = value.(map[string]any)
			}
			if nested["properties"] != nil {
				keys(nested)
			}
		}
	}
	schema, err := jsonschema.UnmarshalJSON(bytes.NewReader(Schema()))
	if err != nil {
		t.Fatal(err)
	}
	keys(schema.(map[string]any))

	// An editor that uses the schema finds the same errors.
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("pawl.schema.json", schema); err != nil {
		t.Fatal(err)
	}
	editor := compiler.MustCompile("pawl.schema.json")
	for text, good := range map[string]bool{
		all: true, all + "listn: a": false, strings.Replace(all, "5s", "5", 1): false,
	} {
		var value any
		if err := yaml.Load([]byte(text), &value); err != nil {
			t.Fatal(err)
		}
		if err := editor.Validate(value); (err == nil) != good {
			t.Errorf("the schema doesn't fit: %v", err)
		}
	}
}

// Each installation method has a valid configuration, in which no credential can authorize its own actions.
func TestInstalledConfigurations(t *testing.T) {
	paths := []string{"../../../../deploy/pawl.yaml", "../../../../deploy/compose/pawl.yaml"}
	for _, name := range []string{"docker.md", "install.md"} {
		page, err := os.ReadFile("../../../../docs/operating/" + name)
		match := regexp.MustCompile(`(?s)<<END(.*?)END`).FindSubmatch(page)
		if match == nil {
			t.Fatalf("%s has no configuration: %v", name, err)
		}
		paths = append(paths, write(t, string(match[1])))
	}
	for _, path := range paths {
		c, err := Load(path, nil)
		if diagnostics(c, err) != "" {
			t.Error(diagnostics(c, err))
		}
		for name, credential := range c.Credentials {
			if slices.Contains(credential.Rights, service.Issue) &&
				slices.Contains(credential.Rights, service.Execute) {
				t.Errorf("%s: %s can issue and execute", path, name)
			}
		}
	}
}

// TestLoad_MongoHosts has lists of hosts that MongoDB's driver accepts, although most aren't valid in a URL.
func TestLoad_MongoHosts(t *testing.T) {
	password := write(t, "p@ss")
	for _, hosts := range []string{"a:1,b:2", "a:27018,b", "[::1]:1,[::1]:2", "a:1,[::1]:2", "%2Frun%2Fmongo.sock"} {
		urlFor := func(user string) string { return "mongodb://" + user + "@" + hosts + "/shop?authSource=admin" }
		c, err := Load(write(t,
			strings.Replace(validConfig, "sqlite:pawl.db", urlFor("pawl")+"\nstore_password_file: "+password, 1)), nil)
		if err != nil {
			t.Errorf("%s: %v", hosts, err)
			continue
		}
		if a, err := c.StoreAddress(func(...string) {}); err != nil || a.URL != urlFor("pawl:p%40ss") {
			t.Errorf("got the address %q and the error %v, want %q", a.URL, err, urlFor("pawl:p%40ss"))
		}
	}
}
