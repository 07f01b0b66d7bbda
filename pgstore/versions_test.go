package pgstore

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// These tests cover what newer versions of PostgreSQL and PgBouncer do, without needing those versions.

// A planner can't skip a call whose value the client receives.
func TestSettingsAreReturnedByTheirStatement(t *testing.T) { // [A3, A11]
	eachVersion(t, func(t *testing.T, _ int, dsn string) {
		settings := []setting{{name: "lock_timeout", value: "7000"}, {name: syncCommitSetting, value: "on"}}
		p := newFixture(t, dsn)
		const want = "{7s,on}"
		if p.count(t, "SELECT count(*) WHERE ("+setConfigExpr(settings, "true")+")::text = '"+want+"'") != 1 {
			t.Errorf("the expression's value isn't %s", want)
		}
	})
}

// PostgreSQL 19 evaluates a null test without its operand if it can prove the result.
func TestNoSideEffectIsInsideANullTest(t *testing.T) { // [A3, A11]
	nullTest := regexp.MustCompile(`(set_config|pg_advisory\w+|FOR KEY SHARE).*\bIS (NOT )?(NULL|UNKNOWN|DISTINCT)`)
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, _, via *fixture) {
		s := via.open(t, Options{})
		s.replicated = true
		s.buildStatements()
		statements := append(slices.Collect(maps.Values(s.sql)),
			s.setPawlSettings.sql, s.setUserSettings.sql, s.userTxSQL.verifyAndRestore, Migration("pawl"))
		for _, sql := range statements {
			if found := nullTest.FindString(sql); found != "" {
				t.Errorf("the planner can skip a side effect in: %s", found)
			}
		}
	})
}

// behindOverridingPooler returns p behind a PgBouncer that turns off the read-only default in each new session.
func behindOverridingPooler(t *testing.T, server *pgtest.Server, p *fixture) *fixture {
	t.Helper()
	config := mustParseDSN(t, p.dsn)
	entry := fmt.Sprintf("%s = host=%s auth_user=postgres connect_query='SET %s = off'",
		config.Database, config.Host, readOnlySetting)
	return &fixture{dsn: server.Pooler(t, p.dsn, "[databases]", entry), schema: p.schema}
}

// PgBouncer 1.26 sets the value that it remembers from its first session.
func TestPoolerCannotMakeAReadOnlyDatabaseWritable(t *testing.T) { // [A1, A14]
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	for name, write := range firstWrites() {
		t.Run(name, func(t *testing.T) {
			p := newFixture(t, server.Database(t))
			via := behindOverridingPooler(t, server, p)
			s := via.open(t, longTimeout())
			n := grantedOp(t, s)

			// The store's connection to the pooler stays open, so only the write itself can notice.
			p.setDefault(t, readOnlySetting+" = on")
			_, err := via.tryOpen(t, longTimeout())
			wantError(t, err, driver.ErrMisconfigured, readOnlySetting)
			wantError(t, Migrate(t.Context(), via.dsn, nil), driver.ErrMisconfigured, readOnlySetting)
			wantError(t, write(t.Context(), s, n), driver.ErrNotConfirmed, "read-only")
			wantReadOnlyErrors(t, s, n)

			p.setDefault(t, readOnlySetting+" = off")
			mustAdmit(t, s, n)
		})
	}
}

func TestReadOnlySessionStaysReadOnly(t *testing.T) { // [A14]
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, _, via *fixture) {
		var readOnly atomic.Bool
		s := via.open(t, Options{AfterConnect: func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, fmt.Sprintf("SET %s = %t", readOnlySetting, readOnly.Load()))
			return err
		}})
		readOnly.Store(true)
		s.pool.Reset()
		wantError(t, perform(t.Context(), s, keyedOp(s), execFunc("")), driver.ErrNotConfirmed, "read-only")
	}, "default_pool_size = 1")
}

func TestUntestedVersionOpensWithAWarning(t *testing.T) {
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	for major, want := range map[int]int{storekit.NewestTestedPostgres: 0, storekit.NewestTestedPostgres + 1: 1} {
		var log strings.Builder
		options := Options{
			Schema: p.schema,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
			editSQL: strings.NewReplacer(
				"current_setting('server_version_num')", fmt.Sprintf("'%d0009'", major)).Replace,
		}
		p.edit = options.editSQL
		s := p.open(t, options)
		mustAdmit(t, s, keyedOp(s))
		facts, err := Inspect(t.Context(), p.dsn, &options)
		must.Succeed(t, err)
		warning := fmt.Sprint("untested on PostgreSQL ", major)
		if strings.Count(log.String(), warning) != want || len(facts.Warnings) != want || len(facts.Problems) > 0 {
			t.Errorf("version %d: want %d warnings, got %+v and the log:\n%s", major, want, facts, &log)
		}
	}
}
