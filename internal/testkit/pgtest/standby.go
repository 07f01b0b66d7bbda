package pgtest

import (
	"errors"
	"os"
	"testing"
)

// standbyName is the name of a server's standby in synchronous_standby_names.
const standbyName = "standby"

// Standby runs a synchronous streaming standby of the server, which must come from [Start]. It restarts the
// server, which then waits for the standby at each commit.
func (s *Server) Standby(tb testing.TB) *Server {
	tb.Helper()
	// The slot retains the WAL while the standby is down.
	s.Exec(tb, "SELECT pg_create_physical_replication_slot($1, true)", standbyName)
	s.Stop(tb)
	standby, err := newServer(s.major)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { standby.cleanUp(tb) })
	err = errors.Join(copyTree(s.dataPath(), standby.dataPath()),
		os.RemoveAll(standby.dataPath("pg_replslot", standbyName)),
		os.WriteFile(standby.dataPath("standby.signal"), nil, 0o600), chownToServer(standby.dataPath()),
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

// AwaitStandby waits until a synchronous standby is streaming, and so acknowledges commits.
func (s *Server) AwaitStandby(tb testing.TB) {
	tb.Helper()
	s.Await(tb, "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'sync')")
}

// Promote promotes a standby to a primary, whose commits wait for no other standby.
func (s *Server) Promote(tb testing.TB) {
	tb.Helper()
	s.Exec(tb, "SELECT pg_promote()")
	s.Await(tb, "SELECT NOT pg_is_in_recovery()")
}
