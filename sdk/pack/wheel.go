package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// wheel is a package for pip, in the "binary distribution format" of the Python Packaging User Guide.
type wheel struct {
	name     string // with underscores
	metadata string // the lines of METADATA that differ between wheels
	tags     []string
	files    []entry
}

type entry struct {
	path string
	mode fs.FileMode
	data []byte
}

func (r release) clientWheel() error {
	w := wheel{
		name:     "pawl_client",
		metadata: "Summary: " + r.project["description"] + "\nRequires-Python: " + r.project["requires-python"] + "\n",
		tags:     []string{"any"},
	}
	source := os.DirFS("sdk/python")
	err := fs.WalkDir(source, w.name, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".py" && path.Base(name) != "py.typed" {
			return err
		}
		data, err := fs.ReadFile(source, name)
		w.files = append(w.files, entry{path: name, mode: 0o644, data: data})
		return err
	})
	if err != nil {
		return err
	}
	return r.writeWheel(w)
}

// commandWheel has the binary as a script, which pip copies to the environment's folder of commands. So there is no launcher.
func (r release) commandWheel(p platform, binary []byte) error {
	return r.writeWheel(wheel{
		name:     "pawl_cli",
		metadata: "Summary: " + commandSummary + "\n",
		tags:     p.wheelTags,
		files:    []entry{{path: "pawl_cli-" + r.version + ".data/scripts/" + p.binary(), mode: 0o755, data: binary}},
	})
}

func (r release) writeWheel(w wheel) error {
	base := w.name + "-" + r.version
	addInfo := func(name, text string) {
		w.files = append(w.files, entry{path: base + ".dist-info/" + name, mode: 0o644, data: []byte(text)})
	}
	addInfo("licenses/LICENSE", string(r.license))
	addInfo("METADATA", fmt.Sprintf("Metadata-Version: 2.4\nName: %s\nVersion: %s\n%sLicense-Expression: %s\nLicense-File: LICENSE\n",
		strings.ReplaceAll(w.name, "_", "-"), r.version, w.metadata, r.project["license"]))
	format := fmt.Sprintf("Wheel-Version: 1.0\nGenerator: pawl\nRoot-Is-Purelib: %t\n", w.tags[0] == "any")
	for _, tag := range w.tags {
		format += "Tag: py3-none-" + tag + "\n"
	}
	addInfo("WHEEL", format)
	var record strings.Builder
	for _, f := range w.files {
		hash := sha256.Sum256(f.data)
		fmt.Fprintf(&record, "%s,sha256=%s,%d\n", f.path, base64.RawURLEncoding.EncodeToString(hash[:]), len(f.data))
	}
	addInfo("RECORD", record.String()+base+".dist-info/RECORD,,\n")

	archive, err := zipped(w.files)
	if err != nil {
		return err
	}
	name := base + "-py3-none-" + strings.Join(w.tags, ".") + ".whl"
	return os.WriteFile(filepath.Join(r.out, name), archive, 0o644)
}

// zipped gives each file the same time, so that the same source gives the same archive.
func zipped(files []entry) ([]byte, error) {
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.path, Method: zip.Deflate, Modified: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
		header.SetMode(f.mode)
		content, err := z.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := content.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := z.Close()
	return archive.Bytes(), err
}
