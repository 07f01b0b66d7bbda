package main

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

const erasedMarker = "17 Erased Street"

// fillForErasure runs two actions with the marker, and one without it. padding lengthens their details.
func (d *deployment) fillForErasure(store string, padding int) {
	d.write("pawl.yaml", fmt.Sprintf("{store: %q, kinds: {k: {}, g: {}}, approvals: [{kind: k, free: true}]}", store))
	d.run("pawl migrate --create")
	for i, address := range []string{erasedMarker, erasedMarker, "kept"} {
		details := fmt.Sprintf(`'{"address": "%s%s"}'`, strings.Repeat("x", padding), address)
		d.run(fmt.Sprintf("pawl ask t-%d --for ci --kind k --details %s", i, details))
		d.run(fmt.Sprintf("pawl run --grant t-%d --for ci --timeout 5s -- true", i))
	}
}

func (d *deployment) eraseMarker() {
	if out := d.run("pawl erase t-0 && pawl erase t-1"); !strings.Contains(out, "Copies can remain") {
		d.Errorf("pawl erase prints %s", out)
	}
}

// cleanupStatements returns the statements in a store's row of the manual's table.
func cleanupStatements(t *testing.T, store string) []string {
	row := regexp.MustCompile(`(?m)^\| ` + store + " \\|[^|]*\\| `(.*?)` \\|")
	return strings.Split(row.FindStringSubmatch(read(t, "../../docs/operating/retention.md"))[1], "`, `")
}

// wantMarker checks whether any file in dir, except in pg_wal, has the marker.
func wantMarker(t *testing.T, dir string, want bool) {
	t.Helper()
	var found []string
	must.Succeed(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || strings.Contains(path, "pg_wal") {
			return err
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) { // PostgreSQL is running
			return nil
		}
		if bytes.Contains(data, []byte(erasedMarker)) {
			found = append(found, path)
		}
		return err
	}))
	if len(found) > 0 != want {
		t.Errorf("the files with the marker are %q; want any: %v", found, want)
	}
}

func TestErase_SQLiteOverwritesFreePages(t *testing.T) {
	t.Parallel()
	d := &deployment{T: t, dir: t.TempDir()}
	d.fillForErasure("sqlite:pawl.db", 10_000) // secure_delete(FAST) would skip the overflow pages
	wantMarker(t, d.dir, true)
	d.eraseMarker()
	wantMarker(t, d.dir, false)
}

func TestErase_ManualRemovesCopiesOnSQLite(t *testing.T) {
	t.Parallel()
	d := &deployment{T: t, dir: t.TempDir()}
	d.fillForErasure("sqlite:pawl.db", 0)
	exec := func(statements ...string) {
		db := must.Value(sql.Open("sqlite", filepath.Join(d.dir, "pawl.db")))
		defer db.Close()
		for _, statement := range statements {
			must.Value(db.ExecContext(t.Context(), statement))
		}
	}
	// Leave a copy in free space, as an older version does.
	exec("CREATE TABLE copy AS SELECT * FROM pawl_operations", "DROP TABLE copy")
	d.eraseMarker()
	wantMarker(t, d.dir, true)
	exec(cleanupStatements(t, "SQLite")...)
	wantMarker(t, d.dir, false)
}

func TestErase_ManualRemovesCopiesOnPostgres(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{"autovacuum": "off"})
	server.Exec(t, "CREATE ROLE owner LOGIN IN ROLE pg_read_all_settings")
	server.Exec(t, "CREATE DATABASE app OWNER owner")
	d := &deployment{T: t, dir: t.TempDir()}
	d.fillForErasure(server.DSN("owner", "app"), 0)
	owner := must.Value(pgx.Connect(t.Context(), server.DSN("owner", "app")))
	defer owner.Close(t.Context())
	var dataDir string
	must.Succeed(t, owner.QueryRow(t.Context(), "SHOW data_directory").Scan(&dataDir))
	must.Value(owner.Exec(t.Context(), "ANALYZE")) // as autovacuum would
	d.eraseMarker()
	server.Exec(t, "CHECKPOINT")
	wantMarker(t, dataDir, true)
	cleanUp := func() {
		for _, statement := range cleanupStatements(t, "PostgreSQL") {
			must.Value(owner.Exec(t.Context(), statement))
		}
		server.Exec(t, "CHECKPOINT") // a copy can still be in memory only
	}
	cleanUp()
	wantMarker(t, dataDir, false)

	t.Log("the samples of a table that is now empty")
	d.run(`for id in g-1 g-2; do pawl issue $id --for ci --kind g --details '{"to": "` + erasedMarker + `"}'; done`)
	must.Value(owner.Exec(t.Context(), "ANALYZE"))
	d.run("for id in g-1 g-2; do pawl run --grant $id --for ci --timeout 5s -- true; pawl erase $id; done")
	server.Exec(t, "ALTER ROLE owner SUPERUSER")
	page := read(t, "../../docs/operating/retention.md")
	must.Value(owner.Exec(t.Context(), regexp.MustCompile("DELETE FROM pg_statistic[^`]*").FindString(page)))
	cleanUp()
	wantMarker(t, dataDir, false)
}
