package config

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"time"

	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/secret"
)

// ProviderFile says how a server performs one kind of action. docs/reference/provider-file.md explains each key.
type ProviderFile struct {
	Host        string            `yaml:"host"`
	PlainHTTP   bool              `yaml:"plain_http"`
	SecretFiles map[string]string `yaml:"secret_files"`
	OAuth       ProviderOAuth     `yaml:"oauth"`
	Headers     map[string]string `yaml:"headers"` // of the request, the check, and the lookups
	CallTimeout time.Duration     `yaml:"call_timeout"`
	Provider    Provider          `yaml:"provider"`
	Example     JSON              `yaml:"example"`
	Optional    []string          `yaml:"optional"`
	CodeAt      []string          `yaml:"code_at"`
	TryLater    ProviderTryLater  `yaml:"try_later"`
	Check       ProviderCheck     `yaml:"check"`
	Request     ProviderRequest   `yaml:"request"`
	Lookup      ProviderLookup    `yaml:"lookup"`
	LookupByID  Endpoint          `yaml:"lookup_by_id"`
	Record      ProviderRecord    `yaml:"record"`
}

// ProviderOAuth says how to get an access token with OAuth's client credentials.
type ProviderOAuth struct {
	TokenURL         string            `yaml:"token_url"` // a URL, or a path on the file's host
	ClientID         string            `yaml:"client_id"`
	ClientSecretFile string            `yaml:"client_secret_file"`
	SecretInForm     bool              `yaml:"secret_in_form"`
	Scopes           []string          `yaml:"scopes"`
	Form             map[string]string `yaml:"form"`
}

// ProviderTryLater names the responses that mean that the call did nothing, and can be made again.
type ProviderTryLater struct {
	Statuses []uint        `yaml:"statuses"`
	Codes    []string      `yaml:"codes"`
	For      time.Duration `yaml:"for"`
	Pause    time.Duration `yaml:"pause"` // after a response that names no time
}

// ProviderCheck is the GET request that compares details with the provider's own, before each call.
type ProviderCheck struct {
	Endpoint `yaml:",inline"`
	Details  map[string]string `yaml:"details"`
	Refused  []uint            `yaml:"refused"`
}

// Endpoint has the keys that all requests to a provider share.
type Endpoint struct {
	Path     string            `yaml:"path"`
	Query    map[string]string `yaml:"query"`
	Headers  map[string]string `yaml:"headers"`
	RecordAt string            `yaml:"record_at"`
}

// ProviderRequest is the call that performs the action.
type ProviderRequest struct {
	Endpoint  `yaml:",inline"`
	Method    string            `yaml:"method"`
	JSON      JSON              `yaml:"json"`
	Form      map[string]string `yaml:"form"`
	Succeeded []uint            `yaml:"succeeded"`
	Pending   []uint            `yaml:"pending"`
	Refused   []uint            `yaml:"refused"`

	RefusedCodes   []string `yaml:"refused_codes"`
	IdempotencyKey string   `yaml:"idempotency_key"` // where the request has it, such as headers.Idempotency-Key
}

// ProviderLookup is the GET request that finds the record of an earlier call.
type ProviderLookup struct {
	Endpoint `yaml:",inline"`
	Absent   []uint `yaml:"absent"`
}

// ProviderRecord has the places in the provider's record of one action.
type ProviderRecord struct {
	ID          string            `yaml:"id"`
	Result      string            `yaml:"result"`
	Status      string            `yaml:"status"`
	Succeeded   []string          `yaml:"succeeded"`
	Pending     []string          `yaml:"pending"`
	Failed      []string          `yaml:"failed"`
	Code        string            `yaml:"code"`
	OperationID string            `yaml:"operation_id"`
	Details     map[string]string `yaml:"details"`
}

// Kind returns the file's timeout and promises.
func (f ProviderFile) Kind() Kind { return Kind{CallTimeout: f.CallTimeout, Provider: f.Provider} }

// KindsWithProviders returns the kinds that the server performs itself.
func (c Config) KindsWithProviders() (kinds []string) {
	for name, kind := range c.Kinds {
		if kind.ProviderFile != "" {
			kinds = append(kinds, name)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// LoadProvider reads a provider file, and checks its keys, their types, and its timings. The error is ErrMisconfigured.
func LoadProvider(path string, warn func(...string)) (f ProviderFile, err error) {
	data, err := secret.ReadText(path)
	if err != nil {
		return f, driver.Errorf(driver.ErrMisconfigured, "cannot read the provider file: %w", err)
	}
	var notes Config
	if err = notes.decode(data, &f, "host, example, and request"); err == nil {
		err = f.Kind().validateTimings()
	}
	for _, w := range notes.warnings {
		warn(path + ": " + w)
	}
	if err != nil {
		return f, driver.Errorf(driver.ErrMisconfigured, "%s can't be used:\n%w", path, err)
	}
	for name, file := range f.SecretFiles {
		f.SecretFiles[name] = nextTo(path, file)
	}
	if f.OAuth.ClientSecretFile != "" {
		f.OAuth.ClientSecretFile = nextTo(path, f.OAuth.ClientSecretFile)
	}
	return f, nil
}

// nextTo returns the path of a file that a provider file names.
func nextTo(providerFile, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(providerFile), path)
}

// JSON is any value of JSON, written as YAML.
type JSON struct {
	Value any // a map[string]any, an []any, a string, or a json.RawMessage; nil if the key is missing
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (j *JSON) UnmarshalYAML(n *yaml.Node) (err error) {
	j.Value, err = valueOf(n)
	return err
}

// valueOf keeps each value as it is written. The library would read 2024-01-31 as a time, and 0250 as 168.
func valueOf(n *yaml.Node) (_ any, err error) {
	switch {
	case unquoted(n):
		return nil, errors.New(at(n.Line) + "a value that starts with {{ must be in quotes")
	case n.Kind == yaml.AliasNode:
		return nil, errors.New(at(n.Line) + "the value must be written out, without *" + n.Value)
	case n.Kind == yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = valueOf(n.Content[i])
		}
		return list, err
	case n.Kind == yaml.MappingNode:
		object := map[string]any{}
		for i := 0; i < len(n.Content) && err == nil; i += 2 {
			key := n.Content[i]
			if key.Kind != yaml.ScalarNode || object[key.Value] != nil {
				return nil, errors.New(at(key.Line) + "each name must be text, and appear once")
			}
			object[key.Value], err = valueOf(n.Content[i+1])
		}
		return object, err
	case !slices.Contains([]string{"!!int", "!!float", "!!bool", "!!null"}, n.ShortTag()):
		return n.Value, nil
	case !json.Valid([]byte(n.Value)):
		return nil, errors.New(at(n.Line) + "write a number, true, false, or null as in JSON, or put text in quotes")
	}
	return json.RawMessage(n.Value), nil
}

// unquoted reports whether a node is {{name}}, which YAML reads as a mapping whose key is a mapping.
func unquoted(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode
}
