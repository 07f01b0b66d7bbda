package service

import (
	"bytes"
	_ "embed"
	"html/template"
	"net/http"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/driver"
)

//go:embed openapi.yaml
var openapi []byte

//go:embed pages.html
var pagesTemplate string

// document is what the pages show of openapi.yaml.
type document struct {
	Info struct {
		Title, Description string
	}
	Tags []struct {
		Name, Description string
	}
	Paths      named[pathItem]
	Components struct {
		Parameters map[string]*parameter
		Responses  map[string]*result
		Schemas    named[schema]
	}
}

type pathItem struct {
	Parameters []*parameter
	Get, Post  *operation
}

type operation struct {
	OperationID string `yaml:"operationId"`
	Tags        []string
	Summary     string
	Description string
	Parameters  []*parameter
	RequestBody *content `yaml:"requestBody"`
	Responses   named[*result]

	Method, Path string `yaml:"-"`
}

type parameter struct {
	Ref         string `yaml:"$ref"`
	Name, In    string
	Description string
	Schema      schema
}

type result struct {
	Ref         string `yaml:"$ref"`
	Description string
	Problems    []string `yaml:"x-problem-types"`
	content     `yaml:",inline"`
}

type content struct {
	Content map[string]struct{ Schema schema }
}

type schema struct {
	Ref         string `yaml:"$ref"`
	Title       string
	Description string
	Type        string
	Const       string
	Enum        []string
	Meanings    named[string] `yaml:"x-enumDescriptions"`
	Pattern     string
	Format      string
	Items       *schema
	OneOf       []*schema `yaml:"oneOf"`
	Required    []string
	Properties  named[*schema]
}

// named is a map in the order of the document.
type named[T any] []struct {
	Name  string
	Value T
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (n *named[T]) UnmarshalYAML(node *yaml.Node) error {
	*n = make(named[T], len(node.Content)/2)
	for i := range *n {
		(*n)[i].Name = node.Content[2*i].Value
		if err := node.Content[2*i+1].Decode(&(*n)[i].Value); err != nil {
			return err
		}
	}
	return nil
}

// pages are the pages for people, by their paths.
type pages map[string][]byte

// newPages renders openapi.yaml, so that it is the only description of the API.
func newPages() (pages, error) {
	var d document
	if err := yaml.Unmarshal(openapi, &d); err != nil {
		return nil, driver.Errorf("", "openapi.yaml can't be read: %w", err)
	}
	d.resolve()
	t, err := template.New("").Funcs(template.FuncMap{"text": text, "last": last}).Parse(pagesTemplate)
	if err != nil {
		return nil, err
	}
	all := pages{}
	add := func(path, name string, data any) {
		var b bytes.Buffer
		if e := t.ExecuteTemplate(&b, name, data); e != nil {
			err = e
		}
		all[path] = b.Bytes()
	}
	add("/docs", "docs", d)
	for _, s := range d.Components.Schemas {
		if s.Name == "ProblemType" {
			for _, p := range s.Value.Meanings {
				add(p.Name, "problem", p)
			}
		}
	}
	return all, err
}

// resolve replaces references to parameters and responses by what they refer to.
func (d *document) resolve() {
	for _, p := range d.Paths {
		for method, op := range map[string]*operation{"GET": p.Value.Get, "POST": p.Value.Post} {
			if op == nil {
				continue
			}
			op.Method, op.Path = method, p.Name
			op.Parameters = append(op.Parameters, p.Value.Parameters...)
			for i, parameter := range op.Parameters {
				if parameter.Ref != "" {
					op.Parameters[i] = d.Components.Parameters[last(parameter.Ref)]
				}
			}
			for i, r := range op.Responses {
				if r.Value.Ref != "" {
					op.Responses[i].Value = d.Components.Responses[last(r.Value.Ref)]
				}
			}
		}
	}
}

// Operations returns the operations with a tag, for the template.
func (d document) Operations(tag string) (found []*operation) {
	for _, p := range d.Paths {
		for _, op := range []*operation{p.Value.Post, p.Value.Get} {
			if op != nil && op.Tags[0] == tag {
				found = append(found, op)
			}
		}
	}
	return found
}

// Needs reports whether a schema needs a member, for the template.
func (s schema) Needs(member string) bool {
	for _, r := range s.Required {
		if r == member {
			return true
		}
	}
	return false
}

func last(path string) string { return path[strings.LastIndex(path, "/")+1:] }

var (
	code = regexp.MustCompile("`([^`]+)`")
	bold = regexp.MustCompile(`\*\*([^*]+)\*\*`)
)

// text returns the part of Markdown that the document uses as HTML: paragraphs, lists, code, and bold text.
func text(markdown string) template.HTML {
	var b strings.Builder
	for block := range strings.SplitSeq(strings.TrimSpace(markdown), "\n\n") {
		html := template.HTMLEscapeString(block)
		html = bold.ReplaceAllString(code.ReplaceAllString(html, "<code>$1</code>"), "<b>$1</b>")
		if strings.HasPrefix(html, "- ") {
			html = strings.ReplaceAll("\n"+html, "\n- ", "\n<li>")
			b.WriteString("<ul>" + html + "</ul>\n")
			continue
		}
		b.WriteString("<p>" + html + "</p>\n")
	}
	return template.HTML(b.String())
}

// serve answers with the page for the path.
func (p pages) serve(w http.ResponseWriter, r *http.Request) {
	page, ok := p[r.URL.Path]
	if !ok {
		writeNoSuchCall(w, http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	writeBytes(w, http.StatusOK, "text/html; charset=utf-8", page)
}

func serveDocument(w http.ResponseWriter, _ *http.Request) {
	writeBytes(w, http.StatusOK, "application/yaml", openapi)
}
