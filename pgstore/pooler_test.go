package pgstore

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// TestCase_CA15_Pooler uses a store through PgBouncer in transaction mode, while other clients change the
// settings of the same sessions. Everything works, without any configuration [A11].
func TestCase_CA15_Pooler(t *testing.T) {
	eachVersion(t, func(t *testing.T, major int, dsn string) {
		server := pgtest.SharedServer(t, major)
		p := newFixture(t, dsn)
		pooled := &fixture{dsn: server.Pooler(t, dsn, "default_pool_size = 3"), schema: p.schema}
		stores := make([]*Store, 8)
		var opening sync.WaitGroup
		for i := range stores { // at the same time, so that their transactions meet in each other's sessions
			opening.Go(func() {
				var err error
				if stores[i], err = pooled.tryOpen(t, longTimeout(),
					"default_query_exec_mode="+[]string{"cache_statement", "simple_protocol"}[i%2]); err != nil {
					t.Error(err)
					return
				}
				exerciseStore(t, stores[i])
			})
		}
		opening.Wait()
		if t.Failed() {
			return
		}
		if f, err := stores[0].Check(t.Context()); err != nil || len(f.Warnings) != 1 {
			t.Errorf("the check has the warnings %q, error = %v; want one about the pooler", f.Warnings, err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var otherClient sync.WaitGroup
		otherClient.Go(func() { dirtySessions(ctx, t, pooled.dsn) })
		for range 20 {
			n := grantedOp(t, stores[0])
			var won atomic.Int32
			var racers sync.WaitGroup
			for i := range 12 {
				racers.Go(func() {
					_, ok, err := stores[i%len(stores)].Admit(t.Context(), n)
					if err != nil {
						t.Error(err)
					}
					if ok {
						won.Add(1)
					}
				})
			}
			racers.Wait()
			if won.Load() != 1 {
				t.Fatalf("%d racers were admitted, want 1", won.Load())
			}
			if err := stores[1].InTx(t.Context(), admitIn(keyedOp(stores[1]))); err != nil {
				t.Error(err)
			}
		}
		stop()
		otherClient.Wait()
	})
}

// dirtySessions changes the settings of a pooler's sessions, as a careless client of the same pooler does.
func dirtySessions(ctx context.Context, t *testing.T, dsn string) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close(context.Background())
	for ctx.Err() == nil {
		for _, sql := range []string{
			"SET synchronous_commit = off", "SET default_transaction_isolation = serializable",
			"SET client_min_messages = error",
			"SET statement_timeout = 0", "SET search_path = public", "SET row_security = on",
		} {
			if _, err := conn.Exec(context.WithoutCancel(ctx), sql, pgx.QueryExecModeSimpleProtocol); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestCase_CA15_Refused: what a pooler doesn't let pass is refused at the start, with the reason.
func TestCase_CA15_Refused(t *testing.T) {
	major := pgtest.NewestVersion(t)
	server := pgtest.SharedServer(t, major)
	dsn := server.Database(t)
	_, err := Create(t.Context(), server.Pooler(t, dsn, "pool_mode = statement"), nil)
	wantError(t, err, driver.ErrMisconfigured, "use the pool mode transaction or session")
	_, err = Open(t.Context(), pgtest.EditDSN(server.Pooler(t, dsn), "", "synchronous_commit=on"), nil)
	wantError(t, err, driver.ErrMisconfigured, "unsupported startup parameter: synchronous_commit")
}

// TestPoolerRefusesLogin: PgBouncer has one code for all errors. Waiting doesn't help if it refuses the login.
func TestPoolerRefusesLogin(t *testing.T) {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	dsn := pgtest.EditDSN(server.Database(t), server.Role(t, "PASSWORD 'right'"), "password=right")
	for _, method := range []string{"scram-sha-256", "plain"} {
		pooled := server.Pooler(t, dsn, "auth_type = "+method)
		for _, wrong := range []string{
			pgtest.EditDSN(pooled, "", "password=wrong"), pgtest.EditDSN(pooled, "no_such_role"),
		} {
			_, err := Open(t.Context(), wrong, nil)
			wantError(t, err, driver.ErrMisconfigured, "the pooler rejected the login")
		}
	}
}
