package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestMovePage(t *testing.T) {
	t.Parallel()
	d := newGuideDir(t)
	target := "'" + pgtest.NewDatabase(t) + "'"
	d.run("pawl migrate --create; pawl run --key k --details {} --kind mail.send --for ci -- true")
	move := blocksIn(t, "operating/move-to-postgres.md", "sh")[0]
	for range 2 {
		d.run(strings.Replace(move, "postgres://pawl@db.example.com/pawl", target, 1))
	}
	d.run("! pawl check")
	if listed := d.run("pawl operations --store " + target); !strings.Contains(listed, "mail.send") {
		t.Errorf("the operation didn't arrive:\n%s", listed)
	}
}

func TestMigrate_InvalidMoveCreatesNoStore(t *testing.T) {
	t.Parallel()
	target := pgtest.NewDatabase(t)
	file := "sqlite:" + filepath.Join(t.TempDir(), "pawl.db")
	wantExit(t, target, "migrate --from=", 2, "sqlite:PATH")
	wantExit(t, target, "migrate --from pawl.db", 2, "sqlite:PATH")
	wantExit(t, target, "migrate --print --from "+file, 2, "--print")
	wantExit(t, target, "migrate --replicated --from "+file, 2, "separately")
	wantExit(t, file, "migrate --from "+file, 2, "only to PostgreSQL")
	wantExit(t, target, "migrate --from "+file, 78, "--from must be an existing store")
	wantExit(t, target, "check", 78, "has no store")
}

func TestMigrate_ReportsWhatOnlyTheOwnerCanAdd(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	role := server.Role(t)
	owner := server.Database(t)
	wantExit(t, owner, "migrate --create", 0, "The store is ready")
	conn, err := pgx.Connect(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	grants := strings.ReplaceAll(blocksIn(t, "reference/postgres.md", "sql")[0], "TO app", "TO "+role)
	if _, err := conn.Exec(t.Context(), grants+"DROP INDEX pawl.requests_kind"); err != nil {
		t.Fatal(err)
	}
	wantExit(t, pgtest.EditDSN(owner, role), "migrate", 0, "but is incomplete: ", "(requests_kind)")
	wantExit(t, owner, "migrate", 0, "The store is ready")
}
