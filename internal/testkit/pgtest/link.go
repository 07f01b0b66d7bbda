package pgtest

import (
	"os"
	"path/filepath"
	"testing"
)

// A Link is an address that a test points at one server after another, as a failover does with a host name.
// Connections that are open stay with their server.
type Link struct {
	path  string
	first *Server
}

// NewLink returns a Link that leads to a server.
func NewLink(tb testing.TB, to *Server) Link {
	tb.Helper()
	l := Link{path: filepath.Join(to.dir, "link"), first: to}
	l.PointAt(tb, to)
	return l
}

// PointAt leads new connections to another server.
func (l Link) PointAt(tb testing.TB, to *Server) {
	tb.Helper()
	if err := os.Symlink(to.dir, l.path+".new"); err != nil {
		tb.Fatal(err)
	}
	if err := os.Rename(l.path+".new", l.path); err != nil {
		tb.Fatal(err)
	}
}

// DSN returns the connection string of the database postgres, as its superuser.
func (l Link) DSN() string { return EditDSN(l.first.DSN("postgres", "postgres"), "", "host="+l.path) }

// Pooler is like [Server.Pooler] for l.DSN. PgBouncer keeps its clients when the link changes.
func (l Link) Pooler(tb testing.TB) string {
	tb.Helper()
	return l.first.Pooler(tb, l.DSN(), "server_login_retry = 0.1", "[databases]", "postgres = host="+l.path)
}
