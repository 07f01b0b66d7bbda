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
		"text":       renderText,
		"short":      renderShort,
		"id":         renderID,
		"prose":      renderProse,
		"reword":     rewordReason,
		"brief":      renderBrief,
		"diffs":      diffsOf,
		"line":       renderLine,
		"fields":     flattenWithTables,
		"capitalize": capitalize,
		"duration":   formatDuration,
		"state":      describeRow,
		"count":      formatCount,
		"number":     formatNumber,
	}).ParseFS(files, "pages/*.html"))
}

// assetTypes returns the Content-Type of each static file. Package mime's results would depend on the host.
func assetTypes() map[string]string {
	return map[string]string{
		"console.css": "text/css; charset=utf-8",
		"console.js":  "text/javascript; charset=utf-8",
		"icon.svg":    "image/svg+xml",
	}
}

// versionedAssetDir returns the URL directory of the static files. It includes a hash of their contents, so browsers
// can cache them indefinitely.
func versionedAssetDir() string {
	hash := sha256.New()
	entries, _ := files.ReadDir("assets") // reading embedded files can't fail
	for _, e := range entries {
		content, _ := files.ReadFile("assets/" + e.Name())
		hash.Write(content)
	}
	return fmt.Sprintf("assets/%.6x/", hash.Sum(nil))
}

// serveAsset serves a static file. It accepts any version in the URL, because during a rolling upgrade the page may
// come from an instance with different files. Only a response for this instance's version is cacheable.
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
