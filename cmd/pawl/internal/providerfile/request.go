package providerfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/place"
)

const (
	operationID = "operation_id"
	providerID  = "provider_id"
	ofDetails   = "details."
	ofSecrets   = "secrets."
)

var (
	placeholder = regexp.MustCompile(`\{\{ *[^{} ]+ *\}\}`)
	word        = regexp.MustCompile(`^[\w.-]+$`)
)

// filler fills the placeholders of one request. Its errors have only names from the provider file, and never a value.
type filler struct {
	file        *config.ProviderFile
	values      map[string]json.RawMessage // by the name of the placeholder; nil for an optional detail that is missing
	used        map[string]bool
	omitted     []string // the fields of the request that were left out, because their details are missing
	lacksSecret bool
	err         error // the first one
}

func (p *Provider) newFiller(o driver.Operation, secret func(path string) (string, error)) *filler {
	f := &filler{
		file:   &p.file,
		values: map[string]json.RawMessage{operationID: encode(o.ID.String())},
		used:   map[string]bool{},
	}
	details := map[string]json.RawMessage{}
	f.err = p.details.read(objectOf(json.RawMessage(o.Intent.Details)), "the details", details)
	for name, value := range details {
		f.values[ofDetails+name] = value
	}
	for _, name := range sorted(p.file.SecretFiles) {
		text, err := secret(p.file.SecretFiles[name])
		if err != nil {
			f.lacksSecret = true
			f.fail("the file of %s can't be used; run pawl check", ofSecrets+name)
		}
		f.values[ofSecrets+name] = encode(text)
	}
	return f
}

// dryFiller returns a filler for a request that won't be sent.
func (p *Provider) dryFiller(o driver.Operation, t template) *filler {
	f := p.newFiller(o, noSecret)
	if t.key == keyOfLookupByID {
		f.values[providerID] = encode(standInsID)
	}
	return f
}

func (f *filler) fail(format string, args ...any) { f.err = cmp.Or(f.err, fmt.Errorf(format, args...)) }

// request returns the same bytes in each attempt, because providers compare the parameters of a repeated key.
func (f *filler) request(r config.ProviderRequest) (*http.Request, error) {
	address := f.file.Host + f.text(r.Path, f.inPath)
	if query := f.form(r.Query); query != "" {
		address += "?" + query
	}
	header := http.Header{"User-Agent": {"pawl"}, "Accept": {"application/json"}}
	var body []byte
	if r.JSON.Value != nil {
		body, header["Content-Type"] = encode(f.json(r.JSON.Value, "json")), []string{"application/json"}
	} else if r.Form != nil {
		body, header["Content-Type"] = []byte(f.form(r.Form)), []string{"application/x-www-form-urlencoded"}
	}
	templates := map[string]string{} // first, so that a placeholder in a replaced header doesn't count as used
	for _, headers := range []map[string]string{f.file.Headers, r.Headers} {
		for _, name := range sorted(headers) {
			templates[http.CanonicalHeaderKey(name)] = headers[name]
		}
	}
	for _, name := range sorted(templates) {
		if template := templates[name]; !f.omits(name, template) {
			header.Set(name, f.header(name, template))
		}
	}
	request, err := http.NewRequest(cmp.Or(r.Method, http.MethodPost), address, bytes.NewReader(body))
	if err != nil || f.err != nil {
		return nil, cmp.Or(f.err, errors.New("host and path must make a valid URL"))
	}
	request.Header = header
	return request, nil
}

// value returns the name and the value of a placeholder.
func (f *filler) value(placeholder string) (string, json.RawMessage) {
	name := nameIn(placeholder)
	f.used[name] = true
	value, known := f.values[name]
	switch {
	case !known:
		f.fail("{{%s}} is unknown; use one of %s", name, strings.Join(sorted(f.values), ", "))
	case value == nil:
		f.fail("%s is optional, so it must be a whole value in json, form, query, or headers", name)
	default:
		return name, value
	}
	return name, encode("")
}

func nameIn(placeholder string) string { return strings.Trim(placeholder, "{ }") }

// omits reports whether a field is left out of the request, because its whole value is an optional detail that is missing.
func (f *filler) omits(field string, template any) bool {
	text, _ := template.(string)
	value, known := f.values[nameIn(text)]
	if !whole(text) || !known || value != nil {
		return false
	}
	f.omitted = append(f.omitted, field)
	return true
}

// text fills a template in one pass, so that a placeholder inside a value stays text.
func (f *filler) text(template string, escape func(name, value string) string) string {
	if strings.Contains(placeholder.ReplaceAllString(template, " "), "{{") {
		f.fail("{{ must start a placeholder, such as {{details.amount}}")
	}
	return placeholder.ReplaceAllStringFunc(template, func(match string) string {
		name, value := f.value(match)
		if strings.ContainsRune("[{n", rune(value[0])) {
			f.fail("%s is %s, so it can only be a whole value in json", name, typeOf(value))
		}
		return escape(name, place.Text(value))
	})
}

func unchanged(_, value string) string { return value }

// inPath refuses more than it escapes, because some proxies decode a path before they route it.
func (f *filler) inPath(name, value string) string {
	if value == "" || value == "." || strings.Contains(value, "..") || strings.ContainsAny(value, `/\`) || strings.ContainsFunc(value, unicode.IsControl) {
		f.fail("%s is in a path, so it must not be empty or a dot, or have two dots in a row, a slash, a backslash, or a control character", name)
	}
	return strings.ReplaceAll(url.QueryEscape(value), "+", "%20") // PathEscape keeps the colon, which starts a verb in some APIs
}

// header refuses what a header can't carry unchanged, because headers have no escapes.
func (f *filler) header(header, template string) string {
	text := f.text(template, func(name, value string) string {
		if strings.HasPrefix(name, ofDetails) && !whole(template) && !word.MatchString(value) {
			f.fail("%s is a part of the header %s, so it must have only letters, digits, dots, hyphens, and underscores", name, header)
		}
		return value
	})
	if text == "" || text != strings.TrimSpace(text) || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		f.fail("the header %s must have a value of printable ASCII, without a space at an end", header)
	}
	return text
}

func (f *filler) form(templates map[string]string) string {
	form := url.Values{}
	for _, name := range sorted(templates) {
		if template := templates[name]; !f.omits(name, template) {
			form.Set(f.fixed(name), f.text(template, unchanged))
		}
	}
	return strings.ReplaceAll(form.Encode(), "+", "%20") // not all servers read + in a query as a space
}

// json fills the part of a JSON body that is at a place.
func (f *filler) json(template any, at string) any {
	switch t := template.(type) {
	case map[string]any:
		object := map[string]any{}
		for _, name := range sorted(t) {
			if inside := at + "." + name; !f.omits(inside, t[name]) {
				object[f.fixed(name)] = f.json(t[name], inside)
			}
		}
		return object
	case []any:
		list := []any{}
		for _, item := range t {
			if !f.omits(at, item) {
				list = append(list, f.json(item, at))
			}
		}
		return list
	case string:
		if !whole(t) {
			return f.text(t, unchanged)
		}
		_, value := f.value(t)
		return value
	}
	return template
}

func (f *filler) fixed(name string) string {
	if strings.Contains(name, "{{") {
		f.fail("the name %s must be fixed; only values can have placeholders", name)
	}
	return name
}

// whole reports whether a template is one placeholder and nothing else.
func whole(template string) bool {
	return template != "" && placeholder.FindString(template) == template
}

func typeOf(value json.RawMessage) string {
	return cmp.Or(map[byte]string{'"': "text", '{': "an object", '[': "a list", 't': "true or false", 'f': "true or false", 'n': "null"}[value[0]], "a number")
}

func encode(value any) json.RawMessage {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // it has only maps, lists, text, and valid JSON
	return bytes.TrimSpace(b.Bytes())
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
