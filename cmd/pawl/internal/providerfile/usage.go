package providerfile

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file checks what the file's requests send, by filling them with its example.

// value is one string in a request, as the file has it.
type value struct {
	key      string // such as request.headers.Accept
	name     string // such as Accept
	text     string
	inHeader bool
}

// values returns all strings of the file that can have placeholders.
func (p *Provider) values() (all []value) {
	add := func(key string, texts map[string]string) {
		for _, name := range sorted(texts) {
			all = append(all, value{key: key + "." + name, name: name, text: texts[name], inHeader: strings.HasSuffix(key, "headers")})
		}
	}
	add("headers", p.file.Headers)
	for _, t := range p.templates() {
		add(t.key, map[string]string{"path": t.Path})
		add(t.key+".headers", t.Headers)
		add(t.key+".query", t.Query)
		add(t.key+".form", t.Form)
		all = append(all, valuesIn(t.JSON.Value, t.key+".json", "")...)
	}
	return all
}

func valuesIn(json any, key, name string) (all []value) {
	switch v := json.(type) {
	case map[string]any:
		for _, name := range sorted(v) {
			all = append(all, valuesIn(v[name], key+"."+name, name)...)
		}
	case []any:
		for i, item := range v {
			all = append(all, valuesIn(item, fmt.Sprintf("%s.%d", key, i), name)...)
		}
	case string:
		all = []value{{key: key, name: name, text: v}}
	}
	return all
}

// namedDetails returns the name of each detail that the file mentions.
func (p *Provider) namedDetails() []string {
	names := slices.Concat(p.file.Optional, sorted(p.file.Record.Details), sorted(p.file.Check.Details))
	for _, v := range p.values() {
		for _, match := range placeholder.FindAllString(v.text, -1) {
			if name, ok := strings.CutPrefix(nameIn(match), ofDetails); ok {
				names = append(names, name)
			}
		}
	}
	return names
}

// names checks that each name of a detail means exactly one.
func (m *mistakes) names(p *Provider) {
	for key, names := range map[string][]string{
		"optional":       p.file.Optional,
		"record.details": sorted(p.file.Record.Details),
		"check.details":  sorted(p.file.Check.Details),
	} {
		for _, name := range names {
			m.check(p.details.has(name), "%s has %s, which example doesn't have", key, name)
		}
	}
	seen := map[string]bool{}
	for _, f := range p.details.all() {
		m.check(!seen[f.name], "example has two details with the name %s; rename one", f.name)
		seen[f.name] = true
	}
}

// placeholders fills each request with the example, and checks what they use.
func (m *mistakes) placeholders(p *Provider) {
	example := driver.Operation{Intent: p.exampleIntent()}
	used := map[string]map[string]bool{} // by the request's key
	anywhere := map[string]bool{}
	for _, t := range p.templates() {
		f := p.dryFiller(example, t)
		_, err := f.request(t.ProviderRequest)
		m.check(err == nil, "%s: %v", t.key, err)
		used[t.key] = f.used
		maps.Copy(anywhere, f.used)
	}
	sent := used["request"]
	sentOrChecked := func(name string) bool {
		_, checked := p.file.Check.Details[name]
		return checked || sent[ofDetails+name]
	}
	for _, name := range p.details.unused(sentOrChecked) {
		m.check(false, "request doesn't send {{details.%s}}, so the action wouldn't be the approved one; send it, or delete it from example", name)
	}
	m.check(sent[operationID] || !p.promises() && !p.hasLookup(),
		"request must send {{operation_id}}; otherwise, the provider can't recognize a repeated call, and a lookup finds nothing")
	for _, headers := range []map[string]string{p.file.Headers, p.file.Request.Headers} {
		for name, template := range headers {
			m.check(!keyHeader.MatchString(name) || hasOperationID(template),
				"the header %s must have {{operation_id}}; otherwise, the provider takes a new action for a repeated one", name)
		}
	}
	// A provider can ignore a parameter of the query, and return the records of other operations.
	m.check(!p.hasLookup() || p.file.Record.OperationID != "" || hasOperationID(p.file.Lookup.Path) && p.file.Record.Result != "",
		"lookup needs record.operation_id, or else both {{operation_id}} in its path and record.result")
	m.check(!p.hasLookupByID() || used[keyOfLookupByID][providerID], "lookup_by_id must send {{provider_id}}")
	for name := range p.file.SecretFiles {
		m.check(anywhere[ofSecrets+name], "nothing sends {{secrets.%s}}; use it, or delete it from secret_files", name)
	}
}

func hasOperationID(template string) bool {
	return slices.ContainsFunc(placeholder.FindAllString(template, -1), func(match string) bool { return nameIn(match) == operationID })
}

// optional fills each request without the optional details. Without its amount, a refund is often one of the whole payment.
func (m *mistakes) optional(p *Provider) {
	if p.file.Optional == nil {
		return
	}
	const why = "an action without its amount or its currency can be another than the approved one"
	for _, f := range p.details.all() {
		m.check(!p.mayLack(f.name) || !isAmount(f.name) && !isCurrency(f.name), "%s can't be optional: %s", ofDetails+f.name, why)
	}
	least, _ := rules.NewIntent(trialKind, encode(p.details.required(p.example))) // it is a part of the example
	for _, t := range p.templates() {
		f := p.dryFiller(driver.Operation{Intent: least}, t)
		_, err := f.request(t.ProviderRequest)
		m.check(err == nil, "%s: %v", t.key, err)
		for _, field := range f.omitted {
			m.check(!isAmount(field) && !isCurrency(field), "%s has an optional detail in %s: %s", t.key, field, why)
		}
	}
}

// noKey is the value of request.idempotency_key for a provider that has none.
const noKey = "none"

// idempotencyKey checks that the call has the operation's ID where the provider reads its key.
func (m *mistakes) idempotencyKey(p *Provider) {
	at := p.file.Request.IdempotencyKey
	if at == "" || at == noKey {
		m.check(at == "" || !p.promises(), "request.idempotency_key is none, so the promises under provider are about no key; delete them")
		return
	}
	f := p.newFiller(driver.Operation{Intent: p.exampleIntent()}, noSecret)
	f.values[operationID] = encode(shownID)
	call, _ := f.request(p.file.Request) // placeholders has checked it
	sent, valid := sentAt(call, at)
	m.check(valid, "request.idempotency_key must be headers.NAME, query.NAME, form.NAME, json.PLACE, path, or none")
	m.check(!valid || strings.Contains(sent, shownID),
		"request doesn't send {{operation_id}} in %s, where the provider reads its idempotency key; a repeated call would act twice", at)
}

// sentAt returns what a request has at a place such as headers.Idempotency-Key.
func sentAt(r *http.Request, at string) (text string, valid bool) {
	part, name, _ := strings.Cut(at, ".")
	body, _ := io.ReadAll(r.Body) // it is in memory
	switch part {
	case "path":
		return r.URL.Path, name == ""
	case "headers":
		text = r.Header.Get(name)
	case "query":
		text = r.URL.Query().Get(name)
	case "form":
		form, _ := url.ParseQuery(string(body)) // another body has no such field
		text = form.Get(name)
	case "json":
		if text = textAt(body, name); strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
			text = "" // the ID is somewhere else inside it
		}
	default:
		return "", false
	}
	return text, name != ""
}
