package config

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"time"

	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/secret"
)

// Salvage applies the access settings of a file that Load has rejected to c, the running configuration, and returns the
// result. If a reload ignored an invalid file, a typo in one entry would preserve access that the operator had removed
// in another.
//
// How much Salvage applies depends on the file:
//   - If it is a YAML mapping, each credential, identity provider, console sign-in method, user, and role is decoded
//     separately, and an invalid entry grants no access. A missing section counts as deleted, unless the file has an
//     unknown top-level key, which might be that section misspelled.
//   - If it can't be parsed as a mapping, Salvage removes only the entries whose names no longer appear in the text.
//   - If it is unreadable or empty, all access stays as it is.
//
// In the last two cases, the error describes the access that remains. The returned Config is always usable.
//
// Salvage applies a new tls_client_ca or people_domain and a shorter console lifetime, but never removes any of them,
// because that would add access. All other settings keep their values from c.
func (c Config) Salvage(path string) (Config, error) {
	c.salvaged = true
	data, err := secret.ReadText(path)
	if len(bytes.TrimSpace(data)) == 0 {
		return c, errors.New("nothing was read, so all access of the last configuration still works")
	}
	var document yaml.Node
	if err != nil || yaml.Load(data, &document) != nil ||
		len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		if lines := clientCALine.FindAll(data, -1); lines != nil {
			c.salvageClientCA(bytes.Join(lines, []byte("\n")), path)
		}
		return c.withoutDeleted(data), errors.New(
			"the credentials, identity providers, sign-in methods, roles, and people whose names are gone " +
				"have lost their access, and tls_client_ca applies; " +
				"all other access of the last configuration still works")
	}
	if hasKey(entriesOf(document.Content[0]), "tls_client_ca") {
		c.salvageClientCA(data, path)
	}
	sections := entriesOf(document.Content[0])
	next := Config{
		Credentials: decodeValidEntries(sections["credentials"],
			func(who Credential) bool { return who.validate() == nil }),
		IdentityProviders: decodeValidEntries(sections["identity_providers"],
			func(IdentityProvider) bool { return true }),
		Roles:   decodeValidEntries(sections["roles"], func([]string) bool { return true }),
		People:  c.salvagePeople(sections["people"]),
		Console: salvageConsole(sections["console"]),
	}
	next.resolvePaths(filepath.Dir(path))
	mistyped := hasUnknownKey(sections)
	applies := func(key string) bool { return sections[key] != nil || !mistyped }
	if applies("credentials") {
		c.Credentials = next.Credentials
	}
	if applies("identity_providers") {
		c.IdentityProviders = next.IdentityProviders
	}
	if applies("people") {
		c.People = next.People
	}
	domain, _ := decodeNode[string](sections["people_domain"])
	if _, err := (Config{PeopleDomain: domain}).UserDirectory(); err == nil && os.Getenv("PAWL_PEOPLE_DOMAIN") == "" {
		c.PeopleDomain = cmp.Or(domain, c.PeopleDomain)
	}
	if applies("roles") {
		c.Roles = next.Roles
	}
	if applies("console") {
		c.Console.Tokens = next.Console.Tokens
		c.Console.OpenID = next.Console.OpenID
		c.Console.Proxy = next.Console.Proxy
	}
	if lifetime := next.Console.Lifetime; lifetime >= time.Minute {
		c.Console.Lifetime = min(lifetime, cmp.Or(c.Console.Lifetime, defaultConsoleLifetime))
	}
	if _, known := c.IdentityProviders[c.Console.OpenID.Issuer]; !known {
		c.Console.OpenID = OpenID{}
	}
	if _, err := c.UserDirectory(); err != nil { // salvagePeople returns a valid list, so the error is in the roles
		c.Roles = nil
	}
	return c, nil
}

const (
	defaultConsoleLifetime = 12 * time.Hour // as in console.Options

	// InvalidPath replaces a path that Salvage can't decode. No file has this name, so it grants no access.
	InvalidPath = "\x00"
)

var clientCALine = regexp.MustCompile(`(?m)^tls_client_ca *:.*`)

// salvageClientCA applies tls_client_ca from text, which is a part of the file at path.
func (c *Config) salvageClientCA(text []byte, path string) {
	if os.Getenv("PAWL_TLS_CLIENT_CA") != "" {
		return
	}
	var document yaml.Node
	if yaml.Load(text, &document) != nil || len(document.Content) == 0 {
		c.TLSClientCA = InvalidPath
		return
	}
	file, ok := decodeNode[string](entriesOf(document.Content[0])["tls_client_ca"])
	switch {
	case !ok:
		c.TLSClientCA = InvalidPath
	case file != "":
		next := Config{TLSClientCA: file}
		next.resolvePaths(filepath.Dir(path))
		c.TLSClientCA = next.TLSClientCA
	}
}

// Salvaged reports whether c comes from Salvage, and so may lack entries that its file was meant to have.
func (c Config) Salvaged() bool { return c.salvaged }

// withoutDeleted returns c without the entries whose names don't appear as keys in text. An entry that is commented out
// counts as deleted.
func (c Config) withoutDeleted(text []byte) Config {
	text = yamlComment.ReplaceAll(text, nil)
	c.Credentials = keepMentioned(c.Credentials, text)
	c.IdentityProviders = keepMentioned(c.IdentityProviders, text)
	c.People = keepMentioned(c.People, text)
	c.Roles = keepMentioned(c.Roles, text)
	c.Console.Tokens = c.Console.Tokens && hasKeyIn(text, "tokens")
	if !hasKeyIn(text, "openid") {
		c.Console.OpenID = OpenID{}
	}
	if !hasKeyIn(text, "user_header") { // notify can also have a key named proxy
		c.Console.Proxy = Proxy{}
	}
	return c
}

func keepMentioned[T any](entries map[string]T, text []byte) map[string]T {
	named := maps.Clone(entries)
	maps.DeleteFunc(named, func(name string, _ T) bool { return !hasKeyIn(text, regexp.QuoteMeta(name)) })
	return named
}

// hasKeyIn reports whether text, which can be invalid YAML, has a key that matches the regular expression pattern.
func hasKeyIn(text []byte, pattern string) bool {
	key, err := regexp.Compile(`(^|[\s{,])["']?(` + pattern + `)["']?\s*:`)
	return err == nil && key.Match(text)
}

// salvagePeople decodes the people section. A user whose entry is invalid keeps their previous entry, but loses its
// roles and its additional tenants. Dropping the entry would also drop the aliases, and the user could then approve a
// request twice under different names.
func (c Config) salvagePeople(section *yaml.Node) map[string]Person {
	people := decodeValidEntries(section, func(Person) bool { return true })
	keepOnlyIdentity := func(name string) {
		delete(people, name)
		if last, listed := c.People[name]; listed {
			last.Roles = nil
			last.AnswersFor = nil
			people[name] = last
		}
	}
	for name := range entriesOf(section) {
		if _, read := people[name]; !read {
			keepOnlyIdentity(name)
		}
	}
	if _, err := (Config{People: people}).UserDirectory(); err == nil {
		return people
	}
	// The list as a whole is invalid, for example because two users share a name. The previous list was valid, so the
	// cause must be a new or changed entry.
	for name := range entriesOf(section) {
		if !reflect.DeepEqual(people[name], c.People[name]) || !hasKey(c.People, name) {
			keepOnlyIdentity(name)
		}
	}
	return people
}

// salvageConsole returns the sign-in settings in the console section that can be decoded.
func salvageConsole(section *yaml.Node) (c Console) {
	entries := entriesOf(section)
	c.Tokens, _ = decodeNode[bool](entries["tokens"])
	c.Lifetime, _ = decodeNode[time.Duration](entries["lifetime"])
	if o, _ := decodeNode[OpenID](entries["openid"]); o.ClientID != "" {
		c.OpenID = o
	}
	if p, _ := decodeNode[Proxy](entries["proxy"]); p.UserHeader != "" {
		c.Proxy = p
	}
	return c
}

// decodeValidEntries returns the entries of a mapping that can be decoded and that valid accepts.
func decodeValidEntries[T any](section *yaml.Node, valid func(T) bool) map[string]T {
	found := map[string]T{}
	for name, node := range entriesOf(section) {
		if value, ok := decodeNode[T](node); ok && valid(value) {
			found[name] = value
		}
	}
	return found
}

// decodeNode decodes one node in isolation. It returns the zero value and false if the node is nil or invalid.
func decodeNode[T any](node *yaml.Node) (T, bool) {
	var value, none T
	if node == nil || new(Config).checkNode(node, reflect.TypeFor[T](), "") != nil || node.Load(&value) != nil {
		return none, false
	}
	return value, true
}

// entriesOf returns a mapping's values by key, or an empty map for any other node. A duplicate key gets a null value,
// which decodeNode rejects, so that neither of its definitions grants access.
func entriesOf(mapping *yaml.Node) map[string]*yaml.Node {
	entries := map[string]*yaml.Node{}
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return entries
	}
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0].Value, pair[1]
		if hasKey(entries, key) {
			value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
		}
		entries[key] = value
	}
	return entries
}

func hasUnknownKey(sections map[string]*yaml.Node) bool {
	known := 0
	for _, field := range fieldsOf(reflect.TypeFor[Config]()) {
		if hasKey(sections, keyOf(field)) {
			known++
		}
	}
	return known < len(sections)
}

func hasKey[T any](m map[string]T, key string) bool {
	_, has := m[key]
	return has
}
