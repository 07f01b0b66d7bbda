package released

import (
	"regexp"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// testOwnFile runs the SQLite page's commands that take a store out of an application's file. The new file must keep
// the keys, and neither version may use the old store, or create an empty one in its place.
func (v versions) testOwnFile(t *testing.T) {
	needtest.Programs(t, "sqlite3")
	dir := t.TempDir()
	migrate := []string{"migrate", "--store", "sqlite:app.db"}
	pay := func(file string) []string {
		return []string{
			"run", "--store", "sqlite:" + file, "--details", "{}", "--key", "refund-17", "--kind", "refund", "--for", "shop", "--",
			"sh", "-c", "echo paid >> payments",
		}
	}
	output(t, command(t, dir, "sqlite3", "app.db", "CREATE TABLE orders AS SELECT 17"))
	output(t, command(t, dir, v.released, releasedtest.CreateArgs(t, v.released, "--store", "sqlite:app.db")...))
	output(t, command(t, dir, v.released, pay("app.db")...))

	page := read(t, "../../docs/reference", "sqlite.md")
	for _, block := range regexp.MustCompile("```sh\n([^`]*app.db[^`]*)```").FindAllStringSubmatch(page, -1) {
		output(t, command(t, dir, "sh", "-c", block[1]))
	}
	output(t, command(t, dir, v.current, "migrate", "--store", "sqlite:pawl.db"))
	output(t, command(t, dir, v.current, "invalidate-grants", "--store", "sqlite:pawl.db"))
	output(t, command(t, dir, v.current, pay("pawl.db")...))
	for _, binary := range []string{v.released, v.current} {
		for _, args := range [][]string{migrate, pay("app.db")} {
			if err := command(t, dir, binary, args...).Run(); err == nil {
				t.Errorf("%s %s accepted the old store", binary, args[0])
			}
		}
	}
	if got := read(t, dir, "payments"); got != "paid\n" {
		t.Errorf("the payments are %q, want one", got)
	}
	if got := output(t, command(t, dir, "sqlite3", "app.db", "SELECT * FROM orders")); got != "17\n" {
		t.Errorf("the application's table has %q", got)
	}
}
