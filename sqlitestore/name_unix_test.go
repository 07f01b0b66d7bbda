//go:build unix

package sqlitestore

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

// However people and editors save the name of a store, it never becomes a second store [A1].
func TestStrayCharacterInNameCreatesNoSecondStore(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for range 40 {
		t.Chdir(t.TempDir())
		name := pick("pawl", "my store", "bob's", "données", "店") + pick("", ".db", " 2.sqlite")
		stray := pick(" ", "\t", "\r", "\n", `"`, "'", "”", "\u00a0", "\u200b", "\ufeff")
		strayName := pick(name+stray, stray+name, stray+name+stray)
		codePoint := fmt.Sprintf("%U", []rune(stray)[0])
		first := openStore(t, name, nil, hooks{})
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		wantNameRejected(t, strayName, codePoint)
		wantNameRejected(t, filepath.Join(strayName, "pawl.db"), codePoint)
		if files, _ := os.ReadDir("."); len(files) != 1 {
			t.Fatalf("after opening %q, the directory has %v", strayName, files)
		}
		if err := os.WriteFile(strayName, nil, 0o600); err != nil { // as an application with its own tables would
			t.Fatal(err)
		}
		wantNameRejected(t, strayName, codePoint)

		if err := os.Rename(name, strayName); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s := openStore(t, strayName, &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, hooks{})
		facts, err := Inspect(t.Context(), strayName)
		if s.identity.StoreID != first.identity.StoreID || !strings.Contains(log.String(), codePoint) ||
			!strings.Contains(fmt.Sprint(facts.Warnings), codePoint) {
			t.Errorf("the store named %q must open with a warning; it logs %q and warns %q, error = %v",
				strayName, &log, facts.Warnings, err)
		}
	}
}

func wantNameRejected(t *testing.T, path, character string) {
	t.Helper()
	_, inspectErr := Inspect(t.Context(), path)
	_, openErr := Open(t.Context(), path, nil)
	for _, err := range []error{openErr, inspectErr} {
		if driver.ClassOf(err) != driver.ErrMisconfigured || !strings.Contains(err.Error(), character) {
			t.Fatalf("%q gives the error %v, want ErrMisconfigured with %s", path, err, character)
		}
	}
}
