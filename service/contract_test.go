package service_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	diff "github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/service"
)

// object is a JSON object.
type object = map[string]any

// contract is openapi.yaml. It checks each response of each test.
type contract struct {
	root      object
	calls     map[string]object // the operations, such as "POST /v1/grants"
	requests  *jsonschema.Compiler
	responses *jsonschema.Compiler // rejects undocumented fields
	mux       *http.ServeMux       // finds the operation of a request

	mu      sync.Mutex
	schemas map[string]*jsonschema.Schema
	seen    map[string]bool // "POST /v1/grants 201", and the types of problems
}

// apiSpec is read only once, because all tests add to what was seen.
var apiSpec = sync.OnceValue(func() *contract {
	c := &contract{mux: http.NewServeMux(), schemas: map[string]*jsonschema.Schema{}, seen: map[string]bool{}}
	c.root, c.requests = load(func(object) {})
	_, c.responses = load(func(schema object) {
		if _, open := schema["additionalProperties"]; schema["type"] == "object" && !open {
			schema["additionalProperties"] = false
		}
	})
	c.calls = operations(c.root)
	for call := range c.calls {
		c.mux.Handle(call, http.NotFoundHandler())
	}
	return c
})

// load reads the document, and calls change for each schema with properties.
func load(change func(schema object)) (object, *jsonschema.Compiler) {
	text, err := os.ReadFile("openapi.yaml")
	var root object
	if err == nil {
		err = yaml.Unmarshal(text, &root)
	}
	if err != nil {
		panic(err)
	}
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case object:
			if _, ok := v["properties"].(object); ok {
				change(v)
			}
			for _, member := range v {
				walk(member)
			}
		case []any:
			for _, item := range v {
				walk(item)
			}
		}
	}
	walk(root)
	text, err = json.Marshal(root)
	if err != nil {
		panic(err)
	}
	schemas, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	if err := cmp.Or(err, compiler.AddResource(documentURL, schemas)); err != nil {
		panic(err)
	}
	return schemas.(object), compiler
}

// operations returns all operations. Their parameters include those of their path.
func operations(root object) map[string]object {
	all := map[string]object{}
	for url, item := range root["paths"].(object) {
		for method, op := range item.(object) {
			if method == "parameters" {
				continue
			}
			op := maps.Clone(op.(object))
			own, _ := op["parameters"].([]any)
			shared, _ := item.(object)["parameters"].([]any)
			op["parameters"] = slices.Concat(own, shared)
			op["at"] = "#/paths/" + strings.ReplaceAll(url, "/", "~1") + "/" + method
			all[strings.ToUpper(method)+" "+url] = op
		}
	}
	return all
}

// resolve follows a reference, and returns where the object is.
func (c *contract) resolve(v any, at string) (object, string) {
	o := v.(object)
	ref, ok := o["$ref"].(string)
	if !ok {
		return o, at
	}
	var target any = c.root
	for name := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
		target = target.(object)[name]
	}
	return c.resolve(target, ref)
}

// validate reports whether a value matches the schema at a place in the document.
func (c *contract) validate(from *jsonschema.Compiler, at string, value any) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	at = strings.NewReplacer("{", "%7B", "}", "%7D").Replace(at)
	key := fmt.Sprintf("%p %s", from, at)
	if c.schemas[key] == nil {
		schema, err := from.Compile(documentURL + at)
		if err != nil {
			return err
		}
		c.schemas[key] = schema
	}
	return c.schemas[key].Validate(value)
}

func (c *contract) markSeen(what ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range what {
		c.seen[w] = true
	}
}

// check returns the name of the documented response that matches, or an error if there is none.
func (c *contract) check(r *http.Request, status int, header http.Header, body []byte) (seen string, err error) {
	_, call := c.mux.Handler(r)
	if r.Method == http.MethodHead || header.Get("Content-Type") == "text/plain; charset=utf-8" {
		return "", nil // net/http answers itself
	}
	op, ok := c.calls[call]
	if !ok || r.URL.EscapedPath() != path.Clean(r.URL.EscapedPath()) {
		if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
			return "", fmt.Errorf("%s %s isn't in the document, but the server knows it", r.Method, r.URL.EscapedPath())
		}
		return "", c.checkBody("#/components/schemas/Problem", header, "application/problem+json", body)
	}
	responses := op["responses"].(object)
	response, ok := responses[strconv.Itoa(status)]
	if !ok {
		return "", fmt.Errorf("%s has no status %d in the document, only %v",
			call, status, slices.Sorted(maps.Keys(responses)))
	}
	found, at := c.resolve(response, fmt.Sprintf("%s/responses/%d", op["at"], status))
	if err := c.checkHeaders(found, at, header); err != nil {
		return "", fmt.Errorf("%s %d: %w", call, status, err)
	}
	for contentType := range found["content"].(object) {
		pointer := at + "/content/" + strings.ReplaceAll(contentType, "/", "~1") + "/schema"
		if err := c.checkBody(pointer, header, contentType, body); err != nil {
			return "", fmt.Errorf("%s %d: %w", call, status, err)
		}
	}
	if types, ok := found["x-problem-types"].([]any); ok || status >= http.StatusBadRequest {
		var problem struct{ Type string }
		if err := json.Unmarshal(body, &problem); err != nil || !slices.Contains(types, any(problem.Type)) {
			return "", fmt.Errorf("%s %d has the type %q, and its x-problem-types are %v",
				call, status, problem.Type, types)
		}
	}
	return call + " " + strconv.Itoa(status), nil
}

func (c *contract) checkBody(at string, header http.Header, contentType string, body []byte) error {
	if got, _, _ := strings.Cut(header.Get("Content-Type"), ";"); got != contentType {
		return fmt.Errorf("the type of the body is %q, want %s", got, contentType)
	}
	if !strings.HasSuffix(contentType, "json") {
		return c.validate(c.responses, at, string(body))
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return err
	}
	return c.validate(c.responses, at, value)
}

func (c *contract) checkHeaders(response object, at string, header http.Header) error {
	all := response["headers"].(object)
	for name, h := range all {
		documented, pointer := c.resolve(h, at+"/headers/"+name)
		values := header.Values(name)
		if len(values) == 0 && documented["required"] == true {
			return fmt.Errorf("the header %s is missing", name)
		}
		for _, text := range values {
			var value any = text
			if documented["schema"].(object)["type"] == "integer" {
				value = json.Number(text)
			}
			if err := c.validate(c.responses, pointer+"/schema", value); err != nil {
				return fmt.Errorf("the header %s: %w", name, err)
			}
		}
	}
	for name := range header {
		switch name {
		case "Cache-Control", "Connection", "Content-Length", "Content-Security-Policy", "Content-Type",
			"Date", "X-Content-Type-Options":
			continue // those of HTTP itself
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(all)),
			func(n string) bool { return http.CanonicalHeaderKey(n) == name }) {
			return fmt.Errorf("the header %s isn't in the document", name)
		}
	}
	return nil
}

func TestRoutesMatchOpenAPIDocument(t *testing.T) {
	documented := slices.Sorted(maps.Keys(apiSpec().calls))
	if diff := diff.Diff(documented, service.Routes()); diff != "" {
		t.Errorf("calls (-document +code):\n%s", diff)
	}
}

// TestMain also reports documented responses that no test has produced.
func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	code := m.Run()
	ranAllTests := !slices.ContainsFunc(os.Args, regexp.MustCompile(`^-test\.(run=|skip=.|fuzz)`).MatchString)
	if code == 0 && ranAllTests {
		c := apiSpec()
		for call, op := range c.calls {
			for status := range op["responses"].(object) {
				if !c.seen[call+" "+status] {
					fmt.Printf("no test has seen %s %s, which is in the document\n", call, status)
					code = 1
				}
			}
		}
		types, _ := c.resolve(object{"$ref": "#/components/schemas/ProblemType"}, "")
		for _, t := range types["enum"].([]any) {
			if name := t.(string); !c.seen[name] {
				fmt.Printf("no test has seen a problem of the type %s, which is in the document\n", name)
				code = 1
			}
		}
	}
	os.Exit(code)
}

// documentURL names the document for the schema compiler, which would resolve a relative name incorrectly if the
// working directory has a space.
const documentURL = "file:///openapi.yaml"
