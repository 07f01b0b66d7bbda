package service_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// This test sends each example, default, enum value, and bound in openapi.yaml, in an otherwise valid request. The
// server can still reject a request because of its state, such as a missing grant, but not as invalid.
func TestDocumentedBoundsAreAccepted(t *testing.T) {
	c := apiSpec()
	for _, call := range slices.Sorted(maps.Keys(c.calls)) {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			s := newServer(t)
			for _, r := range boundRequests(t, call) {
				must.Value(s.store.Resume(t.Context(), "credit.create")) // an earlier request can have paused it
				task := s.want(201, noLimitToken, "POST /v1/tasks", bodyFor("key", uuid.NewString(), intent("x")))
				fill := strings.NewReplacer(
					"{id}", task.str("operation.id"), "{name}", "invalid",
					someToken, task.str("task.token"), someName, uuid.NewString(),
				)
				if r.what == "body.revision maximum" { // it needs the revisions before it
					continue
				}
				got := s.call(noLimitToken, fill.Replace(r.call), fill.Replace(r.body), r.headers...)
				if got.status == http.StatusBadRequest || got.status == http.StatusTooManyRequests ||
					got.status >= 500 {
					t.Errorf("%s: got %d %.300s", r.what, got.status, got.str("detail"))
				}
			}
		})
	}
}

// Each request gets a new task's token in place of someToken, and a new name in place of someName.
const (
	someToken = "SOME-TOKEN"
	someName  = "SOME-NAME"
)

// boundRequest is a request with one value that the document states.
type boundRequest struct {
	what       string
	call, body string
	headers    []string
}

// boundRequests returns one request for each stated value of a call's parameters and body.
func boundRequests(t *testing.T, call string) (all []boundRequest) {
	c := apiSpec()
	marshal := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	plain := boundRequest{call: call}
	if content, ok := c.calls[call]["requestBody"].(object); ok {
		schema := content["content"].(object)["application/json"].(object)["schema"]
		body := usualValue(schema).(object)
		if call == "POST /v1/approvals" {
			body["intent"].(object)["kind"] = "mcp.files" // its rule approves immediately, so that no request waits
		}
		for _, v := range statedValues(t, "body", schema, body) {
			all = append(all, boundRequest{what: v.what, call: call, body: marshal(v.value)})
		}
		delete(body, "caller") // the headers name the caller instead
		plain.body = marshal(body)
	}
	for _, p := range c.calls[call]["parameters"].([]any) {
		p, _ := c.resolve(p, "")
		name := p["name"].(string)
		for _, v := range statedValues(t, name, p["schema"], nil) {
			r := plain
			r.what = v.what
			switch text := fmt.Sprint(v.value); p["in"] {
			case "path":
				r.call = strings.Replace(call, "{"+name+"}", url.PathEscape(text), 1)
			case "query":
				r.call += "?" + queryOf(name, v.value)
				if call == "GET /v1/tasks/ready" { // it needs both parameters, and must not wait for long
					r.call += map[string]string{"kind": "&wait=0s", "wait": "&kind=credit.create"}[name]
				}
				if call == "GET /v1/operations" { // a key needs its caller
					r.call += map[string]string{"key": "&for=alice", "for": "&key=order-17"}[name]
				}
			case "header":
				r.headers = []string{name, text}
			}
			if name != "Pawl-Principal" || v.value == "" {
				r.headers = append(r.headers, "Pawl-Principal", "alice")
			}
			all = append(all, r)
		}
	}
	return all
}

func queryOf(name string, value any) string {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	query := url.Values{}
	for _, item := range list {
		query.Add(name, fmt.Sprint(item))
	}
	return query.Encode()
}

// usualValue returns a value that is far from each bound.
func usualValue(schema any) any {
	s, at := apiSpec().resolve(schema, "")
	switch strings.TrimPrefix(at, "#/components/schemas/") {
	case "Name":
		return someName
	case "Under":
		return object{"key": someName}
	case "Grant":
		return object{"grant": someName}
	case "TaskOutcome", "ObservedOutcome", "ResolvedOutcome":
		return object{"status": "failed"}
	case "Kind":
		return "credit.create"
	case "TaskToken":
		return someToken
	case "Caller", "Identity":
		return object{"principal": "alice", "tenant": "a"}
	case "Intent":
		return object{"kind": "credit.create", "details": object{"account": "x", "amount": "250.00"}}
	}
	if s["const"] != nil {
		return s["const"]
	}
	if names, ok := s["enum"].([]any); ok {
		return names[0]
	}
	switch s["type"] {
	case "object":
		o := object{}
		properties, _ := s["properties"].(object)
		required, _ := s["required"].([]any)
		for name, property := range properties {
			if slices.Contains(required, any(name)) || name == "caller" || name == "intent" {
				o[name] = usualValue(property)
			}
		}
		return o
	case "array":
		return []any{usualValue(s["items"])}
	case "boolean":
		return true
	case "integer":
		return 2
	}
	return uuid.NewString()
}

// statedValue is a value at a bound, and where the document states the bound.
type statedValue struct {
	what  string
	value any
}

// lengthPattern finds the lengths in a pattern such as ^[a-z]{1,64}$.
var lengthPattern = regexp.MustCompile(`^\^\[[^]]+\]\{(\d+),(\d+)\}\$$`)

// statedValues returns the stated values of a schema and of all schemas in it. The rest of an object is as in usual.
func statedValues(t *testing.T, fieldPath string, schema, usual any) (all []statedValue) {
	s, _ := apiSpec().resolve(schema, "")
	add := func(keyword string, value any) { all = append(all, statedValue{fieldPath + " " + keyword, value}) }
	for _, keyword := range slices.Sorted(maps.Keys(s)) {
		size, _ := strconv.Atoi(fmt.Sprint(s[keyword]))
		switch keyword {
		case "const", "default", "example", "minimum", "maximum":
			add(keyword, s[keyword])
		case "enum", "examples":
			for _, value := range s[keyword].([]any) {
				add(fmt.Sprint(keyword, " ", value), value)
			}
		case "minLength", "maxLength":
			if !strings.HasSuffix(fieldPath, ".token") { // only the issuer of a signed grant chooses its length
				add(keyword, stringOf(fieldPath, size))
			}
		case "pattern":
			if lengths := lengthPattern.FindStringSubmatch(s[keyword].(string)); lengths != nil {
				for _, length := range lengths[1:] {
					size, _ := strconv.Atoi(length)
					add("pattern "+length, stringOf(fieldPath, size))
				}
			} else if s["minLength"] == nil && regexp.MustCompile(s[keyword].(string)).MatchString("") {
				add("empty", "")
			}
		case "minItems", "maxItems":
			add(keyword, listOf(s["items"], size))
		case "items":
			for _, v := range statedValues(t, fieldPath+"[]", s["items"], usualValue(s["items"])) {
				all = append(all, statedValue{v.what, []any{v.value}})
			}
		case "minProperties", "maxProperties": // the case below sends exactly one
		case "properties":
			for name, property := range s["properties"].(object) {
				for _, v := range statedValues(t, fieldPath+"."+name, property, usualValue(property)) {
					whole := maps.Clone(usual.(object))
					if s["maxProperties"] != nil {
						clear(whole)
					}
					whole[name] = v.value
					all = append(all, statedValue{v.what, whole})
				}
			}
		case "type", "title", "description", "format", "required", "additionalProperties", "contentEncoding":
		default:
			t.Errorf("%s has the keyword %s; add it to statedValues", fieldPath, keyword)
		}
	}
	return all
}

// stringOf returns a string of a length, in the form that the description of its place asks for.
func stringOf(fieldPath string, length int) string {
	switch fieldPath {
	case "Pawl-Principal", "Pawl-Tenant", "Pawl-Identity-Provider":
		return strings.Repeat("%61", length/3) + strings.Repeat("a", length%3)
	case "since", "until":
		const start, end = "2026-03-31T18:00:00.", "+00:00"
		return start + strings.Repeat("0", length-len(start)-len(end)) + end
	}
	return strings.Repeat("a", length)
}

// listOf returns a list of a length, whose items differ if they can.
func listOf(items any, length int) []any {
	s, _ := apiSpec().resolve(items, "")
	list := []any{}
	for i := range length {
		if names, ok := s["enum"].([]any); ok {
			list = append(list, names[i%len(names)])
		} else {
			list = append(list, fmt.Sprint("item", i))
		}
	}
	return list
}
