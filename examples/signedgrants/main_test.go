package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

func TestOutputMatchesTheManual(t *testing.T) {
	page := pagetest.Read(t, "../../docs/reference/signed-grants.md")
	_, want, _ := strings.Cut(page, "```text\n")
	want, _, _ = strings.Cut(want, "```")

	output := must(os.Create(filepath.Join(t.TempDir(), "output")))
	defer func(original *os.File) { os.Stdout = original }(os.Stdout)
	os.Stdout = output
	synctest.Test(t, func(*testing.T) { main() })
	check(output.Close())

	got := pagetest.Read(t, output.Name())
	if got != want {
		t.Errorf("the program prints\n%s\nbut the manual shows\n%s", got, want)
	}
	if calls := strings.Count(got, "billing:"); calls != 1 {
		t.Errorf("billing got %d calls, want 1", calls)
	}
}
