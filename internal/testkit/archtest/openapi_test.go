package archtest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	yaml "go.yaml.in/yaml/v4"
)

// This test checks what readers and client generators need, beyond the validity that oasdiff checks in make check.
func TestOpenAPISuitsClientGenerators(t *testing.T) {
	text, err := os.ReadFile(repositoryRoot + "/service/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var document map[string]any
	if err := yaml.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	schemas := jsonschema.NewCompiler()
	if err := schemas.AddResource("openapi", document); err != nil {
		t.Fatal(err)
	}
	walk("#", document, func(pointer string, object map[string]any) {
		at := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(pointer) }
		needs := func(member, pattern string) {
			if value := object[member]; value == nil || !regexp.MustCompile(pattern).MatchString(fmt.Sprint(value)) {
				t.Errorf("%s needs a member %s that matches %s", pointer, member, pattern)
			}
		}
		switch {
		case pointer == "#":
			needs("servers", `url`)
			needs("security", `\w`)
		case at(`^#/paths/[^/]+(~1|\?[^/]*)$`):
			t.Errorf("%s must not end with a slash or a query", pointer)
		case at(`^#/paths/[^/]+/(get|put|post|delete|patch)$`):
			needs("summary", `\w`)
			needs("operationId", `^\w+$`)
		case at(`^#/components/(schemas|responses|parameters|headers)/[^/]+$`) && object["deprecated"] == nil &&
			!regexp.MustCompile(pointer+`\b`).Match(text):
			t.Errorf("%s is unused", pointer)
		}
		// openapi-python-client drops each response that has one of these forms, and then returns None for it.
		if object["allOf"] != nil {
			t.Errorf("%s has allOf, which generators of clients can't read; use a plain $ref", pointer)
		}
		// NSwag generates code that doesn't compile for a union, and reads x-enumDescriptions as a list.
		for _, keyword := range []string{"oneOf", "anyOf", "x-enumDescriptions"} {
			if object[keyword] != nil {
				t.Errorf("%s has %s, which generators of clients can't read; use a flat schema", pointer, keyword)
			}
		}
		choices, _ := object["enum"].([]any)
		if choices != nil && object["type"] == nil {
			t.Errorf("%s is an enum without a type, whose values NSwag reads and writes as numbers", pointer)
		}
		examples, _ := object["examples"].([]any)
		for _, value := range append(choices, examples...) {
			if err := schemas.MustCompile("openapi" + pointer).Validate(value); err != nil {
				t.Errorf("%s refuses its own value %v: %v", pointer, value, err)
			}
		}
	})
}

// walk visits each object of a document, with its JSON Pointer.
func walk(pointer string, value any, visit func(pointer string, object map[string]any)) {
	switch v := value.(type) {
	case map[string]any:
		visit(pointer, v)
		for name, member := range v {
			walk(pointer+"/"+strings.ReplaceAll(name, "/", "~1"), member, visit)
		}
	case []any:
		for i, item := range v {
			walk(fmt.Sprint(pointer, "/", i), item, visit)
		}
	}
}
