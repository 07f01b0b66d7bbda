package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestErrorsOfOnePlatformAreFound(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":             {Data: []byte("module sample\ngo 1.26\n")},
		"size.go":            {Data: []byte("package sample\nvar size int = 1 << 40\n")},
		"mac_darwin_test.go": {Data: []byte("package sample\nvar _ = missing\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := check(dir, "linux/arm64"); err != nil {
		t.Errorf("correct code has the error %v", err)
	}
	for platform, want := range map[string]string{
		"linux/386": "overflows", "darwin/amd64": "undefined: missing", "linux": "OS/ARCH", "linux/typo": "",
	} {
		if err := check(dir, platform); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("on %s, the error is %v, want %q", platform, err, want)
		}
	}
}
