package providerfile

import (
	"encoding/json"
	"io"
	"net/url"
	"path"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// FuzzTemplate checks that a detail is either rejected or rendered unchanged in its own position. It sends nothing.
func FuzzTemplate(f *testing.F) {
	for _, v := range []string{
		"plain", "..", "a/b", "%2e%2e%2f", "a?b=c", "a&v=b", `","admin":"1`, "a\r\nX-Admin: 1", "{{secrets.key}}", "$1",
	} {
		f.Add("<", v, ">")
	}
	f.Fuzz(func(t *testing.T, before, v, after string) {
		if !utf8.ValidString(before+" "+v+" "+after) || strings.Contains(before+" "+after, "{{") {
			t.Skip("the template must be UTF-8, with one placeholder")
		}
		newRenderer := func() *renderer {
			return &renderer{
				file:   &config.ProviderFile{Host: "https://provider.example"},
				values: map[string]json.RawMessage{"details.v": encode(v), "secrets.key": encode("SECRET")},
				used:   map[string]bool{},
			}
		}
		want := func(position string, got, want any) {
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: got %#v, want %#v", position, got, want)
			}
		}
		template, text := before+"{{ details.v }}"+after, before+v+after
		var request, inPath, inHeader config.ProviderRequest
		request.Query = map[string]string{"v": template}
		request.JSON.Value = map[string]any{"v": template}
		r := must.Value(newRenderer().buildRequest(request)) // these positions can escape any text
		want("query", r.URL.Query(), url.Values{"v": {text}})
		var fields map[string]string
		want("JSON error", json.Unmarshal(must.Value(io.ReadAll(r.Body)), &fields), nil)
		want("JSON", fields, map[string]string{"v": text})

		inPath.Path = "/a/{{details.v}}/b"
		if r, err := newRenderer().buildRequest(inPath); err == nil {
			want("path", strings.Split(path.Clean(r.URL.Path), "/"), []string{"", "a", v, "b"})
			want("delimiter in the path", strings.ContainsAny(r.URL.RequestURI(), "?#:;&"), false)
		}
		inHeader.Headers = map[string]string{"V": template}
		if r, err := newRenderer().buildRequest(inHeader); err == nil {
			var wire strings.Builder
			_ = r.Header.Write(&wire) // trims values, and replaces their line breaks
			want("header unchanged", strings.HasSuffix(wire.String(), "\r\nV: "+text+"\r\n"), true)
			want("delimiter in part of a header", text != v && strings.ContainsAny(v, `"\,;= `), false)
		}
	})
}
