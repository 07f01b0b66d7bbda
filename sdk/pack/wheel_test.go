package main

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// PyPI is stricter than pip: it rejects an archive that a streaming reader, which sees only the local headers, could
// unpack differently than a reader of the central directory.
func TestWheelsFollowPyPIZipRules(t *testing.T) {
	t.Chdir("../..")
	r, err := readRelease()
	must.Succeed(t, err)
	r.outDir = t.TempDir()
	targets, err := findPlatforms([]string{"linux/amd64"})
	must.Succeed(t, err)
	must.Succeed(t, r.buildClientWheel())
	must.Succeed(t, r.buildCommandWheel(targets[0], []byte("binary")))
	wheels, err := os.ReadDir(r.outDir)
	if err != nil || len(wheels) != 2 {
		t.Fatalf("got %v, %v; want two wheels", wheels, err)
	}
	for _, w := range wheels {
		data, err := os.ReadFile(filepath.Join(r.outDir, w.Name()))
		must.Succeed(t, err)
		t.Run(w.Name(), func(t *testing.T) { checkZipRules(t, data) })
	}
}

// localHeader is the fixed part of the header that precedes each file in a ZIP archive.
type localHeader struct {
	Signature                          uint32
	Version, Flags, Method, Time, Date uint16
	CRC32, CompressedSize, Size        uint32
	NameLength, ExtraLength            uint16
}

func checkZipRules(t *testing.T, data []byte) {
	const dataDescriptorFlag, directoryHeaderSize, endRecordSize = 0x8, 46, 22
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	must.Succeed(t, err)
	stream, directorySize := bytes.NewBuffer(data), endRecordSize
	for _, f := range archive.File {
		var local localHeader
		must.Succeed(t, binary.Read(stream, binary.LittleEndian, &local))
		switch name := string(stream.Next(int(local.NameLength))); {
		case local.Flags&dataDescriptorFlag != 0:
			t.Fatalf("%s has a data descriptor", f.Name)
		case name != f.Name, uint64(local.CompressedSize) != f.CompressedSize64,
			uint64(local.Size) != f.UncompressedSize64:
			t.Fatalf("the local header of %s differs from the central directory", f.Name)
		case strings.ContainsFunc(name, unicode.IsControl):
			t.Fatalf("%q has a control character", name)
		}
		_, err := fs.ReadFile(archive, f.Name) // verifies the checksum
		must.Succeed(t, err)
		stream.Next(int(local.CompressedSize))
		directorySize += directoryHeaderSize + len(f.Name)
	}
	if stream.Len() != directorySize {
		t.Error("the archive has a comment, an extra field, an unlisted file, or trailing data")
	}
	// Listing a directory fails if it has a duplicate name.
	must.Succeed(t, fs.WalkDir(archive, ".", func(_ string, _ fs.DirEntry, err error) error { return err }))
}
