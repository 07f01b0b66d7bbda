package pgtest

import (
	"errors"
	"os"
	"testing"
)

// standbyName is the name of a server's standby in synchronous_standby_names.
const standbyName = "standby"

// Standby runs a streaming standby of a server that belongs to the test. The server restarts for it, and
// then waits for the standby at each commit.
func (s *Server) Standby(tb testing.TB) *Server {
	tb.Helper()
	s.Exec(tb, "SELECT pg_create_physical_replication_slot($1, true)", standbyName) // keeps the log while the standby is down
	s.Stop(tb)
	standby, err := newServer(s.major)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { standby.cleanUp(tb) })
	err = errors.Join(copyTree(s.data(), standby.data()), os.RemoveAll(standby.data("pg_replslot", standbyName)),
		os.WriteFile(standby.data("standby.signal"), nil, 0o600), own(standby.data()),
		standby.configure(map[string]string{
			"primary_conninfo":            "host=" + s.dir + " user=postgres application_name=" + standbyName,
			"primary_slot_name":           standbyName,
			"wal_retrieve_retry_interval": "100ms",
		}))
	if err != nil {
		tb.Fatal(err)
	}
	s.Restart(tb)
	standby.Restart(tb)
	s.Reload(tb, "synchronous_standby_names", standbyName)
	s.AwaitStandby(tb)
	return standby
}

// AwaitStandby returns when the standby confirms commits.
func (s *Server) AwaitStandby(tb testing.TB) {
	tb.Helper()
	s.Await(tb, "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'sync')")
}

// Promote makes a standby a primary, which waits for no other standby.
func (s *Server) Promote(tb testing.TB) {
	tb.Helper()
	s.Exec(tb, "SELECT pg_promote()")
	s.Await(tb, "SELECT NOT pg_is_in_recovery()")
}
