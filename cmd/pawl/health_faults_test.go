package main

import (
	"context"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
)

// statementFaults returns a constructor for the faults that one statement injects, and another repairs.
func statementFaults(run func(statement string)) func(cause, inject, repair string) fault {
	return func(cause, inject, repair string) fault {
		return fault{name: inject, cause: cause, inject: func() { run(inject) }, repair: func() { run(repair) }}
	}
}

func sqliteFaults(t *testing.T) (*monitoredStore, []fault) {
	path := filepath.Join(t.TempDir(), "pawl.db")
	m := monitor(t, "sqlite:"+path)
	must.Succeed(m, m.store.Guard(t.Context(), []string{"payout"}))
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)")
	must.Succeed(m, err)
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1)
	var createRules string
	must.Succeed(m, db.QueryRow("SELECT sql FROM sqlite_schema WHERE name = 'pawl_guarded_kinds'").Scan(&createRules))
	bySQL := statementFaults(func(statement string) {
		_, err := db.ExecContext(t.Context(), statement)
		must.Succeed(m, err)
	})
	rename := func(cause, file string) fault {
		return fault{
			name: file + " is gone", cause: cause,
			inject: func() { must.Succeed(m, os.Rename(file, file+".away")) },
			repair: func() { must.Succeed(m, os.Rename(file+".away", file)) },
		}
	}
	return m, []fault{
		bySQL("write lock", "BEGIN IMMEDIATE", "ROLLBACK"),
		bySQL("host's clock", "UPDATE pawl_meta SET clock = clock + 3600000000", "UPDATE pawl_meta SET clock = 1"),
		bySQL("lost the tables pawl_guarded_kinds", "DROP TABLE pawl_guarded_kinds", createRules),
		bySQL("isn't Pawl's",
			"CREATE TRIGGER mine BEFORE INSERT ON pawl_operations BEGIN SELECT raise(ABORT, 'no'); END",
			"DROP TRIGGER mine"),
		bySQL("upgrade Pawl",
			"UPDATE pawl_meta SET timings = json_set(timings, '$.Version', 99)",
			"UPDATE pawl_meta SET timings = json_set(timings, '$.Version', 6)"),
		bySQL("has moved",
			"UPDATE pawl_meta SET timings = json_set(timings, '$.MovedTo', 'elsewhere')",
			"UPDATE pawl_meta SET timings = json_remove(timings, '$.MovedTo')"),
		bySQL("not its identity",
			"CREATE TABLE saved AS SELECT * FROM pawl_meta; DELETE FROM pawl_meta",
			"INSERT INTO pawl_meta SELECT * FROM saved"),
		rename("has no store", path),
		rename("files are missing", path+"-shm"),
	}
}

func postgresTableFaults(t *testing.T) (*monitoredStore, []fault) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	server.Exec(t, pgstore.Migration("pawl")+`
		CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA pawl TO app; GRANT ALL ON ALL TABLES IN SCHEMA pawl TO app;
		CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'`)
	m := monitor(t, server.DSN("app", "postgres"))
	must.Succeed(m, m.store.Guard(t.Context(), []string{"payout"}))
	bySQL := statementFaults(func(statement string) { server.Exec(t, statement) })
	const alter = "ALTER TABLE pawl.operations "
	return m, []fault{
		bySQL("no primary key", alter+"DROP CONSTRAINT operations_pkey", alter+"ADD PRIMARY KEY (id)"),
		bySQL("primary key",
			"ALTER TABLE pawl.requests DROP CONSTRAINT requests_pkey",
			"ALTER TABLE pawl.requests ADD PRIMARY KEY (id)"),
		bySQL("disk is full",
			"CREATE TRIGGER mine BEFORE INSERT ON pawl.operations FOR EACH ROW EXECUTE FUNCTION no_space()",
			"DROP TRIGGER mine ON pawl.operations"),
		bySQL("row-level security", alter+"ENABLE ROW LEVEL SECURITY", alter+"DISABLE ROW LEVEL SECURITY"),
		bySQL("GRANT", "REVOKE INSERT ON pawl.operations FROM app", "GRANT INSERT ON pawl.operations TO app"),
		bySQL("has no tables", "ALTER SCHEMA pawl RENAME TO away", "ALTER SCHEMA away RENAME TO pawl"),
		bySQL("lost the tables guarded_kinds",
			"ALTER TABLE pawl.guarded_kinds RENAME TO away", "ALTER TABLE pawl.away RENAME TO guarded_kinds"),
		bySQL("upgrade Pawl", "UPDATE pawl.meta SET version = 99", "UPDATE pawl.meta SET version = 4"),
		bySQL("has no store",
			"CREATE TABLE saved AS TABLE pawl.meta; DELETE FROM pawl.meta", "INSERT INTO pawl.meta TABLE saved"),
		{
			name: "one caller's operations fail",
			inject: func() {
				server.Exec(t, alter+"ADD CONSTRAINT mine CHECK (kind <> 'mail.send')")
				if m.admit(t.Context()) == nil {
					t.Error("the constraint had no effect")
				}
			},
			repair: func() { server.Exec(t, alter+"DROP CONSTRAINT mine") },
		},
		m.whileRunning("a count hangs", 1, func(ctx context.Context, started func()) {
			conn, err := pgx.Connect(ctx, m.url)
			if err == nil {
				defer conn.Close(t.Context())
				_, err = conn.Exec(ctx, "BEGIN; LOCK pawl.notices")
			}
			m.cannotOpen.Store(true) // Open reads a row of that table
			defer m.cannotOpen.Store(false)
			if err != nil {
				t.Error(err)
			}
			started()
			<-ctx.Done()
		}),
		// More calls wait for a connection than the pool can serve within their timeout.
		m.whileRunning("overload", 50*m.store.(*pgstore.Store).Stats().MaxOpenConnections, m.holdConnections),
	}
}

// whileRunning returns a fault that isn't an outage. It runs work in several goroutines, and takes effect when one of
// them calls started.
func (m *monitoredStore) whileRunning(name string, goroutines int,
	work func(ctx context.Context, started func()),
) fault {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(m.Context())
	inject := func() {
		begun, started := context.WithCancel(ctx)
		defer started()
		for range goroutines {
			running.Go(func() { work(ctx, started) })
		}
		<-begun.Done()
	}
	repair := func() {
		cancel()
		running.Wait()
	}
	return fault{name: name, inject: inject, repair: repair}
}

// holdConnections runs slow transactions, and calls overloaded when the store rejects one.
func (m *monitoredStore) holdConnections(ctx context.Context, overloaded func()) {
	for ctx.Err() == nil {
		err := m.store.(*pgstore.Store).InTx(ctx, func(ctx context.Context, tx pgx.Tx, _ driver.Writer) error {
			_, err := tx.Exec(ctx, "SELECT pg_sleep(0.2)")
			return err
		})
		if err != nil {
			overloaded()
		}
	}
}

func postgresServerFaults(t *testing.T) (*monitoredStore, []fault) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	standby := server.Standby(t)
	role := server.Role(t)
	m := monitor(t, pgtest.EditDSN(server.Database(t, "OWNER", role), role))
	byRole := statementFaults(func(change string) {
		server.Exec(t, "ALTER ROLE "+role+" "+change)
		server.Exec(t, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1", role)
	})
	stop := func(cause string, s *pgtest.Server) fault {
		return fault{name: cause, cause: cause, inject: func() { s.Stop(t) }, repair: func() { s.Restart(t) }}
	}
	return m, []fault{
		stop("check that the server is running", server),
		stop("standby", standby),
		byRole("rejected the connection", "NOLOGIN", "LOGIN"),
		byRole("too many connections", "CONNECTION LIMIT 0", "CONNECTION LIMIT -1"),
		byRole("read-only", "SET default_transaction_read_only = on", "RESET ALL"),
		statementFaults(func(value string) { server.Reload(t, "fsync", value) })("fsync is off", "off", "on"),
	}
}

func mongoFaults(t *testing.T) (*monitoredStore, []fault) {
	server := mongotest.Launcher{TB: t}.StartReplicaSet("set", 1, "--setParameter=enableTestCommands=1").Members[0]
	m := monitor(t, mongotest.URI(server)+"?serverSelectionTimeoutMS=1000")
	byAdmin := statementFaults(func(command string) { server.RetryCommand("%s", command) })
	byCommand := statementFaults(func(text string) {
		var command bson.D
		must.Succeed(m, bson.UnmarshalExtJSON([]byte(text), false, &command))
		must.Succeed(m, m.store.(*mongostore.Store).Database().RunCommand(t.Context(), command).Err())
	})
	failWrites := func(cause, code string) fault {
		const failPoint = `{"configureFailPoint": "failCommand", "mode": `
		return byAdmin(cause,
			failPoint+`"alwaysOn", "data": {"failCommands": ["bulkWrite"], "errorCode": `+code+`}}`, failPoint+`"off"}`)
	}
	addIndex := func(cause, options string) fault {
		return byCommand(cause,
			`{"createIndexes": "pawl", "indexes": [{"name": "mine", "key": {"mine": 1}, `+options+`}]}`,
			`{"dropIndexes": "pawl", "index": "mine"}`)
	}
	return m, []fault{
		failWrites("OutOfDiskSpace", "14031"),
		failWrites("Unauthorized", "13"),
		byAdmin("block", `{"setUserWriteBlockMode": 1, "global": true}`, `{"setUserWriteBlockMode": 1, "global": false}`),
		addIndex("TTL index", `"expireAfterSeconds": 60`),
		addIndex("unique index", `"unique": true, "sparse": true`),
		byCommand("validator",
			`{"collMod": "pawl", "validationLevel": "off"}`, `{"collMod": "pawl", "validationLevel": "strict"}`),
		{name: "the server is down", cause: "MongoDB", inject: server.Kill, repair: server.Start},
	}
}

func sqliteDiskFaults(t *testing.T) (*monitoredStore, []fault) {
	disk := mountSmallDisk(t)
	m := monitor(t, "sqlite:"+filepath.Join(disk, "pawl.db"))
	return m, []fault{m.fillDisk(disk)}
}

func postgresDiskFaults(t *testing.T) (*monitoredStore, []fault) {
	disk := mountSmallDisk(t)
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	m := monitor(t, server.DSN("postgres", "postgres"))
	server.Exec(t, "COPY (SELECT WHERE false) TO PROGRAM 'mkdir "+disk+"/tables'") // as the server's user
	server.Exec(t, "CREATE TABLESPACE small LOCATION '"+disk+"/tables'")
	server.Exec(t, "ALTER TABLE pawl.operations SET TABLESPACE small, SET (autovacuum_enabled = off)")
	for range 500 { // each page keeps a gap that is too small for these rows
		must.Succeed(m, m.admit(t.Context()))
	}
	// Until a vacuum, only one connection may know of a partly filled page. It would still admit operations after the
	// disk is full for the others.
	server.Exec(t, "VACUUM pawl.operations")
	return m, []fault{m.fillDisk(disk)}
}

// mountSmallDisk returns a directory on a file system of 4 MiB.
func mountSmallDisk(t *testing.T) string {
	dir, err := os.MkdirTemp("", "pawl-disk-") // another user may run the database, and couldn't enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(dir) })
	if err := exec.Command("mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", dir).Run(); err != nil {
		t.Skip("only root on Linux can mount a small file system")
	}
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", dir).Run() })
	return dir
}

// fillDisk returns the fault that fills a small disk, and then uses up the space that the store's files still have.
func (m *monitoredStore) fillDisk(dir string) fault {
	filler := filepath.Join(dir, "filler")
	inject := func() {
		if os.WriteFile(filler, make([]byte, 8<<20), 0o600) == nil {
			m.Fatal("the disk isn't full")
		}
		for m.admit(m.Context()) == nil {
		}
	}
	repair := func() { must.Succeed(m, os.Remove(filler)) }
	return fault{name: "full disk", cause: "disk is full", inject: inject, repair: repair}
}
