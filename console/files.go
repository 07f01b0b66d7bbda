package console

import (
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"strings"
)

//go:embed assets pages
var files embed.FS

func parsePages() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"text": text, "short": short, "prose": prose, "brief": brief, "fields": fieldsAndTables, "capitalize": capitalize,
		"duration": duration, "state": stateOf, "requestState": requestState, "count": count, "number": number,
	}).ParseFS(files, "pages/*.html"))
}

// assetTypes has the types, because those of package mime depend on the host.
func assetTypes() map[string]string {
	return map[string]string{"console.css": "text/css; charset=utf-8", "console.js": "text/javascript; charset=utf-8", "icon.svg": "image/svg+xml"}
}

func assetFolder() string {
	hash := sha256.New()
	entries, _ := files.ReadDir("assets") // embedded files can be read
	for _, e := range entries {
		content, _ := files.ReadFile("assets/" + e.Name())
		hash.Write(content)
	}
	return fmt.Sprintf("assets/%.6x/", hash.Sum(nil))
}

// serveAsset also answers for another version, which an instance can name during an upgrade. Browsers don't keep that response.
func (c *Console) serveAsset(w http.ResponseWriter, r *http.Request) {
	content, err := files.ReadFile("assets/" + r.PathValue("name"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, "/"+c.assets) {
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	w.Header().Set("Content-Type", assetTypes()[r.PathValue("name")])
	_, _ = w.Write(content)
}
