package pgstore

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// unusualSettings returns unusual values of all settings that a session can have, as the server lists them.
// The third field is empty if a role can have the setting.
func unusualSettings(t *testing.T, dsn string) (all [][3]string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	rows, err := conn.Query(t.Context(), `
SELECT name, unnest(CASE vartype
         WHEN 'bool' THEN ARRAY[CASE setting WHEN 'on' THEN 'off' ELSE 'on' END]
         WHEN 'enum' THEN array_remove(enumvals, setting)
         WHEN 'string' THEN ARRAY[]::text[]
         ELSE ARRAY[CASE WHEN unit = 'ms' THEN '1000' WHEN setting = min_val THEN max_val ELSE min_val END] END),
       CASE WHEN context LIKE '%backend' THEN 'no' ELSE '' END
  FROM pg_settings
 WHERE context IN ('user', 'superuser', 'backend', 'superuser-backend')
   AND name !~ '^(log|debug|trace|vacuum|post_auth_delay)'
   AND name NOT IN ('transaction_deferrable', 'transaction_isolation', 'transaction_read_only') -- not of a session
 ORDER BY name`)
	if err != nil {
		t.Fatal(err)
	}
	all, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (s [3]string, err error) {
		return s, row.Scan(&s[0], &s[1], &s[2])
	})
	if err != nil {
		t.Fatal(err)
	}
	return append(all, [][3]string{
		{"client_encoding", "LATIN1", ""},
		{"client_encoding", "SQL_ASCII", ""},
		{"DateStyle", "German, DMY", ""},
		{"TimeZone", "Asia/Tokyo", ""},
		{"search_path", "public, pg_catalog", ""},
		{"search_path", "", ""},
		{"timezone_abbreviations", "India", ""},
		{"lc_messages", "C", ""},
		{"statement_timeout", "1h", ""},
		{"lock_timeout", "1", ""},
	}...)
}

// TestCase_CA22_EachSetting opens a store with each setting at an unusual value, from the connection string
// and from the role. Either the full guarantee holds, or Open refuses and names the setting [A11].
func TestCase_CA22_EachSetting(t *testing.T) {
	eachVersion(t, func(t *testing.T, major int, dsn string) {
		p := newFixture(t, dsn)
		baseline := p.open(t, Options{})
		server := pgtest.SharedServer(t, major)
		role := server.Role(t, "SUPERUSER")
		refused := map[string]bool{}
		for i, s := range unusualSettings(t, dsn) {
			name, value := s[0], s[1]
			known := slices.ContainsFunc(pawlSettings(major*10000, 0), func(n setting) bool { return n.name == name })
			if !known && major != pgtest.NewestVersion(t) {
				continue // there are hundreds, and the versions hardly differ
			}
			if name == "standard_conforming_strings" && !allowsNonstandardStrings(major) {
				continue
			}
			what := name + " = " + value
			if s[2] == "" && (known || i%2 == 0) {
				p.exec(t, fmt.Sprintf("ALTER ROLE %s SET %s = '%s'", role, name, value))
				p.checkSetting(t, what+" of the role", name, baseline, refused, pgtest.EditDSN(dsn, role))
				p.exec(t, fmt.Sprintf("ALTER ROLE %s RESET ALL", role))
				if !known {
					continue
				}
			}
			escaped := strings.NewReplacer(" ", `\ `).Replace(value)
			p.checkSetting(t, what+" in the connection string", name, baseline, refused,
				pgtest.EditDSN(dsn, role, "options=-c "+name+"="+escaped))
		}
		var got []string
		for name := range refused {
			got = append(got, name)
		}
		slices.Sort(got)
		if diff := cmp.Diff([]string{
			"default_transaction_read_only",
			"session_replication_role",
			"zero_damaged_pages",
		}, got); diff != "" {
			t.Errorf("the settings that Open refuses (-want +got):\n%s", diff)
		}
	})
}

// checkSetting opens a store and uses it beside another one, or checks that Open names the setting.
func (p *fixture) checkSetting(t *testing.T, what, name string, baseline *Store, refused map[string]bool, dsn string) {
	t.Helper()
	s, err := opentest.OpenOrCreate(t.Context(), Open, Create, dsn, &Options{Schema: p.schema})
	if err != nil {
		if driver.ClassOf(err) != driver.ErrMisconfigured || !strings.Contains(err.Error(), strings.ToLower(name)) {
			t.Errorf("%s: Open returned %v", what, err)
		}
		if refused != nil {
			refused[name] = true
		} else {
			t.Errorf("%s: Open returned %v", what, err)
		}
		return
	}
	defer s.Close()
	n := grantedOp(t, baseline)
	n.Use.Name, n.Caller.Principal = "é", "Ωmega" // other bytes than those of the grant
	if _, ok, err := s.Admit(t.Context(), n); ok || err != nil {
		t.Errorf("%s: another grant was admitted = %v, error = %v", what, ok, err)
	}
	n = keyedOp(s)
	n.Caller.Principal, n.Caller.Scopes, n.Intent.Details = "Añá 日本 🎫", []string{"é"}, `{"a":"\\ 'é' $1"}`
	o, ok, err := s.Admit(t.Context(), n)
	if !ok || err != nil {
		t.Errorf("%s: admitted = %v, error = %v", what, ok, err)
		return
	}
	if _, again, err := baseline.Admit(t.Context(), n); again || err != nil {
		t.Errorf("%s: admitted again = %v, error = %v", what, again, err)
	}
	if ok, err := s.Report(t.Context(), successReport(o)); !ok || err != nil {
		t.Errorf("%s: reported = %v, error = %v", what, ok, err)
	}
	here, err := s.Find(t.Context(), n.ID)
	if err != nil || here.Operation == nil {
		t.Errorf("%s: found %v, error = %v", what, here.Operation, err)
		return
	}
	there, err := baseline.Find(t.Context(), n.ID)
	if diff := cmp.Diff(there.Operation, here.Operation); diff != "" || err != nil ||
		here.Operation.Caller.Principal != n.Caller.Principal {
		t.Errorf("%s: the same operation is another one (error = %v):\n%s", what, err, diff)
	}
}

// TestSessionsGetTuningSettings: sessions have the settings that only prevent outages and slowness, whatever
// the role has.
func TestSessionsGetTuningSettings(t *testing.T) {
	s := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).open(t, Options{},
		"options=-c jit=on -c idle_session_timeout=1h -c idle_in_transaction_session_timeout=0")
	var got string
	err := s.pool.QueryRow(t.Context(),
		`SELECT concat_ws(' ', current_setting('jit'), current_setting('idle_session_timeout'),
		current_setting('idle_in_transaction_session_timeout'))`).Scan(&got)
	if want := "off 0 5s"; got != want || err != nil {
		t.Errorf("the settings are %q, want %q; error = %v", got, want, err)
	}
}

// TestFunctionsInSearchPathHaveNoEffect: functions with the same names as the server's, in a schema of the
// search_path, have no effect [A4, A11].
func TestFunctionsInSearchPathHaveNoEffect(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	p.open(t, Options{})
	p.exec(t, "CREATE FUNCTION @@.statement_timestamp() RETURNS timestamptz LANGUAGE sql "+
		"AS $$SELECT timestamptz '1999-12-31'$$")
	s := p.open(t, Options{}, "options=-c search_path="+p.schema+",pg_catalog")
	if o := mustAdmit(t, s, keyedOp(s)); o.CreatedAt.Year() < 2000 {
		t.Errorf("the operation was created at %v", o.CreatedAt)
	}
}

// TestEncodingFailureIsAnInternalError: what the driver can't encode is an internal error, and no outage.
func TestEncodingFailureIsAnInternalError(t *testing.T) {
	s := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).open(t, Options{})
	_, err := s.TakeOver(t.Context(), driver.Stalled{Limit: math.MaxInt}, addTakeover)
	wantError(t, err, "", "the driver rejected")
}

// TestFsyncOffWhileRunning: no later admission is confirmed, because a crash could lose it.
func TestFsyncOffWhileRunning(t *testing.T) { // [A3]
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	p := newFixture(t, server.Database(t))
	s := p.open(t, Options{})
	mustAdmit(t, s, keyedOp(s))
	for _, name := range []string{"fsync", "full_page_writes"} {
		server.Reload(t, name, "off")
		wantRejected(t, s, keyedOp(s), driver.ErrMisconfigured, name)
		server.Reload(t, name, "on")
	}
	mustAdmit(t, s, keyedOp(s))
}

// TestCheckWrites: a store that can be read but not written isn't ready.
func TestCheckWrites(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{Timings: timings.Timings{AdmissionBound: 2 * time.Second}})
	var before string
	p.query(t, &before, "SELECT xmax::text FROM @@.meta")
	if f, err := s.Check(t.Context()); err != nil || len(f.Problems) > 0 {
		t.Fatalf("%+v, %v", f, err)
	}
	const committed = "SELECT count(*) FROM @@.meta " +
		"WHERE xmax::text <> $1 AND pg_xact_status(xmax::text::xid8) = 'committed'"
	if p.count(t, committed, before) != 1 {
		t.Error("Check committed no write")
	}
	p.holdLock(t, "LOCK TABLE @@.meta IN EXCLUSIVE MODE") // allows only reads
	_, err := s.Check(t.Context())
	wantError(t, err, driver.ErrUnavailable)
}

// TestCheckLeavesNoRowVersions: while a long transaction is open, every admission would have to read past each of them.
func TestCheckLeavesNoRowVersions(t *testing.T) {
	eachVersion(t, func(t *testing.T, _ int, dsn string) {
		p := newFixture(t, dsn)
		s := p.open(t, Options{})
		p.holdLock(t, "SELECT pg_current_xact_id()") // no vacuum can remove what is deleted from now on
		const position = "SELECT ctid::text FROM @@.meta"
		var before, after string
		p.query(t, &before, position)
		for range 20 {
			wantError(t, errorOf(s.Check(t.Context())), "")
		}
		p.query(t, &after, position)
		if after != before {
			t.Errorf("the row of meta has moved from %s to %s", before, after)
		}
	})
}
