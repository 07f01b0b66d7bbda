package released

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// A storeState is what a release has enabled in a store. Each one includes the earlier ones.
type storeState int

const (
	withoutRules storeState = iota
	withRules
	withQuotas
	withPause
)

func (s storeState) String() string { return []string{"no rule", "rules", "quotas", "paused"}[s] }

func (s storeState) config() string {
	const auto = "up_to: 20.00 USD, free: true"
	switch s {
	case withoutRules:
		return plainConfig
	case withRules:
		return approvalsConfig
	}
	return strings.Replace(approvalsConfig, auto, auto+", per_day: 6", 1)
}

// statesOf returns the states in which a release's stores are migrated.
func statesOf(release releasedtest.Release) []storeState {
	switch release {
	case releasedtest.V01:
		return []storeState{withoutRules}
	case releasedtest.V02:
		return []storeState{withRules}
	case releasedtest.V111, releasedtest.V112, releasedtest.Previous:
		return []storeState{withoutRules, withQuotas, withPause}
	}
	return []storeState{withQuotas}
}

// TestMigrationKeepsEveryRow has a release of each layout write stores on SQLite, PostgreSQL, and MongoDB, and stop.
// Those from 1.11 on write stores without a rule, with quotas, and with a pause. The working tree migrates them,
// compares every row, and finishes their open work.
//
// Versions 0.4 and 1.0 run only with PAWL_LONG=1. PAWL_TEST_RELEASES can list other commits to use instead, from
// version 0.3 on.
func TestMigrationKeepsEveryRow(t *testing.T) { // [A18]
	needBinaries(t)
	current := releasedtest.BuildCurrent(t)
	test := func(t *testing.T, release releasedtest.Release) {
		t.Parallel()
		v := versions{release: release, current: current}
		v.released = releasedtest.Build(t, releasedtest.Source(t, release))
		for _, state := range statesOf(release) {
			for _, engine := range enginetest.Durable() {
				if engine == enginetest.MongoDB && release == releasedtest.V01 {
					continue
				}
				t.Run(fmt.Sprint(state, " on ", engine), func(t *testing.T) {
					t.Parallel()
					store := engine.NewURL(t)
					v.testMigration(t, state, store, store)
				})
			}
			t.Run(fmt.Sprint(state, " as another role"), func(t *testing.T) {
				t.Parallel()
				server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
				owner := server.Database(t)
				v.testMigration(t, state, owner, pgtest.EditDSN(owner, server.Role(t)))
			})
		}
	}
	commits := strings.Fields(needtest.Getenv("PAWL_TEST_RELEASES"))
	if len(commits) == 0 {
		releasedtest.RunSince(t, releasedtest.V01, test)
	}
	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) { test(t, releasedtest.Release(commit)) })
	}
}

// testMigration has the release fill the store at ownerURL. The working tree then uses appURL, which is the same store.
func (v versions) testMigration(t *testing.T, state storeState, ownerURL, appURL string) {
	dir := deploy(t, v.released, ownerURL, state.config())
	older := serve(t, v.released, dir)
	seedKeys(t, older)
	seen := ""
	if state >= withRules {
		seen = seedRequests(t, older, "old-")
	}
	if state == withPause {
		output(t, command(t, dir, v.released, "pause", "sms.send", "--reason", "incident", "--config", "pawl.yaml"))
	}
	must.Succeed(t, older.stop())
	before := dumpStore(t, ownerURL)

	if v.needsMigration() {
		v.checkCommandsAskForMigration(t, dir)
	}
	if diff := cmp.Diff(before, dumpStore(t, ownerURL)); diff != "" {
		t.Fatalf("a command has changed the store (-before +after):\n%s", diff)
	}

	v.migrateAs(t, dir, ownerURL, appURL)
	after := dumpStore(t, ownerURL)
	for _, row := range before {
		if !slices.Contains(after, row) {
			t.Errorf("the migration has changed or lost this row: %s", row)
		}
	}

	write(t, dir, "pawl.yaml", strings.Replace(read(t, dir, "pawl.yaml"), ownerURL, appURL, 1))
	newer := serve(t, v.current, dir)
	finishKeys(t, newer)
	if state >= withRules {
		finishRequests(t, newer, "old-", seen)
	}
	if state >= withQuotas {
		want := map[int]int{http.StatusOK: 5, http.StatusAccepted: 7}
		if diff := cmp.Diff(want, askConcurrently(12, "burst", autoAmount, newer)); diff != "" {
			t.Errorf("with 5 quota slots left, the responses by status (-want +got):\n%s", diff)
		}
	}
	held := newer.send("/v1/tasks", keyRequest("sms.send", "new", `"start": true`))
	if isHeld := held.code != http.StatusCreated; isHeld != (state == withPause) {
		t.Errorf("a new action of the kind that can be paused gets %v", held)
	}
}

// needsMigration reports whether the release's stores have another layout than the working tree's.
func (v versions) needsMigration() bool { return v.release != releasedtest.Previous }

func (v versions) checkCommandsAskForMigration(t *testing.T, dir string) {
	for _, line := range []string{"check", "operations", "serve", "run --kind k --key 1 --details {} --for a -- true"} {
		args := strings.Fields(line)
		c := command(t, dir, v.current, slices.Insert(args, 1, "--config", "pawl.yaml")...)
		out, err := c.Output()
		if err == nil || !strings.Contains(fmt.Sprint(string(out), c.Stderr), "pawl migrate") {
			t.Fatalf("before the migration, pawl %s ended with %v: %s%s", line, err, out, c.Stderr)
		}
	}
}

// migrateAs migrates a store as the owner, after checking that the application's role is told to.
func (v versions) migrateAs(t *testing.T, dir, ownerURL, appURL string) {
	migrate := func(store string) []string { return []string{"migrate", "--store", store} }
	if appURL == ownerURL {
		output(t, command(t, dir, v.current, migrate(ownerURL)...))
		return
	}
	grantPrivileges := func() {
		db := must.Value(sql.Open("pgx", ownerURL))
		defer db.Close()
		role := must.Value(url.Parse(appURL)).User.Username()
		must.Value(db.ExecContext(t.Context(), "GRANT USAGE ON SCHEMA pawl TO "+role+"; "+
			"GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA pawl TO "+role))
	}
	grantPrivileges()
	if !v.needsMigration() {
		return
	}
	c := command(t, dir, v.current, migrate(appURL)...)
	if err := c.Run(); err == nil || !strings.Contains(fmt.Sprint(c.Stderr), "as the owner") {
		t.Fatalf("as the application's role, the migration ended with %v: %s", err, c.Stderr)
	}
	output(t, command(t, dir, v.current, migrate(ownerURL)...))
	grantPrivileges()
	output(t, command(t, dir, v.current, migrate(appURL)...))
}

func keyRequest(kind, key string, more ...string) string {
	fields := fmt.Sprintf(`"under": {"key": %q}, "intent": {"kind": %q, "details": {"to": %[1]q}}`, key, kind)
	return "{" + strings.Join(append(more, fields), ", ") + "}"
}

// seedKeys leaves a finished action, one that an operator must resolve, and an unused grant.
func seedKeys(t *testing.T, s *server) {
	for key, outcome := range map[string]string{
		"done":      `{"status": "succeeded", "result": "m_1"}`,
		"uncertain": `{"status": "needs_reconciliation", "reason": "lost"}`,
	} {
		task := s.expect(t, http.StatusCreated, "alice", "/v1/tasks", keyRequest("mail.send", key, `"start": true`))
		report := fmt.Sprintf(`{"token": %q, "outcome": %s}`, task.Task.Token, outcome)
		s.expect(t, http.StatusOK, "alice", "/v1/tasks/"+task.Operation.ID+"/report", report)
	}
	s.expect(t, http.StatusCreated, "alice", "/v1/grants",
		`{"id": "unused", "for": {"principal": "alice"}, "intent": {"kind": "mail.send", "details": {}}}`)
}

// finishKeys checks that nothing that seedKeys has started runs again, and finishes what it left open.
func finishKeys(t *testing.T, s *server) {
	s.expect(t, http.StatusConflict, "alice", "/v1/tasks", keyRequest("mail.send", "done"))
	if r := s.send("/v1/status", keyRequest("mail.send", "done")); r.Result != "m_1" {
		t.Errorf("the finished action has the status %v", r)
	}
	uncertain := s.expect(t, http.StatusConflict, "alice", "/v1/tasks", keyRequest("mail.send", "uncertain"))
	s.expect(t, http.StatusOK, "nina", "/v1/operations/"+uncertain.Operation.ID+"/resolution",
		`{"reason": "found it", "outcome": {"status": "succeeded", "result": "m_2"}}`)
	s.useGrant(t, "unused")
}

// dumpStore returns a store's rows as the database has them, without what records the format.
func dumpStore(t *testing.T, store string) (rows []string) {
	if path, isSQLite := strings.CutPrefix(store, "sqlite:"); isSQLite {
		// The tables whose names contain "index" hold no records.
		return dumpTables(t, "sqlite", path,
			"SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'pawl_*' AND name NOT GLOB '*index*'")
	}
	if strings.HasPrefix(store, "postgres") {
		return dumpTables(t, "pgx", store, "SELECT 'pawl.' || tablename FROM pg_tables WHERE schemaname = 'pawl'")
	}
	client := must.Value(mongo.Connect(options.Client().ApplyURI(store)))
	defer func() { must.Succeed(t, client.Disconnect(t.Context())) }()
	database := strings.TrimPrefix(must.Value(url.Parse(store)).Path, "/")
	var documents []bson.D
	cursor := must.Value(client.Database(database).Collection("pawl").Find(t.Context(), bson.D{}))
	must.Succeed(t, cursor.All(t.Context(), &documents))
	for _, document := range documents {
		if document[0].Value == "probe" { // each Open writes it
			continue
		}
		if document[0].Value == "names" { // each migration moves the cursor of its sweep
			document = slices.DeleteFunc(document, func(field bson.E) bool { return field.Key != "scopes" })
		}
		if document[0].Value != "settings" {
			rows = append(rows, document.String())
			continue
		}
		for _, field := range document {
			changes := []string{"format", "counting", "version", "stamp", "from", "until"}
			if !slices.Contains(changes, field.Key) && field.Key != "timings" { // a map has no fixed order
				rows = append(rows, bson.D{field}.String())
			}
		}
	}
	return slices.Sorted(slices.Values(rows))
}

// dumpTables returns the rows of the tables that a query lists.
func dumpTables(t *testing.T, driverName, dsn, listTables string) (rows []string) {
	db := must.Value(sql.Open(driverName, dsn))
	defer db.Close()
	for _, table := range queryColumns(t, db, listTables) {
		for _, name := range table {
			for _, row := range queryColumns(t, db, "SELECT * FROM "+name.String) {
				for _, added := range strings.Fields("action claims no_effect keys_per_caller keys_per_caller_undone") {
					delete(row, added)
				}
				if strings.HasSuffix(name.String, "meta") {
					for _, column := range []string{"version", "revision", "timings", "clock", "retain_operations"} {
						delete(row, column)
					}
				}
				rows = append(rows, fmt.Sprint(name.String, row))
			}
		}
	}
	return slices.Sorted(slices.Values(rows))
}

// queryColumns returns each row of a query by its columns' names.
func queryColumns(t *testing.T, db *sql.DB, query string) (rows []map[string]sql.NullString) {
	result := must.Value(db.QueryContext(t.Context(), query))
	defer result.Close()
	columns := must.Value(result.Columns())
	values := make([]sql.NullString, len(columns))
	targets := make([]any, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	for result.Next() {
		must.Succeed(t, result.Scan(targets...))
		row := map[string]sql.NullString{}
		for i, column := range columns {
			row[column] = values[i]
		}
		rows = append(rows, row)
	}
	must.Succeed(t, result.Err())
	return rows
}
