package pgstore

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// rejectingConn returns a connection to a pooler that responds to the startup message with an error.
func rejectingConn(t *testing.T, code, message string) net.Conn {
	client, server := net.Pipe()
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() {
		defer server.Close()
		backend := pgproto3.NewBackend(server, server)
		if _, err := backend.ReceiveStartupMessage(); err == nil {
			backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: message})
			_ = backend.Flush() // the client may have given up
		}
	})
	return client
}

func TestRejectedConnections(t *testing.T) {
	for _, c := range []struct {
		code, message string
		waits         bool
		atStartup     driver.Class
	}{
		{code: "XX000", message: "Max client connections reached", waits: true, atStartup: driver.ErrUnavailable},
		{code: "08P01", message: "any wording", waits: true, atStartup: driver.ErrUnavailable},
		{code: "53300", waits: true, atStartup: driver.ErrUnavailable},
		{code: "57P03", atStartup: driver.ErrUnavailable},
		{code: "28P01", atStartup: driver.ErrMisconfigured},
		{code: "08P01", message: "no such user", atStartup: driver.ErrMisconfigured},
	} {
		config := must.Value(pgx.ParseConfig("postgres://app@127.0.0.1/app?sslmode=disable"))
		config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
			return rejectingConn(t, c.code, c.message), nil
		}
		_, err := pgx.ConnectConfig(t.Context(), config)
		if mayBeConnectionLimit(err) != c.waits {
			t.Errorf("%v: waiting should be %t", err, c.waits)
		}
		wantError(t, explainConnectError(err, config), c.atStartup)
	}
}

func TestCallsWaitIfAPoolerRejectsMoreConnections(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if full.Load() {
			return rejectingConn(t, "XX000", "Max client connections reached"), nil
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	s := newFixture(t, pgtest.NewDatabase(t)).open(t, Options{dial: dial}, "pool_max_conns=8")
	mustAdmit(t, s, keyedOp(s))
	full.Store(true)
	var callers sync.WaitGroup
	for range 16 {
		callers.Go(func() {
			wantError(t, s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, _ driver.Writer) error {
				_, err := tx.Exec(ctx, "SELECT pg_sleep(0.01)")
				return err
			}), "")
		})
	}
	callers.Wait()
}
