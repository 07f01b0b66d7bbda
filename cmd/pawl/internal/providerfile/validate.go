package providerfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var (
	fixedHost = regexp.MustCompile(`^https?://([\w.-]+|\[[\da-fA-F:.]+\])(:\d+)?$`)
	// With any other character, net/url would encode the path again, and undo the escapes of the details.
	escapedPath = regexp.MustCompile(`^/([\w.~!$&'()*+,;=:@/-]|%[\da-fA-F]{2})*$`)
	ownHeader   = regexp.MustCompile(`(?i)^(Host|Content-Length|Transfer-Encoding|Accept-Encoding|Connection|Upgrade|Trailer)$`)
	keyHeader   = regexp.MustCompile(`(?i)idempotency[-_]?key$`)
	// The stand-in would take JSONPath, jq, or a placeholder for the names of members, so a trial would pass.
	otherSyntax = regexp.MustCompile(`^\$?\.|^\$$|\[|\{\{`)
)

type mistakes []string

func (m *mistakes) check(ok bool, format string, args ...any) {
	if !ok {
		*m = append(*m, fmt.Sprintf(format, args...))
	}
}

// validate returns everything that is wrong with the file, and sets p.example.
func (p *Provider) validate() (m mistakes) {
	f := p.file
	u, err := url.Parse(f.Host)
	m.check(err == nil && fixedHost.MatchString(f.Host), "host must be a fixed URL without a path, a user, or a placeholder, such as https://api.example.com")
	if m == nil {
		local, _ := config.Loopback(net.JoinHostPort(u.Hostname(), "0"))
		m.check(u.Scheme == "https" || local || f.PlainHTTP, "host has http, so secrets and details would be readable on the network; use https, or set plain_http: true")
	}
	m.headers(f.Headers)
	m.request(f.Request)
	if !reflect.ValueOf(f.Lookup).IsZero() {
		m.endpoint("lookup", f.Lookup.Endpoint)
		m.definite("lookup.absent", f.Lookup.Absent)
	}
	m.record(f.Record)
	example, err := rules.NewIntent("example", encode(f.Example.Value))
	m.check(err == nil, "example must have the details of one action, such as {amount: 2500}: %v", err)
	if m == nil {
		_ = json.Unmarshal([]byte(example.Details), &p.example) // they are an object
		m.placeholders(p, driver.Operation{Intent: example})
	}
	slices.Sort(m)
	return m
}

func (m *mistakes) request(r config.ProviderRequest) {
	m.endpoint("request", r.Endpoint)
	m.check(slices.Contains([]string{"", "POST", "PUT", "PATCH", "DELETE"}, r.Method), "request.method must be POST, PUT, PATCH, or DELETE")
	m.check(r.JSON.Value == nil || r.Form == nil, "request has json and form; delete one")
	_, text := r.JSON.Value.(string)
	m.check(!text, "request.json must be a mapping or a list; write it without quotes around it")
	m.check(r.Succeeded != nil, "request.succeeded is missing; name the HTTP statuses of a success, such as [200, 201]")
	for _, status := range r.Succeeded {
		m.check(status/100 == 2, "request.succeeded has %d; it can have only 200 to 299", status)
	}
	m.definite("request.refused", r.Refused)
}

// definite checks statuses that are said to mean that nothing happened.
func (m *mistakes) definite(key string, statuses []uint) {
	open := []uint{http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly, http.StatusTooManyRequests}
	for _, status := range statuses {
		m.check(status/100 == 4 && !slices.Contains(open, status),
			"%s has %d, which doesn't prove that nothing happened; it can have 400 to 499, except 408, 409, 425, and 429", key, status)
	}
}

func (m *mistakes) endpoint(key string, e config.Endpoint) {
	m.check(escapedPath.MatchString(placeholder.ReplaceAllString(e.Path, "x")),
		"%s.path must start with /, and have only placeholders and the characters of a URL's path; write parameters under query", key)
	m.headers(e.Headers)
	m.place(key+".record_at", e.RecordAt)
}

func (m *mistakes) place(key, at string) {
	m.check(!otherSyntax.MatchString(at), "%s must be a place in the provider's JSON: names and numbers with dots between them, such as refunds.0.id", key)
}

func (m *mistakes) headers(headers map[string]string) {
	for name, template := range headers {
		m.check(word.MatchString(name), "the header %q must have a name of letters, digits, and hyphens", name)
		m.check(!ownHeader.MatchString(name), "Pawl sets the header %s itself; delete it", name)
		m.check(!strings.EqualFold(name, "Authorization") || strings.Contains(placeholder.FindString(template), ofSecrets),
			"the header %s must use {{secrets.NAME}}; put the secret into a file, and name that in secret_files", name)
	}
}

func (m *mistakes) record(r config.ProviderRecord) {
	m.place("record.result", r.Result)
	m.place("record.status", r.Status)
	m.place("record.operation_id", r.OperationID)
	for name, at := range r.Details {
		m.place("record.details."+name, at)
	}
	m.check((r.Status == "") == (r.Succeeded == nil) && (r.Status != "" || r.Failed == nil), "record.status and record.succeeded belong together, and record.failed needs both")
	m.check(!slices.Contains(slices.Concat(r.Succeeded, r.Failed), ""), "record.succeeded and record.failed must not have an empty status")
	for _, status := range r.Failed {
		m.check(!slices.Contains(r.Succeeded, status), "record.succeeded and record.failed both have %q; delete one", status)
	}
}

// placeholders fills the request and the lookup with the example, and checks what they use.
func (m *mistakes) placeholders(p *Provider, example driver.Operation) {
	fill := func(key string, r config.ProviderRequest) map[string]bool {
		f := p.newFiller(example, noSecret)
		_, err := f.request(r)
		m.check(err == nil, "%s: %v", key, err)
		return f.used
	}
	hasID := func(template string) bool {
		f := p.newFiller(example, noSecret)
		f.text(template, unchanged)
		return f.used[operationID]
	}
	sent := fill("request", p.file.Request)
	for name := range p.example {
		m.check(sent[ofDetails+name], "request doesn't send {{details.%s}}, so the action wouldn't be the approved one; send it, or delete it from example", name)
	}
	for name := range p.file.Record.Details {
		m.check(p.example[name] != nil, "record.details has %s, which example doesn't have", name)
	}
	m.check(sent[operationID] || !p.promises() && !p.hasLookup(), "request must send {{operation_id}}; otherwise, the provider can't recognize a repeated call, and a lookup finds nothing")
	for _, headers := range []map[string]string{p.file.Headers, p.file.Request.Headers} {
		for name, template := range headers {
			m.check(!keyHeader.MatchString(name) || hasID(template), "the header %s must have {{operation_id}}; otherwise, the provider takes a new action for a repeated one", name)
		}
	}
	if p.hasLookup() {
		maps.Copy(sent, fill("lookup", p.lookup()))
		// A provider can ignore a parameter of the query, and return the records of other operations.
		m.check(p.file.Record.OperationID != "" || hasID(p.file.Lookup.Path) && p.file.Record.Result != "",
			"lookup needs record.operation_id, or else both {{operation_id}} in its path and record.result")
	}
	for name := range p.file.SecretFiles {
		m.check(sent[ofSecrets+name], "nothing sends {{secrets.%s}}; use it, or delete it from secret_files", name)
	}
}

func (p *Provider) promises() bool { return p.file.Kind().Timings().Provider.Complete() }
