package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// The test runs commands and a server on a database without fsync, and changes its password.
func TestHostedDatabaseAllowsPasswordRotation(t *testing.T) {
	t.Parallel()
	database := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{"fsync": "off"})
	role := database.Role(t, "PASSWORD 'first'")
	store := pgtest.EditDSN(database.Database(t, "OWNER", role), role, "pawl_durable_storage=true", "pool_max_conns=2")
	database.Exec(t, `DO $$ BEGIN EXECUTE format('COPY (VALUES (%L), (%L)) TO %L',
		'local all postgres trust', 'local all all scram-sha-256', current_setting('hba_file')); END $$`)
	database.Restart(t)
	d := &deployment{T: t, dir: t.TempDir()}
	const token = "the-token-of-the-operator"
	d.write("token", token)
	d.write("password", "first\n")
	d.write("pawl.yaml", fmt.Sprintf(`{store: %q, store_password_file: password, listen: "127.0.0.1:0",
  credentials: {ops: {token_file: token, principal: ops, rights: [operate]}}}`, store))
	d.start()
	if out := d.run("pawl check"); !strings.Contains(out, "the storage keeps each commit") {
		t.Errorf("check doesn't show the declaration:\n%s", out)
	}
	if out := d.run("pawl bench --time 50ms"); strings.Contains(out, "SQLSTATE") {
		t.Errorf("bench can't remove its store:\n%s", out)
	}

	database.Exec(t, "ALTER ROLE "+role+" PASSWORD 'second'")
	d.write("password", "second\r\n")
	database.Restart(t)
	for tries := 0; d.get(t.Context(), http.DefaultClient, "/v1/operations", token) != http.StatusOK; tries++ {
		if tries == 10 { // each old connection fails once
			t.Fatal("the server doesn't connect with the new password")
		}
	}
}

// pawl check reports a missing table and changes nothing. pawl migrate adds it, if it can't have held a rule.
func TestMigrateAddsMissingTables(t *testing.T) {
	t.Parallel()
	database := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("token", "the-token-of-the-operator")
	d.write("pawl.yaml",
		fmt.Sprintf("{store: %q, credentials: {ops: {token_file: token, principal: ops, rights: [operate]}}}",
			database.DSN("postgres", "postgres")))
	d.run("pawl migrate --create")
	database.Exec(t, "DROP TABLE pawl.notices")
	for range 2 {
		d.runFailing("pawl check", "the tables notices are missing; run pawl migrate")
	}
	d.run("pawl migrate; pawl check")
}
