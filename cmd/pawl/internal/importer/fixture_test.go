package importer_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/importer"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/csvexport"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

var alice, bob = pawl.Caller{Principal: "alice"}, pawl.Caller{Principal: "bob"}

// A backup has the URLs of two stores, and a function that creates the second as a copy of the first.
type backup struct {
	original, restored string
	take               func()
}

func sqliteBackup(t *testing.T) backup {
	from, to := t.TempDir(), t.TempDir()
	return backup{
		original: "sqlite:" + filepath.Join(from, "pawl.db"),
		restored: "sqlite:" + filepath.Join(to, "pawl.db"),
		take:     func() { must.Succeed(t, os.CopyFS(to, os.DirFS(from))) },
	}
}

func postgresBackup(t *testing.T) backup {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	b := backup{original: server.Database(t), restored: server.Database(t)}
	b.take = func() {
		tools, dump := pgtest.BinDir(pgtest.NewestVersion(t)), filepath.Join(t.TempDir(), "dump")
		runTool(t, tools, "pg_dump", "--format=custom", "--schema=pawl", "--file", dump, b.original)
		runTool(t, tools, "pg_restore", "--dbname", b.restored, dump)
	}
	return b
}

func mongoBackup(t *testing.T) backup {
	server := "mongodb://" + mongotest.Launcher{TB: t}.StartReplicaSet("set", 1).Members[0].Address
	b := backup{original: server + "/original", restored: server + "/restored"}
	b.take = func() {
		tools, archive := mongotest.ToolsDir(t), "--archive="+filepath.Join(t.TempDir(), "dump")
		runTool(t, tools, "mongodump", archive, b.original)
		runTool(t, tools, "mongorestore", archive, "--nsFrom=original.*", "--nsTo=restored.*", server)
	}
	return b
}

func runTool(t *testing.T, dir, name string, args ...string) {
	if out, err := exec.CommandContext(t.Context(), filepath.Join(dir, name), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// openCopies returns two copies of a SQLite store. fill adds what they share, and can be nil.
func openCopies(t *testing.T, fill func(driver.Store)) (original, restored driver.Store) {
	b := sqliteBackup(t)
	store := enginetest.Open(t, b.original)
	if fill != nil {
		fill(store)
	}
	must.Succeed(t, store.Close())
	b.take()
	return enginetest.Open(t, b.original), enginetest.Open(t, b.restored)
}

func newStore(tb testing.TB) driver.Store { return enginetest.Open(tb, enginetest.SQLite.NewURL(tb)) }

func newGate(t *testing.T, s driver.Store, handlers ...pawl.Handler) *pawl.Gate {
	config := &pawl.Config{Passive: true, Verifier: plainTokens{}, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(t.Context(), s, config, handlers...))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	return gate
}

func exportOf(t *testing.T, s driver.Store) string {
	var file bytes.Buffer
	session := access.Direct(t.Context(), s, access.DirectOptions{User: "operator"})
	must.Value(csvexport.WriteOperations(t.Context(), &file, session.Operations, admin.Filter{}))
	return file.String()
}

// importFile imports a file with --ids-never-reused. It checks that a dry run predicts the report, and that a second
// import changes nothing [U5].
func importFile(t *testing.T, s driver.Store, file string, kinds ...string) importer.Report {
	t.Helper()
	run := func(dryRun bool) importer.Report {
		options := importer.Options{Kinds: kinds, IDsNeverReused: true, DryRun: dryRun}
		report, err := importer.Run(t.Context(), s, []byte(file), options)
		must.Succeed(t, err)
		return report
	}
	predicted, report := run(true), run(false)
	if !reflect.DeepEqual(predicted, report) {
		t.Errorf("the dry run reports %+v, and the import %+v", predicted, report)
	}
	readAuditLog := func() any { // an entry precedes any write
		entries, _, err := admin.Log(t.Context(), s, admin.LogFilter{Limit: 1})
		must.Succeed(t, err)
		return entries
	}
	before := readAuditLog()
	if again := run(false); again.Added+again.Updated > 0 || !reflect.DeepEqual(readAuditLog(), before) {
		t.Errorf("the second import writes, and reports %+v", again)
	}
	return report
}

type payment struct{ N int }

func (payment) Kind() string { return "pay" }

// The details of payment{1} and payment{2}, as CSV cells.
const details1, details2 = `"{""N"":1}"`, `"{""N"":2}"`

func requestWithKey(key string) pawl.Request {
	return pawl.Request{Under: pawl.Key(key), Caller: alice, Intent: payment{1}}
}

// A performer is a handler without a lookup.
type performer func(pawl.Call[payment]) pawl.Outcome

func (p performer) Perform(_ context.Context, c pawl.Call[payment]) (pawl.Outcome, error) {
	return p(c), nil
}

func returning(outcome pawl.Outcome) pawl.Handler {
	return pawl.Handle(performer(func(pawl.Call[payment]) pawl.Outcome { return outcome }))
}

// execute submits a key to a gate whose calls have the given outcome.
func execute(t *testing.T, s driver.Store, key string, outcome pawl.Outcome) pawl.Operation {
	t.Helper()
	op, err := newGate(t, s, returning(outcome)).Execute(t.Context(), requestWithKey(key))
	if op.ID == "" {
		t.Fatal(err)
	}
	return op
}

func deduplication() timings.Provider {
	return timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
	}
}

// plainTokens verifies the grants of an outside issuer whose tokens are their claims, as JSON.
type plainTokens struct{}

func (v plainTokens) Verify(_ context.Context, token string) (driver.SignedGrant, error) {
	return v.Read(token)
}

func (plainTokens) Read(token string) (g driver.SignedGrant, err error) {
	err = json.Unmarshal([]byte(token), &g)
	return g, err
}
