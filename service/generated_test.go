package service_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"pgregory.net/rapid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// FuzzGenerated sends requests that are generated from the document. go test sends some thousands. For more, run
// make fuzz, or go test ./service -run '^$' -fuzz Generated. To repeat a failure, set PAWL_SEED.
//
// make test-all runs 160 random seeds, and make long runs Go's fuzzer for half a minute.
func FuzzGenerated(f *testing.F) {
	if seed, err := strconv.ParseUint(needtest.Getenv("PAWL_SEED"), 10, 64); err == nil {
		f.Add(seed)
	} else {
		for range 40 {
			f.Add(rand.Uint64())
		}
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		sendGenerated(t, seed)
		if t.Failed() {
			t.Logf("to repeat this, set PAWL_SEED=%d", seed)
		}
	})
}

// sendGenerated relies on more checks in server.call, of each response, and in newServer, of the log.
func sendGenerated(t *testing.T, seed uint64) {
	s := newServer(t)
	s.generated = true
	g := &generator{
		Rand:  rand.New(rand.NewPCG(seed, 0)),
		tasks: []generatedTask{{uuid.NewString(), strings.Repeat("A", 86)}},
	}
	started, revocations := map[string]bool{}, 0
	for range 100 {
		call, path, body, valid := g.request(t)
		token := pick(g, rootToken, rootToken, rootToken, rootToken, rootToken, aliceToken, scopedToken, foreignToken,
			keysOnlyToken)
		r := s.call(token, path, body, g.headers...)
		if r.status == 500 || r.status < 400 && !valid {
			t.Errorf("%s %s: got %d %s; the document allows the request: %v", path, body, r.status, r.text, valid)
		}
		g.learn(r)
		switch call {
		case "POST /v1/operations", "POST /v1/tasks":
			started[r.str("id")+r.str("operation.id")] = true
		case "POST /v1/revocations":
			revocations++
		}
		if g.oneIn(20) {
			s.advance(time.Duration(g.IntN(100)) * time.Second)
		}
	}
	page, err := s.store.Operations(t.Context(), driver.Filter{Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range page.Items {
		if revoked := o.Status == driver.Revoked && revocations > 0; !started[o.ID.String()] && !revoked {
			t.Errorf("there is an operation that no request started: %s %v", o.ID, o.Status)
		}
	}
	for _, task := range g.tasks {
		if strings.Contains(s.log.String(), task.token) {
			t.Errorf("[S2] the log has the token of a task")
		}
	}
}

// generator makes values from the schemas of the document. Some of them are wrong.
type generator struct {
	*rand.Rand
	tasks   []generatedTask // from earlier responses; the first doesn't exist on the server
	task    generatedTask   // the task that the current request refers to
	headers []string        // headers of the current request
}

type generatedTask struct{ id, token string }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// request returns an operation, a call such as "GET /v1/operations?limit=2", its body, and whether the document
// allows the body.
func (g *generator) request(t *testing.T) (call, path, body string, valid bool) {
	c, query := apiSpec(), url.Values{}
	call = pick(g, slices.Sorted(maps.Keys(c.calls))...)
	g.headers, g.task, path, valid = nil, pick(g, g.tasks...), call, true
	for _, p := range c.calls[call]["parameters"].([]any) {
		p, _ := c.resolve(p, "")
		name := p["name"].(string)
		if p["in"] != "path" && !g.oneIn(8) {
			continue
		}
		text := fmt.Sprint(g.value(p["schema"]))
		switch p["in"] {
		case "path":
			path = strings.Replace(path, "{"+name+"}", url.PathEscape(text), 1)
		case "query":
			if name == "wait" {
				text = "1ms"
			}
			query.Set(name, strings.Trim(text, "[]"))
		case "header":
			g.headers = append(g.headers, name, url.PathEscape(text))
		}
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	content, ok := c.calls[call]["requestBody"].(object)
	if !ok {
		return call, path, "", true
	}
	schema := content["content"].(object)["application/json"].(object)["schema"]
	text, err := json.Marshal(g.value(schema))
	if err != nil {
		t.Fatal(err)
	}
	if g.oneIn(50) {
		text = text[:g.IntN(len(text))]
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	_, at := c.resolve(schema, "")
	return call, path, string(text), err == nil && c.validate(c.requests, at, value) == nil
}

// value returns a value of a schema.
func (g *generator) value(schema any) any {
	s, at := apiSpec().resolve(schema, "")
	if g.oneIn(100) {
		return pick[any](g, 0, -1.5, true, "", "\x00", "a\nb", "%zz", strings.Repeat("é", 200),
			[]any{}, []any{1}, object{}, object{"x": 1})
	}
	if known := g.knownValue(s, at); known != nil && !g.oneIn(20) {
		return known
	}
	if s["const"] != nil {
		return s["const"]
	}
	if names, ok := s["enum"].([]any); ok {
		return pick(g, names...)
	}
	switch s["type"] {
	case "object":
		return g.object(s)
	case "array":
		list := []any{}
		for range g.IntN(4) {
			list = append(list, g.value(s["items"]))
		}
		return list
	case "boolean":
		return g.oneIn(2)
	case "integer":
		return g.IntN(102)
	}
	pattern, _ := s["pattern"].(string)
	return rapid.StringMatching(cmp.Or(pattern, ".*")).Example(g.Int())
}

func (g *generator) object(s object) any {
	properties, _ := s["properties"].(object)
	required, _ := s["required"].([]any)
	o := object{}
	names := slices.Sorted(maps.Keys(properties))
	if s["maxProperties"] != nil && !g.oneIn(50) { // exactly one field
		name := pick(g, names...)
		return object{name: g.value(properties[name])}
	}
	for _, name := range names {
		needed := slices.Contains(required, any(name)) || name == "caller" || name == "intent"
		if needed && !g.oneIn(50) || !needed && g.oneIn(4) {
			o[name] = g.value(properties[name])
		}
	}
	if g.oneIn(100) {
		o["result"] = "x" // which some objects have
	}
	return o
}

// knownValue returns a value that fits earlier requests, so that many requests mean the same operation.
func (g *generator) knownValue(s object, at string) any {
	switch at[strings.LastIndex(at, "/")+1:] {
	case "Name", "OptionalName":
		return pick(g, "alice", "a", "t-1", "t-2", "t-3")
	case "Kind":
		return pick(g, "credit.create", "credit.create", "mail.send")
	case "Caller", "Identity":
		return pick(g, object{"principal": "alice", "tenant": "a"}, object{"principal": "bob"})
	case "TaskToken":
		return g.task.token
	case "Intent":
		return object{
			"kind":    "credit.create",
			"details": object{"account": pick(g, "ok", "ok", "ok", "declined", "lost"), "amount": "250.00"},
		}
	}
	if s["format"] == "uuid" {
		return g.task.id
	}
	return nil
}

// learn keeps the IDs and tokens of a response.
func (g *generator) learn(r response) {
	for _, task := range append(r.tasks(), r) {
		if id := task.str("id") + task.str("operation.id"); id != "" {
			g.tasks = append(g.tasks, generatedTask{id, cmp.Or(task.str("task.token"), g.tasks[0].token)})
		}
	}
}
