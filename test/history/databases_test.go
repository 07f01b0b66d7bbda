package history

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

// database is a store, with direct access for the test.
type database struct {
	store        driver.Store
	url          string
	readCount    func() int64             // how much the database has read so far
	checkpoint   func()                   // if set, runs before each measurement
	noise        int64                    // how much two runs of one call can differ, in the same unit
	insertCopies func(copies []rowCopier) // inserts a copy of an action's rows for each rowCopier

	seeksOldPeriods bool // the store has an index for driver.RequestFilter.Resubmitted
}

func discardLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

// shortRetention makes the whole history overdue, as after an operator has shortened the retention.
func shortRetention() timings.Timings {
	return timingstest.Generous(timings.Timings{
		MaxGrantLifetime: 2 * time.Hour,
		RetainOperations: 36 * time.Hour,
		// An operation stalls after ten intervals. If that happened between two measurements, they would differ.
		RecoveryInterval: 10 * time.Minute,
	})
}

// rowCopier turns the values of an action's rows into those of another, older action.
type rowCopier struct {
	original, id uuid.UUID
	name         string // replaces originalName
	age          time.Duration
	isToolCall   bool
}

// originalName is in the ID and the details of the action that is copied.
const originalName = "original"

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

func (a rowCopier) apply(value any) any {
	switch v := value.(type) {
	case string:
		v = strings.ReplaceAll(v, originalName, a.name)
		if a.isToolCall {
			v = strings.ReplaceAll(v, "credit.create", "mcp.read")
		}
		if !strings.HasPrefix(v, `{"ID"`) { // only a request's record contains its ID and its times
			return v
		}
		return timestamp.ReplaceAllStringFunc(strings.Replace(v, a.original.String(), a.id.String(), 1), func(
			text string,
		) string {
			at, _ := time.Parse(time.RFC3339, text)
			if at.IsZero() {
				return text
			}
			return at.Add(-a.age).Format(time.RFC3339Nano)
		})
	case time.Time:
		return v.Add(-a.age)
	case int64:
		if time.Since(time.UnixMicro(v)).Abs() < 48*time.Hour { // SQLite and MongoDB store times as numbers
			return v - a.age.Microseconds()
		}
	case [16]byte:
		return [16]byte(a.id)
	case []byte:
		if string(v) == string(a.original[:]) {
			return a.id[:]
		}
	case bson.Binary:
		return bson.Binary{Subtype: v.Subtype, Data: a.apply(v.Data).([]byte)}
	case bson.A:
		return bson.A(a.applyAll(v))
	case bson.D:
		copied := make(bson.D, len(v))
		for i, e := range v {
			copied[i] = bson.E{Key: e.Key, Value: a.apply(e.Value)}
		}
		return copied
	}
	return value
}

func (a rowCopier) applyAll(values []any) []any {
	copied := make([]any, len(values))
	for i, v := range values {
		copied[i] = a.apply(v)
	}
	return copied
}

func tables() []string { return []string{"operations", "grants", "requests"} }

// onSQLite counts the pages that this process and its children have read from files.
func onSQLite(t *testing.T) database {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip("only Linux counts the bytes that a process reads")
	}
	path := filepath.Join(t.TempDir(), "pawl.db")
	store, err := sqlitestore.Create(t.Context(), path,
		&sqlitestore.Options{Timings: shortRetention(), Logger: discardLogger()})
	must.Succeed(t, err)
	read := func() (bytes int64) {
		text, err := os.ReadFile("/proc/self/io")
		must.Succeed(t, err)
		_, err = fmt.Sscanf(string(text), "rchar: %d", &bytes)
		must.Succeed(t, err)
		return bytes / 4096
	}
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)&_pragma=cache_size(-200000)&_txlock=immediate")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = db.Close() })
	// An automatic checkpoint reads up to 1,000 pages, which would count against the call that triggers it.
	checkpoint := func() {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for busy := true; busy; { // the server's health probe can be running a checkpoint too
			var logged, copied int
			must.Succeed(t, db.QueryRowContext(ctx, "PRAGMA wal_checkpoint(RESTART)").Scan(&busy, &logged, &copied))
		}
	}
	add := func(copies []rowCopier) {
		for _, table := range tables() {
			copySQLiteRow(t, db, "pawl_"+table, copies)
		}
	}
	return database{
		store: store, url: "sqlite:" + path, readCount: read, checkpoint: checkpoint, noise: 400, insertCopies: add,
	}
}

func copySQLiteRow(t *testing.T, db *sql.DB, table string, copies []rowCopier) {
	tx, err := db.BeginTx(t.Context(), nil)
	must.Succeed(t, err)
	columns := 0
	must.Succeed(t, tx.QueryRowContext(t.Context(), "SELECT count(*) FROM pragma_table_info(?)", table).Scan(&columns))
	row, targets := make([]any, columns), make([]any, columns)
	for i := range row {
		targets[i] = &row[i]
	}
	must.Succeed(t, tx.QueryRowContext(t.Context(), "SELECT * FROM "+table+" WHERE id = ?", copies[0].original[:]).
		Scan(targets...))
	insert, err := tx.PrepareContext(t.Context(),
		"INSERT INTO "+table+" VALUES (?"+strings.Repeat(", ?", columns-1)+")")
	must.Succeed(t, err)
	for _, a := range copies {
		_, err := insert.ExecContext(t.Context(), a.applyAll(row)...)
		must.Succeed(t, err)
	}
	must.Succeed(t, tx.Commit())
}

// onPostgreSQL counts the buffers that statements have read.
func onPostgreSQL(t *testing.T) database {
	server := pgtest.Start(t, pgtest.NewestVersion(t),
		map[string]string{"shared_preload_libraries": "pg_stat_statements", "autovacuum": "off"})
	dsn := server.Database(t)
	store, err := pgstore.Create(t.Context(), dsn, &pgstore.Options{Timings: shortRetention(), Logger: discardLogger()})
	must.Succeed(t, err)
	conn, err := pgx.Connect(t.Context(), pgtest.EditDSN(dsn, "postgres"))
	must.Succeed(t, err)
	exec := func(sql string) {
		_, err := conn.Exec(t.Context(), sql)
		must.Succeed(t, err)
	}
	exec("CREATE EXTENSION pg_stat_statements")
	read := func() (buffers int64) {
		const sql = "SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements(false)"
		must.Succeed(t, conn.QueryRow(t.Context(), sql).Scan(&buffers))
		return buffers
	}
	add := func(copies []rowCopier) {
		for _, table := range tables() {
			rows, err := conn.Query(t.Context(), "SELECT * FROM pawl."+table+" WHERE id = $1", copies[0].original)
			must.Succeed(t, err)
			var columns []string
			for _, field := range rows.FieldDescriptions() {
				columns = append(columns, field.Name)
			}
			row, err := pgx.CollectExactlyOneRow(rows, func(r pgx.CollectableRow) ([]any, error) { return r.Values() })
			must.Succeed(t, err)
			_, err = conn.CopyFrom(t.Context(), pgx.Identifier{"pawl", table}, columns,
				pgx.CopyFromSlice(len(copies), func(i int) ([]any, error) { return copies[i].applyAll(row), nil }))
			must.Succeed(t, err)
		}
		exec("VACUUM ANALYZE")
	}
	return database{store: store, url: dsn, readCount: read, noise: 300, insertCopies: add}
}

// onMongoDB counts the documents and index keys that queries have examined.
func onMongoDB(t *testing.T) database {
	if !needtest.Long() {
		t.Skip("filling MongoDB takes more than a minute; make long does it, with PAWL_LONG=1")
	}
	primary := mongotest.Launcher{TB: t}.StartReplicaSet("set", 1).Members[0]
	uri := mongotest.URI(primary)
	store, err := mongostore.Create(t.Context(), uri,
		&mongostore.Options{Timings: shortRetention(), Logger: discardLogger()})
	must.Succeed(t, err)
	read := func() int64 {
		counts := primary.RetryCommand(`{"serverStatus": 1}`).Lookup("metrics", "queryExecutor").Document()
		return counts.Lookup("scanned").AsInt64() + counts.Lookup("scannedObjects").AsInt64()
	}
	var row bson.D // is read only once, because the measured jobs add notifications to it
	add := func(copies []rowCopier) {
		rows := primary.Client.Database(store.Database().Name()).Collection("pawl")
		if row == nil {
			id := bson.Binary{Subtype: bson.TypeBinaryUUID, Data: copies[0].original[:]}
			must.Succeed(t, rows.FindOne(t.Context(), bson.D{{Key: "_id", Value: id}}).Decode(&row))
		}
		documents := make([]any, len(copies))
		for i, a := range copies {
			documents[i] = a.apply(row)
		}
		_, err := rows.InsertMany(t.Context(), documents, options.InsertMany().SetBypassDocumentValidation(true))
		must.Succeed(t, err)
	}
	// the planner tries several indexes
	return database{store: store, url: uri, readCount: read, noise: 1500, insertCopies: add}
}
