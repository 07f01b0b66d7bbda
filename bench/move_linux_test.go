package bench

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkMove moves a million approved actions, each with its request and grant, from SQLite to PostgreSQL.
func BenchmarkMove(b *testing.B) {
	const actions, memoryLimitMB = 1_000_000, 200
	binary, dir := releasedtest.BuildCurrent(b), b.TempDir()
	pawl := func(args ...string) *os.ProcessState {
		c := exec.CommandContext(b.Context(), binary, args...)
		c.Dir = dir
		c.Env = []string{"PAWL_CONFIG=pawl.yaml"}
		if out, err := c.CombinedOutput(); err != nil {
			b.Fatalf("%s: %v\n%s", c, err, out)
		}
		return c.ProcessState
	}
	const config = `
store: sqlite:pawl.db
credentials: {app: {token_file: unused.token, principal: app, rights: [execute]}}
strict_kinds: false
approvals: [{kind: refund, free: true}]`
	must.Succeed(b, os.WriteFile(filepath.Join(dir, "pawl.yaml"), []byte(config), 0o600))
	pawl("migrate", "--create")
	pawl("ask", "ticket-1", "--for", "alice", "--kind", "refund", "--details", `{"amount":"5.00","currency":"USD"}`)
	pawl("run", "--grant", "ticket-1", "--for", "alice", "--", "/bin/true")
	path := filepath.Join(dir, "pawl.db")
	copyAction(b, path, actions-1)
	file, err := os.Stat(path)
	must.Succeed(b, err)

	target := startPostgres(b).Database(b)
	began := time.Now()
	process := pawl("migrate", "--from", "sqlite:pawl.db", "--store", target)
	peakMB := process.SysUsage().(*syscall.Rusage).Maxrss >> 10
	writeSection(b, "move", fmt.Sprintf("%d approved actions (%d MB) moved in %v, with at most %d MB of memory.",
		actions, file.Size()>>20, time.Since(began).Round(time.Second), peakMB))
	if peakMB >= memoryLimitMB {
		b.Errorf("the move needed %d MB", peakMB)
	}
}

// copyAction adds n older copies of a SQLite store's only action, under random IDs.
func copyAction(b *testing.B, path string, n int) {
	db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(OFF)&_pragma=synchronous(OFF)&_pragma=cache_size(-20000)")
	must.Succeed(b, err)
	defer db.Close()
	script := fmt.Sprintf(`CREATE TEMP TABLE copies AS
		WITH RECURSIVE n(age) AS (SELECT %d UNION ALL SELECT age - 1 FROM n WHERE age > 1)
		SELECT age, randomblob(16) AS new_id FROM n;`, n)
	for table, created := range map[string]string{
		"pawl_operations": "created_at", "pawl_grants": "issued_at", "pawl_requests": "asked_at",
	} {
		var others string
		const query = "SELECT group_concat(name) FROM pragma_table_info(?) WHERE name NOT IN ('id', ?)"
		must.Succeed(b, db.QueryRowContext(b.Context(), query, table, created).Scan(&others))
		script += fmt.Sprintf(`CREATE TEMP TABLE original AS SELECT * FROM %[1]s;
			INSERT INTO %[1]s (id, %[2]s, %[3]s) SELECT new_id, %[2]s - age, %[3]s FROM original, copies;
			DROP TABLE original;`, table, created, others)
	}
	_, err = db.ExecContext(b.Context(), script+"PRAGMA journal_mode = WAL")
	must.Succeed(b, err)
}
