package bench

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/sqlitestore"
)

// BenchmarkConsole compares each page on 10,000 and on 1,000,000 operations.
func BenchmarkConsole(b *testing.B) {
	b.Run("postgres", func(b *testing.B) {
		server := start(b)
		comparePages(b, "PostgreSQL", func(n int) pageTimer {
			dsn := server.Database(b)
			s, err := pgstore.Open(b.Context(), dsn, &pgstore.Options{Logger: bench.Warnings()})
			check(b, err)
			return pagesOn(b, s, "pgx", dsn, n, strings.NewReplacer("@.", "pawl.", "@id", "gen_random_uuid()", "@at", "now() - (@n - n) * interval '10 ms'",
				"@before", "SELECT", "@after", "VACUUM ANALYZE; CHECKPOINT"))
		})
	})
	b.Run("sqlite", func(b *testing.B) {
		comparePages(b, "SQLite", func(n int) pageTimer {
			path := filepath.Join(onDisk(b), "pawl.db")
			s, err := sqlitestore.Open(b.Context(), path, nil)
			check(b, err)
			return pagesOn(b, s, "sqlite", path, n, strings.NewReplacer("@.", "pawl_", "@id", "randomblob(16)", "@at", fmt.Sprint(time.Now().UnixMicro(), " - (@n - n) * 10000"),
				"@before", "PRAGMA cache_size = -1000000", "@after", "PRAGMA wal_checkpoint(TRUNCATE)"))
		})
	})
}

// fillForPages adds operations with their grants. The oldest 20 wait for a person, and the next 20 are marked.
func fillForPages(b *testing.B, s driver.Store, engine, dsn string, n int, dialect *strings.Replacer) {
	progress("filling a store with %d operations", n)
	b.Cleanup(func() { _ = s.Close() })
	db, err := sql.Open(engine, dsn)
	check(b, err)
	defer db.Close()
	for statement := range strings.SplitSeq(dialect.Replace(`@before;
		WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < @n)
		INSERT INTO @.operations (id, issuer, namespace, name, kind, details, identity_provider, tenant, principal, scopes, generation,
			created_at, status, settled_at, marks, reason, settled_by, fence, takeovers, standing, permitted, entries)
		SELECT @id, '`+s.Identity().Realm+`', 'acme', 'ticket-' || n, 'credit.create', '{"account":"A-' || n || '","amount":"250.00"}', '', 'acme', 'alice', '', '',
			@at, CASE WHEN n > 20 THEN 60 ELSE 30 END, CASE WHEN n > 20 THEN @at END, CASE WHEN n BETWEEN 21 AND 40 THEN 2 ELSE 0 END, '', '', 2, 0, 1, 0, 0
		FROM numbers;
		INSERT INTO @.grants SELECT id, issuer, namespace, name, 'bob', '', tenant, principal, kind, details, created_at, created_at, 0 FROM @.operations;
		@after`), ";") {
		_, err := db.ExecContext(b.Context(), strings.ReplaceAll(statement, "@n", fmt.Sprint(n)))
		check(b, err)
	}
}

type payout struct{ Amount string }

func (payout) Kind() string { return "payout.send" }

// pageTimer measures one page. The parameter "as" names the reader's tenant.
type pageTimer func(address string) time.Duration

func pagesOn(b *testing.B, s driver.Store, engine, dsn string, n int, dialect *strings.Replacer) pageTimer {
	gate, err := pawl.New(b.Context(), s, &pawl.Config{Passive: true, Logger: bench.Warnings()})
	check(b, err)
	desk, err := approvals.New(b.Context(), gate, approvals.Rule{Kind: payout{}.Kind()})
	check(b, err)
	_, _ = desk.Ask(b.Context(), approvals.Request{ID: "asked", For: pawl.Caller{Principal: "alice", Tenant: "acme"}, Intent: payout{"1.00"}})
	api, err := service.New(b.Context(), gate, service.Tokens{}.Authenticate, &service.Options{Approvals: desk})
	check(b, err)
	api.Stop()                                  // it would check the store during the measurement
	fillForPages(b, s, engine, dsn, n, dialect) // a new gate would notice that the IDs are random
	c, err := console.New(api, console.Options{URL: "/", User: func(r *http.Request) (service.Credential, error) {
		return service.Credential{
			Caller: pawl.Caller{Principal: "bob", Tenant: "acme"}, Rights: []service.Right{service.Approve, service.Operate},
			Limits: pawl.Limits{Tenants: r.URL.Query()["as"]},
		}, nil
	}})
	check(b, err)
	waiting, err := s.Operations(b.Context(), driver.Filter{Statuses: []driver.Status{driver.NeedsReconciliation}})
	check(b, err)
	ids := strings.NewReplacer("REQUEST", rules.GrantOperationID(s.Identity(), "acme", "asked").String(), "OPERATION", waiting.Items[0].ID.String())
	return func(address string) time.Duration {
		w, begun := httptest.NewRecorder(), time.Now()
		if c.ServeHTTP(w, httptest.NewRequest("GET", ids.Replace(address), nil)); w.Code != http.StatusOK {
			b.Fatalf("%s has the status %d", address, w.Code)
		}
		return time.Since(begun)
	}
}

func comparePages(b *testing.B, engine string, filled func(n int) pageTimer) {
	const passes = 21
	small, large := filled(10_000), filled(1_000_000)
	lines := []string{"| page, on " + engine + " | 10,000 operations | 1,000,000 operations | ratio |", "|---|---|---|---|"}
	for _, p := range [][2]string{
		{"Inbox", "/"},
		{"Requests", "/requests"},
		{"One request", "/requests/REQUEST"},
		{"Operations", "/operations"},
		{"Operations that need a person", "/operations?view=person"},
		{"A search without a match", "/operations?q=nothing"},
		{"A filter without a match", "/operations?view=failed"},
		{"A tenant without operations", "/operations?as=globex"},
		{"One operation", "/operations/OPERATION"},
		{"Unused approvals", "/approvals"},
		{"Health", "/health"},
	} {
		var few, many []time.Duration
		for range passes {
			few, many = append(few, small(p[1])), append(many, large(p[1]))
		}
		median := func(all []time.Duration) float64 { return slices.Sorted(slices.Values(all))[passes/2].Seconds() * 1000 }
		ratio := median(many) / median(few)
		lines = append(lines, fmt.Sprintf("| %s | %.1f ms | %.1f ms | %.2f |", p[0], median(few), median(many), ratio))
		if ratio > 2 {
			b.Errorf("%s takes %.2f times as long", p[0], ratio)
		}
	}
	write(b, "console on "+engine, lines...)
}
