package pgstore

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// TestOperatorsSessionSettingsArePreserved: a transaction keeps what the operator gives each session, and still
// undoes what its function hides.
func TestOperatorsSessionSettingsArePreserved(t *testing.T) {
	const sessionSQL = "SET app.tenant = acme; SET work_mem = 777"
	major := pgtest.NewestVersion(t)
	server := pgtest.SharedServer(t, major)
	ways := map[string]func(*fixture) string{"connect_query": func(p *fixture) string {
		c := mustParseDSN(t, p.dsn)
		return server.Pooler(t, p.dsn, "default_pool_size = 1",
			"[databases]",
			fmt.Sprintf("%s = host=%s auth_user=postgres connect_query='%s'", c.Database, c.Host, sessionSQL))
	}}
	if major >= 17 {
		ways["a login trigger"] = func(p *fixture) string {
			p.exec(t, "CREATE FUNCTION give() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN "+sessionSQL+
				"; END$$; CREATE EVENT TRIGGER give ON login EXECUTE FUNCTION give()")
			return p.dsn
		}
	}
	for way, setUp := range ways {
		p := newFixture(t, server.Database(t))
		s := (&fixture{dsn: setUp(p), schema: p.schema}).open(t, Options{}, "pool_max_conns=2")
		p.exec(t, requireDurableSQL+`; CREATE TABLE credits (n int);
CREATE PROCEDURE hidden() LANGUAGE plpgsql AS $$BEGIN SET synchronous_commit = off; SET work_mem = 99;
	SET IntervalStyle = iso_8601; SET ROLE pg_monitor; END$$`)
		execute, before := executeTx(t, s), sessionState(t, s)
		for _, sql := range []string{
			"UPDATE credits\nSET n = 1",
			"SET LOCAL app.tenant = other",
			"SELECT set_config('app.tenant', 'other', true)",
			"CALL hidden()",
		} {
			wantError(t, execute(execFunc(sql)), "")
			failed := execute(execFunc(sql + "; SELECT 1/0"))
			if after := sessionState(t, s); failed == nil || after != before || !strings.Contains(after, "acme") {
				t.Errorf("with %s, after %s: the session is %q, want %q", way, sql, after, before)
			}
		}
	}
}

func TestHiddenCatalog(t *testing.T) {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	p, role := newFixture(t, server.Database(t)), server.Role(t)
	p.exec(t, "REVOKE SELECT ON pg_settings FROM public; CREATE SCHEMA @@ AUTHORIZATION "+role)
	s := (&fixture{dsn: pgtest.EditDSN(p.dsn, role), schema: p.schema}).open(t, Options{}, "pool_max_conns=2")
	wantError(t, executeTx(t, s)(execFunc("SET synchronous_commit = off")), "")
	mustAdmit(t, s, keyedOp(s))
}

// TestPoolerResets is the advice in doc.go for custom settings that Pawl can't see.
func TestPoolerResets(t *testing.T) {
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, Options{}, "pool_max_conns=2")
		p.exec(t, "CREATE PROCEDURE hidden() LANGUAGE sql AS 'SET app.tenant = acme'")
		before := sessionState(t, s)
		wantError(t, executeTx(t, s)(execFunc("CALL hidden()")), "")
		if after := sessionState(t, s); after != before {
			t.Errorf("the session is %q, want %q", after, before)
		}
	}, "default_pool_size = 1", "server_reset_query_always = 1")
}

// TestReloadDuringFunction: a pooler's session keeps following the server's configuration.
func TestReloadDuringFunction(t *testing.T) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	via := &fixture{dsn: server.Pooler(t, server.Database(t), "default_pool_size = 1"), schema: "pawl"}
	execute := executeTx(t, via.open(t, Options{Timings: timings.Timings{AdmissionBound: time.Hour}}))
	wantError(t, execute(func(context.Context, pgx.Tx) error { server.Reload(t, "work_mem", "77kB"); return nil }), "")
	wantError(t, execute(execFunc("SELECT 1 / (current_setting('work_mem') = '77kB')::int")), "")
}

// TestTriggerDefersAgain is the advice in doc.go.
func TestTriggerDefersAgain(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	p.exec(t, `CREATE TABLE credits (); CREATE TABLE heads (id int PRIMARY KEY); CREATE TABLE lines (id int REFERENCES heads INITIALLY DEFERRED);
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS
	$$BEGIN SET CONSTRAINTS lines_id_fkey DEFERRED; INSERT INTO lines VALUES (1); INSERT INTO heads VALUES (1); RETURN NULL; END$$;
CREATE CONSTRAINT TRIGGER book AFTER INSERT ON credits INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION book()`)
	wantError(t, executeTx(t, p.open(t, Options{}))(execFunc("INSERT INTO credits DEFAULT VALUES")), "")
}

// refusingTx is a program's own store, which replaces InTx.
type refusingTx struct{ *Store }

func (refusingTx) InTx(context.Context, func(context.Context, pgx.Tx, driver.Writer) error) error {
	return driver.ErrRefused
}

func TestWrapperKeepsItsInTx(t *testing.T) {
	s := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).open(t, Options{})
	wantError(t, executeTx(t, refusingTx{s})(execFunc("")), driver.ErrRefused)
}
