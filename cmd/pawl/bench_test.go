package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestBench_RemovesItsSQLiteStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := benchCommand{
		storeFlags: storeFlags{Store: "sqlite:" + filepath.Join(dir, "pawl.db")},
		Time:       50 * time.Millisecond,
	}
	if err := c.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the command left %v, %v", left, err)
	}
}

func TestBench_RemovesItsPostgresSchema(t *testing.T) {
	t.Parallel()
	dsn := pgtest.Start(t, pgtest.NewestVersion(t), nil).Database(t)
	c := benchCommand{storeFlags: storeFlags{Store: dsn}, Time: 50 * time.Millisecond}
	if err := c.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var left int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'pawl%'").
		Scan(&left); err != nil || left > 0 {
		t.Errorf("the command left %d schemas, %v", left, err)
	}
}
