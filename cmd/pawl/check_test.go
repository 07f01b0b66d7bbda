package main

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// wantExit runs a command on a store, and checks its exit code and the words in its output.
func wantExit(t *testing.T, store, line string, code int, words ...string) {
	t.Helper()
	c := command(t, t.TempDir(), append(strings.Fields(line), "--store", store)...)
	var out strings.Builder
	c.Stdout, c.Stderr = &out, &out
	_ = c.Run() // the exit code is checked below
	if got := c.ProcessState.ExitCode(); got != code {
		t.Errorf("pawl %s ended with %d, want %d:\n%s", line, got, code, &out)
	}
	for _, word := range words {
		if !strings.Contains(out.String(), word) {
			t.Errorf("pawl %s doesn't say %q:\n%s", line, word, &out)
		}
	}
}

const admitKey = "task admit --key order-17 --for ci --details {} --kind k"

// No command reports a store as healthy if its rows were written with another secret.
func TestCheck_DetectsChangedSecret(t *testing.T) { // [A2]
	t.Parallel()
	path := filepath.Join(t.TempDir(), "pawl.db")
	store := "sqlite:" + path
	wantExit(t, store, "migrate --create", 0)
	wantExit(t, store, admitKey, 0)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "UPDATE pawl_meta SET secret = randomblob(32)"); err != nil {
		t.Fatal(err)
	}
	wantExit(t, store, "check", 78, "PROBLEM", "secret")
	wantExit(t, store, "migrate", 78, "the migration is complete", "secret")
}

func TestCheck_WarnsOfRejectedCredentials(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "pawl.db")
	store := "sqlite:" + path
	wantExit(t, store, "migrate --create", 0)
	wantExit(t, store, admitKey, 0)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const reason = "the HTTP status 401; an operator must correct the credentials, which needs no restart"
	if _, err := db.ExecContext(t.Context(), "UPDATE pawl_operations SET reason = ?", reason); err != nil {
		t.Fatal(err)
	}
	wantExit(t, store, "check", 0, "the provider's credentials for", "write a valid secret")
}

func TestCheck_DetectsPostgresProblems(t *testing.T) {
	t.Parallel()
	primary := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	standby, store := primary.Standby(t), primary.DSN("postgres", "postgres")
	wantExit(t, store, "migrate --create --replicated --adopt-timings ReplicationWaitBound=1s", 0)
	wantExit(t, store, admitKey, 0)
	wantExit(t, store, "check", 0)

	standby.Stop(t)
	wantExit(t, store, "check", 4, "PROBLEM", "can't admit", "waits for a standby")
	standby.Restart(t)
	primary.AwaitStandby(t)
	wantExit(t, store, "check", 0)

	primary.Exec(t, "DELETE FROM pawl.meta")
	for _, line := range []string{"migrate", "migrate --create", "check", "serve --dev --listen 127.0.0.1:0"} {
		wantExit(t, store, line, 78, "restore a backup")
	}
}

func TestCheck_DetectsMongoDBWriteFailures(t *testing.T) {
	t.Parallel()
	server := mongotest.Launcher{TB: t}.StartReplicaSet("set", 1, "--setParameter=enableTestCommands=1").Members[0]
	store := mongotest.URI(server)
	wantExit(t, store, "migrate --create", 0)
	for code, name := range map[int]string{13: "Unauthorized", 14031: "OutOfDiskSpace"} {
		server.RetryCommand(`{"configureFailPoint": "failCommand", "mode": "alwaysOn",
			"data": {"failCommands": ["bulkWrite"], "errorCode": %d}}`, code)
		wantExit(t, store, "check --json", 78, `"problems": [`, name)
	}
}
