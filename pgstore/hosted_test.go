package pgstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// wantText checks that one of the texts has a word.
func wantText(t *testing.T, texts []string, word string) {
	t.Helper()
	if !strings.Contains(strings.Join(texts, "\n"), word) {
		t.Errorf("%q doesn't say %q", texts, word)
	}
}

// TestDurableStorage: a server without fsync works only for an instance that has the declaration [A3].
func TestDurableStorage(t *testing.T) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{"fsync": "off", "full_page_writes": "off"})
	role := server.Role(t)
	dsn := pgtest.EditDSN(server.Database(t, "OWNER", role), role)
	for _, p := range []*fixture{newFixture(t, dsn), newFixture(t, server.Pooler(t, dsn))} {
		s := p.open(t, Options{}, "pawl_durable_storage=true")
		wantError(t, executeTx(t, s)(execFunc("")), "")
		exerciseStore(t, s)
		facts, err := s.Check(t.Context())
		wantError(t, err, "")
		wantText(t, facts.Declared, "the storage keeps each commit, with fsync off")
		for _, parameters := range [][]string{nil, {"pawl_durable_storage=false"}} {
			_, err = p.tryOpen(t, Options{}, parameters...)
			if wantError(t, err, driver.ErrMisconfigured, "fsync is off",
				"pawl_durable_storage=true"); strings.Contains(fmt.Sprint(err), "ALTER SYSTEM") {
				t.Errorf("the error suggests what hosted databases don't allow: %v", err)
			}
		}
		_, err = p.tryOpen(t, Options{}, "pawl_durable_storage=neon")
		wantError(t, err, driver.ErrMisconfigured, "use true or false")
	}
}

// TestRowSecurity: the role has all rights, so the advice is about row security. The owner isn't affected.
func TestRowSecurity(t *testing.T) {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	owner, app := server.Role(t), server.Role(t)
	p := newFixture(t, pgtest.EditDSN(server.Database(t, "OWNER", owner), owner))
	p.open(t, Options{})
	p.exec(t, "GRANT USAGE ON SCHEMA @@ TO "+app+"; GRANT ALL ON ALL TABLES IN SCHEMA @@ TO "+app)
	instance := &fixture{dsn: pgtest.EditDSN(p.dsn, app), schema: p.schema}
	running := instance.open(t, Options{})
	for _, table := range []string{"meta", "operations", "grants", "entries"} {
		p.exec(t, "ALTER TABLE @@."+table+" ENABLE ROW LEVEL SECURITY")
		p.open(t, Options{})
		_, openErr := instance.tryOpen(t, Options{})
		_, purgeErr := running.Purge(t.Context(), 1)
		for _, err := range []error{openErr, purgeErr} {
			if wantError(t, err, driver.ErrMisconfigured, table,
				"DISABLE ROW LEVEL SECURITY"); strings.Contains(fmt.Sprint(err), "GRANT") {
				t.Errorf("the error asks for rights that the role has: %v", err)
			}
		}
		p.exec(t, "ALTER TABLE @@."+table+" DISABLE ROW LEVEL SECURITY")
	}
	exerciseStore(t, running)
}

// TestChangedPassword: new connections use the current password, or the last one if it can't be read.
func TestChangedPassword(t *testing.T) {
	t.Setenv("PGPASSWORD", "")
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	role, file := server.Role(t, "SUPERUSER"), filepath.Join(t.TempDir(), "pgpass")
	server.Exec(t, "COPY (VALUES ('local all postgres trust'), ('local all all scram-sha-256')) TO '"+
		mustParseDSN(t, server.DSN(role, role)).Host+"/data/pg_hba.conf'")
	server.Restart(t)
	save := func(password string) { wantError(t, os.WriteFile(file, []byte("*:*:*:*:"+password), 0o600), "") }
	read := func(context.Context) (string, error) {
		text, err := os.ReadFile(file)
		return strings.TrimLeft(string(text), "*:"), err
	}
	p := newFixture(t, server.DSN(role, "postgres"))
	_, err := p.tryOpen(t, Options{Password: read})
	wantError(t, err, driver.ErrMisconfigured, file)
	for parameter, o := range map[string]Options{"password=ignored": {Password: read}, "passfile=" + file: {}} {
		server.Exec(t, "ALTER ROLE "+role+" PASSWORD 'first'")
		save("first")
		s := p.open(t, o, parameter)
		server.Exec(t, "ALTER ROLE "+role+" PASSWORD 'second'")
		wantRejected(t, s, keyedOp(s), driver.ErrNotConfirmed, "the login was rejected")
		save("second")
		mustAdmit(t, s, keyedOp(s))
		save("")
		s.pool.Reset()
		mustAdmit(t, s, keyedOp(s))
		wantError(t, os.Remove(file), "")
		s.pool.Reset()
		mustAdmit(t, s, keyedOp(s))
	}
}

// TestStrayCharacterInNameCreatesNoSecondStore: however people and editors save the name of a database or
// schema, it never becomes a second store [A1].
func TestStrayCharacterInNameCreatesNoSecondStore(t *testing.T) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	server.Exec(t, "CREATE DATABASE shop")
	dsn := func(database string) string { return server.DSN("postgres", url.PathEscape(database)) }
	rename := func(from, to string) {
		server.Exec(t, "ALTER DATABASE "+pgx.Identifier{from}.Sanitize()+" RENAME TO "+pgx.Identifier{to}.Sanitize())
	}
	wantError(t, opentest.Close(Create(t.Context(), dsn("shop"), nil)), "")
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for _, stray := range " \t\r\n\"'”\u00a0\u200b\ufeff" {
		form, character := pick("%[1]s%[2]c", "%[2]c%[1]s", "%[2]c%[1]s%[2]c"), fmt.Sprintf("%U", stray)
		wantError(t,
			opentest.Close(Create(t.Context(), dsn("shop"), &Options{Schema: fmt.Sprintf(form, "pawl", stray)})),
			driver.ErrMisconfigured, character)
		// libpq ignores a last space.
		if err := Migrate(t.Context(), dsn("shop")+"&sslmode=disable"+string(stray), nil); err != nil {
			wantError(t, err, driver.ErrMisconfigured, character)
		}
		saved := fmt.Sprintf(form, pick("shop", "my shop", "bob's", "données"), stray)
		wantError(t, Migrate(t.Context(), dsn(saved), nil), driver.ErrMisconfigured, "does not exist", character)
		if stray == '\r' || stray == '\n' {
			continue // not every server allows them in the name of a database
		}
		rename("shop", saved)
		wantError(t, opentest.Close(Create(t.Context(), dsn(saved), &Options{Schema: "empty"})),
			driver.ErrMisconfigured,
			"has no store", character)
		wantError(t, Migrate(t.Context(), dsn(saved), nil), "")
		facts, err := Inspect(t.Context(), dsn(saved), nil)
		wantError(t, err, "")
		wantText(t, facts.Warnings, character)
		rename(saved, "shop")
	}
}
