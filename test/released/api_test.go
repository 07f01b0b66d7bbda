package released

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// pinnedGo returns the environment variables for a go command in the source of a release.
func pinnedGo() []string {
	return append(releasedtest.ToolchainVariables(releasedtest.PinnedToolchain), "GOFLAGS=-buildvcs=false")
}

func TestGoAPIStaysCompatible(t *testing.T) {
	apidiff := buildTool(t, "apidiff")
	export := func(t *testing.T, source string) string {
		file := filepath.Join(t.TempDir(), "api")
		output(t, command(t, source, apidiff, "-m", "-w", file, "github.com/pawl-go/pawl"), pinnedGo()...)
		return file
	}
	current := export(t, releasedtest.Root(t))
	eachRelease(t, func(t *testing.T, _ releasedtest.Release, source string) {
		changes := output(t, command(t, "", apidiff, "-m", "-incompatible", export(t, source), current))
		// No program can import a package that has only tests.
		onlyTests := command(t, source,
			"go", "list", "-find", "-f", "{{if not .GoFiles}}{{.ImportPath}}{{end}}", "./...")
		for path := range strings.FieldsSeq(output(t, onlyTests, pinnedGo()...)) {
			changes = strings.Replace(changes, "- package "+path+": removed\n", "", 1)
		}
		// Neither can it import a main package, such as an example.
		programs := command(t, source,
			"go", "list", "-find", "-f", `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`, "./...")
		for path := range strings.FieldsSeq(output(t, programs, pinnedGo()...)) {
			dir := "." + strings.TrimPrefix(path, "github.com/pawl-go/pawl")
			changes = regexp.MustCompile(`(?m)^- `+regexp.QuoteMeta(dir)+`\.\w.*\n`).ReplaceAllString(changes, "")
		}
		if changes != "" {
			t.Errorf("programs that use the released API no longer compile:\n%s", changes)
		}
	})
}

// This test compares the default timings, and the exit code and HTTP status of each error class.
func TestDefaultsAndErrorCodesAreUnchanged(t *testing.T) {
	needtest.SecondTier(t, needtest.OlderVersions)
	root := releasedtest.Root(t)
	values := func(t *testing.T, source string) apiSurface {
		run := command(t, source, "go", "run", root+"/test/released/testdata/values/main.go")
		f := apiSurface{}
		f.add("the value ", decode[any](t, output(t, run, pinnedGo()...)))
		return f
	}
	current := values(t, root)
	eachRelease(t, func(t *testing.T, _ releasedtest.Release, source string) {
		checkCompatible(t, values(t, source), current)
	})
}

func TestOpenAPIStaysCompatible(t *testing.T) {
	const document = "/service/openapi.yaml"
	oasdiff := buildTool(t, "oasdiff")
	// By default, oasdiff allows removing optional parts of a response, but clients read them.
	levels := write(t, t.TempDir(), "levels", "response-optional-property-removed err\n"+
		"response-non-success-status-removed err\n"+
		"api-operation-id-removed err\nrequest-parameter-default-value-changed err\n")
	current := toV01OpenAPI(t, releasedtest.Root(t)+document)
	eachRelease(t, func(t *testing.T, _ releasedtest.Release, source string) {
		output(t, command(t, "", oasdiff, "breaking", "--fail-on=WARN", "--allow-external-refs=false",
			"--severity-levels", levels, toV01OpenAPI(t, source+document), current))
	})
}

// toV01OpenAPI returns a copy of a document whose problems are written as in version 0.1: with allOf for each
// response's x-problem-types, and with oneOf for the enum. Both forms allow the same responses, which oasdiff can't
// detect. It still reports a new type, on which a generated client would fail.
func toV01OpenAPI(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	const problem = "{$ref: '#/components/schemas/Problem'}"
	response := regexp.MustCompile(regexp.QuoteMeta(problem) + `\n +x-problem-types: \[(.*)\]`)
	document := response.ReplaceAllStringFunc(string(text), func(found string) string {
		types := response.FindStringSubmatch(found)[1]
		allowed := "const: " + types
		if strings.Contains(types, ",") {
			allowed = "enum: [" + types + "]"
		}
		return "{allOf: [" + problem + ", {properties: {type: {" + allowed + "}}}]}"
	})
	document = regexp.MustCompile(`type: string\n +enum:(\n +- /problems/)`).ReplaceAllString(document, "oneOf:$1")
	document = regexp.MustCompile(`(?m)^( +- )(/problems/\S+)$`).ReplaceAllString(document, "${1}const: $2")
	var root map[string]any
	must.Succeed(t, yaml.Unmarshal([]byte(document), &root))
	dropEnumTypes(root)
	schemas := root["components"].(map[string]any)["schemas"].(map[string]any)
	for _, name := range []string{"Grant", "Under"} {
		flattenUnion(schemas, schemas[name].(map[string]any))
	}
	for _, name := range []string{"TaskReport", "Observation", "Resolution"} {
		properties := schemas[name].(map[string]any)["properties"].(map[string]any)
		flattenUnion(schemas, properties["outcome"].(map[string]any))
	}
	return write(t, t.TempDir(), "openapi.yaml", string(must.Value(yaml.Marshal(root))))
}

// dropEnumTypes removes the type of each enum, which its values imply. Versions up to 1.1 omit it from some.
func dropEnumTypes(node any) {
	switch node := node.(type) {
	case map[string]any:
		if node["enum"] != nil {
			delete(node, "type")
		}
		for _, child := range node {
			dropEnumTypes(child)
		}
	case []any:
		for _, child := range node {
			dropEnumTypes(child)
		}
	}
}

// flattenUnion rewrites a oneOf of objects, as versions up to 1.1 have, to the one object that allows all their
// fields. It also removes the limit on the number of fields, which replaces such a union's required fields.
func flattenUnion(schemas, union map[string]any) {
	delete(union, "minProperties")
	delete(union, "maxProperties")
	choices, isUnion := union["oneOf"].([]any)
	if !isUnion {
		return
	}
	properties := map[string]any{}
	var statuses []any
	for _, item := range choices {
		choice := item.(map[string]any)
		if ref, ok := choice["$ref"].(string); ok {
			choice = schemas[path.Base(ref)].(map[string]any)
		}
		maps.Copy(properties, choice["properties"].(map[string]any))
		if status, ok := properties["status"].(map[string]any); ok {
			names, isList := status["enum"].([]any)
			if !isList {
				names = []any{status["const"]}
			}
			statuses = append(statuses, names...)
		}
	}
	delete(union, "oneOf")
	maps.Copy(union, map[string]any{"type": "object", "additionalProperties": false, "properties": properties})
	if statuses != nil {
		properties["status"] = map[string]any{"enum": statuses}
		union["required"] = []any{"status"}
	}
}

// buildTool builds a tool of tools/api/go.mod, and returns its path.
func buildTool(t *testing.T, name string) string {
	t.Helper()
	needtest.SecondTier(t, needtest.OlderVersions)
	dir := filepath.Join(releasedtest.Root(t), "tools", "api")
	if download := command(t, dir, "go", "list", "-deps", "tool"); download.Run() != nil {
		needtest.Missing(t, "cannot download %s: %s", name, download.Stderr)
	}
	return strings.TrimSpace(output(t, command(t, dir, "go", "tool", "-n", name)))
}
