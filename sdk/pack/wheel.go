package main

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// A wheel is a package for pip, in the "binary distribution format" of the Python Packaging User Guide.
type wheel struct {
	name     string   // the distribution name, with underscores for hyphens
	metadata string   // the lines of METADATA that differ between wheels
	readme   []byte   // the description, in Markdown; can be empty
	tags     []string // platform tags, or "any" for pure Python
	files    []wheelFile
}

type wheelFile struct {
	path string
	mode fs.FileMode
	data []byte
}

func (r release) buildClientWheel() error {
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
		w.files = append(w.files, wheelFile{path: name, mode: 0o644, data: data})
		return err
	})
	if err != nil {
		return err
	}
	w.metadata += "Description-Content-Type: text/markdown\n"
	if w.readme, err = fs.ReadFile(source, r.project["readme"]); err != nil {
		return err
	}
	return r.writeWheel(w)
}

// buildCommandWheel builds the pawl command's wheel for one platform. It packages the binary as a script, which pip
// copies to the environment's bin directory, so no launcher is needed.
func (r release) buildCommandWheel(p platform, binary []byte) error {
	return r.writeWheel(wheel{
		name:     "pawl_cli",
		metadata: "Summary: " + commandSummary + "\nLicense-File: " + noticesFile + "\n",
		tags:     p.wheelTags,
		files: []wheelFile{
			{path: "pawl_cli-" + r.version + ".data/scripts/" + p.binaryName(), mode: 0o755, data: binary},
			{path: "pawl_cli-" + r.version + ".dist-info/licenses/" + noticesFile, mode: 0o644, data: r.notices},
		},
	})
}

// writeWheel adds the .dist-info files to w, and writes the archive to the output directory.
func (r release) writeWheel(w wheel) error {
	base := w.name + "-" + r.version
	addInfo := func(name, text string) {
		w.files = append(w.files, wheelFile{path: base + ".dist-info/" + name, mode: 0o644, data: []byte(text)})
	}
	addInfo("licenses/LICENSE", string(r.license))
	addInfo("METADATA", fmt.Sprintf(
		"Metadata-Version: 2.4\nName: %s\nVersion: %s\n%sLicense-Expression: %s\nLicense-File: LICENSE\n\n%s",
		strings.ReplaceAll(w.name, "_", "-"), r.version, w.metadata, r.project["license"], w.readme))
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

	archive, err := zipFiles(w.files)
	if err != nil {
		return err
	}
	name := base + "-py3-none-" + strings.Join(w.tags, ".") + ".whl"
	return os.WriteFile(filepath.Join(r.outDir, name), archive, 0o644)
}

const (
	zipVersion = 20                        // 2.0, the first version of the format with Deflate
	zipDate    = (2020-1980)<<9 | 1<<5 | 1 // 2020-01-01 as an MS-DOS date
)

// zipFiles returns a zip archive of files. It uses a fixed modification time, so that builds are reproducible.
func zipFiles(files []wheelFile) ([]byte, error) {
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	for _, f := range files {
		compressed, err := deflate(f.data)
		if err != nil {
			return nil, err
		}
		header := &zip.FileHeader{
			Name:               f.path,
			Method:             zip.Deflate,
			CreatorVersion:     zipVersion,
			ReaderVersion:      zipVersion,
			ModifiedDate:       zipDate, //nolint:staticcheck // CreateRaw ignores Modified
			CRC32:              crc32.ChecksumIEEE(f.data),
			CompressedSize64:   uint64(len(compressed)),
			UncompressedSize64: uint64(len(f.data)),
		}
		header.SetMode(f.mode)
		content, err := z.CreateRaw(header) // CreateHeader adds a data descriptor, which PyPI rejects
		if err != nil {
			return nil, err
		}
		if _, err := content.Write(compressed); err != nil {
			return nil, err
		}
	}
	err := z.Close()
	return archive.Bytes(), err
}

func deflate(data []byte) ([]byte, error) {
	var compressed bytes.Buffer
	w, err := flate.NewWriter(&compressed, flate.DefaultCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	err = w.Close()
	return compressed.Bytes(), err
}
