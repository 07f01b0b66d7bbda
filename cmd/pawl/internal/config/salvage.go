package config

import (
	"bytes"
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

// Salvage is like [Config.Restrict], for a file that Load has rejected. How much it can read depends on the file:
//   - If it is a YAML mapping, each entry is decoded separately, and an invalid entry grants no access. A missing
//     section counts as deleted, unless the file has an unknown top-level key, which might be that section misspelled.
//   - If it can't be parsed as a mapping, Salvage removes only the entries and kinds whose names no longer appear in
//     the text, and looks for the kinds of its rules.
//   - If it is unreadable or empty, all access stays as it is.
//
// In the last two cases, the error describes the access that remains. The returned Config is always usable.
func (c Config) Salvage(path string) (Config, error) {
	data, err := secret.ReadText(path)
	if len(bytes.TrimSpace(data)) == 0 {
		return c.Restrict(c), errors.New("nothing was read, so all access of the last configuration still works")
	}
	var document yaml.Node
	if err != nil || yaml.Load(data, &document) != nil ||
		len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		rejected := c.withNamesIn(data)
		if lines := clientCALine.FindAll(data, -1); lines != nil {
			rejected.salvageClientCA(bytes.Join(lines, []byte("\n")), path)
		}
		return c.Restrict(rejected), errors.New(
			"the credentials, identity providers, sign-in methods, roles, and people whose names are gone " +
				"have lost their access, and tls_client_ca applies; " +
				"all other access of the last configuration still works")
	}
	sections := entriesOf(document.Content[0])
	rejected := c.withSections(sections, filepath.Dir(path))
	if hasKey(sections, "tls_client_ca") {
		rejected.salvageClientCA(data, path)
	}
	return c.Restrict(rejected), nil
}

// withSections returns c with the access settings and the kinds from the sections of an invalid file in dir. Its rules
// have only their kinds.
func (c Config) withSections(sections map[string]*yaml.Node, dir string) Config {
	read := Config{
		Credentials:       decodeEntries[Credential](sections["credentials"]),
		IdentityProviders: decodeEntries[IdentityProvider](sections["identity_providers"]),
		Console:           salvageConsole(sections["console"]),
	}
	read.resolvePaths(dir)
	mistyped := hasUnknownKey(sections)
	applies := func(key string) bool { return sections[key] != nil || !mistyped }
	if applies("credentials") {
		c.Credentials = read.Credentials
	}
	if applies("identity_providers") {
		c.IdentityProviders = read.IdentityProviders
	}
	if applies("console") {
		c.Console = read.Console
	}
	if applies("people") {
		c.People = decodeEntries[Person](sections["people"])
	}
	if applies("roles") {
		c.Roles = decodeEntries[[]string](sections["roles"])
	}
	if applies("kinds") {
		c.Kinds = decodeEntries[Kind](sections["kinds"])
	}
	if applies("approvals") {
		c.Approvals = rulesIn(sections["approvals"])
	}
	if isStrict, ok := decodeNode[bool](sections["strict_kinds"]); ok {
		c.StrictKinds = &isStrict
	}
	return c
}

// rulesIn returns a rule for each key "kind" at any depth, because a wrong indentation can move a rule's keys.
func rulesIn(n *yaml.Node) (found []Rule) {
	if n == nil {
		return nil
	}
	for i, child := range n.Content {
		isKind := n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == "kind"
		if isKind && child.Kind == yaml.ScalarNode {
			found = append(found, Rule{Kind: child.Value})
		}
		found = append(found, rulesIn(child)...)
	}
	return found
}

// InvalidPath replaces a path that Salvage can't decode. No file has this name, so it grants no access.
const InvalidPath = "\x00"

var (
	clientCALine = regexp.MustCompile(`(?m)^tls_client_ca *:.*`)
	// rulesSection ends before the next line that starts with a top-level key.
	rulesSection = regexp.MustCompile(`(?m)^approvals *:.*(\n(\W.*)?$)*`)
	kindOfRule   = regexp.MustCompile(`\bkind["']?\s*:\s*["']?([^\s"',{}\[\]]+)`)
)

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

// withNamesIn returns c without the entries whose names don't appear as keys in text, which is invalid YAML. An entry
// that is commented out counts as deleted. The rules are those in text, and have only their kinds.
func (c Config) withNamesIn(text []byte) Config {
	text = yamlComment.ReplaceAll(text, nil)
	c.Kinds = keepMentioned(c.Kinds, text)
	c.Approvals = nil
	for _, section := range rulesSection.FindAll(text, -1) {
		for _, match := range kindOfRule.FindAllSubmatch(section, -1) {
			c.Approvals = append(c.Approvals, Rule{Kind: string(match[1])})
		}
	}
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

// salvageConsole returns the sign-in settings in the console section that can be decoded.
func salvageConsole(section *yaml.Node) (c Console) {
	entries := entriesOf(section)
	c.Tokens, _ = decodeNode[bool](entries["tokens"])
	c.Lifetime, _ = decodeNode[time.Duration](entries["lifetime"])
	c.OpenID, _ = decodeNode[OpenID](entries["openid"])
	c.Proxy, _ = decodeNode[Proxy](entries["proxy"])
	return c
}

// decodeEntries returns the entries of a mapping. An invalid entry has the zero value, which grants nothing.
func decodeEntries[T any](section *yaml.Node) map[string]T {
	found := map[string]T{}
	for name, node := range entriesOf(section) {
		found[name], _ = decodeNode[T](node)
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
