package mongostore

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/timings"
)

// wantOpenError checks that Open and Inspect both say what to change.
func wantOpenError(t *testing.T, uri string, o Options, advice string) {
	t.Helper()
	wantError(t, errorOf(Open(t.Context(), uri, &o)), driver.ErrMisconfigured, advice)
	if f, err := Inspect(t.Context(), uri, &o); err != nil || f.Guarantee != "" ||
		!strings.Contains(strings.Join(f.Problems, ""), advice) {
		t.Errorf("Inspect returned %+v and the error %v, want a problem with %q", f, err, advice)
	}
}

// awaitRejection waits until a running instance admits nothing.
func awaitRejection(t *testing.T, s *Store) {
	t.Helper()
	mongotest.Launcher{TB: t}.Await("the instance stops", func() error {
		if _, _, err := s.Admit(t.Context(), keyedOp(s, "key")); !errors.Is(err, driver.ErrMisconfigured) {
			return errors.Join(err, errors.New("it isn't refused"))
		}
		return nil
	})
	wantError(t, errorOf(s.Entries(t.Context(), driver.OperationID{})), driver.ErrMisconfigured, "")
	wantError(t, errorOf(s.Notices(t.Context(), 1)), driver.ErrMisconfigured, "")
}

func testUnsafeCollections(t *testing.T, uri string) { // [A11, P2]
	tests := map[string]func(*testing.T){}
	for advice, command := range map[string]bson.D{
		"TTL index":           doc("createIndexes", "a", "indexes", bson.A{doc("name", "ttl", "key", doc("at", 1), "expireAfterSeconds", 0)}),
		"unique index":        doc("createIndexes", "b", "indexes", bson.A{doc("name", "one", "key", doc("_id", 1, "at", 1), "unique", true)}),
		"collMod":             doc("collMod", "c", "validationAction", "warn"),
		"lacks the validator": doc("collMod", "d", "validator", doc()),
		"lost its settings":   doc("findAndModify", "e", "query", doc("_id", settingsID), "remove", true),
		"upgrade Pawl":        doc("findAndModify", "f", "query", doc("_id", settingsID), "update", doc("$inc", doc("format", 1))),
	} {
		tests[advice] = func(t *testing.T) {
			o := Options{Collection: command[0].Value.(string), Timings: timings.Timings{AdmissionBound: time.Minute}}
			s, _ := openFaulty(t, uri, o)
			admit(t, s, keyedOp(s, "key"))
			must.Succeed(t, runCommand(t.Context(), s.db, command, nil))
			if r, err := s.Purge(t.Context(), 1); command[0].Key == "collMod" && err == nil && r.Held == "" {
				t.Error("purge isn't held")
			}
			wantOpenError(t, uri, o, advice)
			awaitRejection(t, s)
		}
	}
	runParallel(t, tests)
}

func testSettingsMismatch(t *testing.T, uri string) { // [A1, P1]
	ids := make(chan [16]byte, 3)
	create := func(t *testing.T) { s, _ := openFaulty(t, uri, Options{}); ids <- s.identity.StoreID }
	runParallel(t, map[string]func(*testing.T){"a": create, "b": create, "c": create})
	close(ids)
	old, _ := openFaulty(t, uri, Options{})
	for id := range ids {
		if id != old.identity.StoreID {
			t.Error("instances that started together created different stores")
		}
	}
	longer := Options{
		Timings: timings.Timings{MaxGrantLifetime: 1000 * time.Hour},
		now:     func() time.Time { return time.Now().Add(time.Hour) },
	}
	wantOpenError(t, uri, Options{Realm: "other"}, "the configured realm")
	wantOpenError(t, uri, longer, "--adopt-timings")
	longer.AdoptTimings = true
	s, _ := openFaulty(t, uri, longer)
	awaitRejection(t, old)
	n := signedOp(t, s, "ticket", 1000*time.Hour)
	if _, ok, err := s.Admit(t.Context(), n); ok || err != nil {
		t.Errorf("a long grant from before the change: admitted = %v, error = %v", ok, err)
	}
	n.IssuedAt = longer.now()
	admit(t, s, n)

	must.Succeed(t, runCommand(t.Context(), s.db, doc("dropIndexes", "pawl", "index", "*"), nil))
	for _, want := range []int{len(indexes()), 0} {
		if f, err := s.Check(t.Context()); err != nil || len(f.Warnings) != want {
			t.Errorf("got the warnings %q and the error %v, want %d", f.Warnings, err, want)
		}
		must.Succeed(t, Migrate(t.Context(), uri, nil))
	}

	// With a much shorter leeway, a purge could overtake an admission that is in flight [P5].
	var waits []time.Duration
	for _, leeway := range []time.Duration{time.Hour, time.Hour - time.Second, time.Second} {
		o := Options{Timings: timings.Timings{AdmissionLeeway: leeway}, AdoptTimings: true}
		o.wait = func(_ context.Context, d time.Duration) error {
			waits = append(waits, d)
			return nil
		}
		openFaulty(t, uri, o)
	}
	if len(waits) != 1 || waits[0] != s.maxWriteDelay() {
		t.Errorf("the changes of the leeway waited for %v, want only the last one to wait for %v",
			waits, s.maxWriteDelay())
	}
}

func testWrongShardKey(t *testing.T, routers, shards []*mongotest.Server) { // [A2, A11]
	routers[0].RetryCommand(`{"shardCollection": "other.pawl", "key": {"operation.caller.tenant": 1}}`)
	wantOpenError(t, "mongodb://"+routers[0].Address+"/other", Options{}, "reshardCollection")
	wantOpenError(t, mongotest.URI(shards[0]), Options{}, "connect to the routers")
}

func TestStandaloneServerIsRejected(t *testing.T) {
	t.Parallel()
	server := mongotest.Launcher{TB: t}.StartMongod()
	server.RetryCommand(`{"ping": 1}`)
	wantOpenError(t, mongotest.URI(server), Options{}, "--replSet")
	server.Kill()
	wantError(t, errorOf(Open(t.Context(), mongotest.URI(server)+"?serverSelectionTimeoutMS=50", nil)),
		driver.ErrUnavailable, "reachable")
}

func TestSetThatIsNotInitiated(t *testing.T) {
	t.Parallel()
	server := mongotest.Launcher{TB: t}.StartMongod("--replSet=set")
	server.RetryCommand(`{"ping": 1}`)
	// On a busy machine, the driver may not have seen the server yet.
	mongotest.Launcher{TB: t}.Await("the error names rs.initiate()", func() error {
		_, err := Open(t.Context(), mongotest.URI(server)+"?serverSelectionTimeoutMS=200", nil)
		if errors.Is(err, driver.ErrUnavailable) && strings.Contains(err.Error(), "rs.initiate()") {
			return nil
		}
		return errors.Join(err, errors.New("it doesn't"))
	})
}

// TestRolesAndJournal runs a server that checks rights.
func TestRolesAndJournal(t *testing.T) { // [A11]
	t.Parallel()
	launcher, key := mongotest.Launcher{TB: t}, filepath.Join(t.TempDir(), "key")
	must.Succeed(t, os.WriteFile(key, []byte("theMembersKey"), 0o600))
	server := launcher.StartReplicaSet("set", 1, "--keyFile="+key).Members[0]
	uriFor := func(user string) string { return "mongodb://" + user + "@" + server.Address + "/shop?authSource=admin" }
	server.RetryCommand(`{"createUser": "root", "pwd": "p", "roles": ["root"]}`)
	server.Client = launcher.Connect(uriFor("root:p"))
	server.RetryCommand(`{"createUser": "pawl", "pwd": "p", "roles": [{"role": "readWrite", "db": "shop"}]}`)
	wantError(t, errorOf(Open(t.Context(), uriFor("pawl:wrong"), nil)), driver.ErrMisconfigured, "password")
	wantError(t, errorOf(Open(t.Context(), uriFor("pawl:p"), nil)), driver.ErrMisconfigured, "clusterMonitor")
	server.RetryCommand(`{"grantRolesToUser": "pawl", "roles": ["clusterMonitor"]}`)
	testExecuteTx(t, uriFor("pawl:p"))
	testPauseReachesEveryInstance(t, uriFor("pawl:p"))
	server.RetryCommand(`{"replSetReconfig": {"_id": "set", "version": 9, "members": [{"_id": 0, "host": %q}], `+
		`"writeConcernMajorityJournalDefault": false}}`, server.Address)
	wantOpenError(t, uriFor("pawl:p"), Options{}, "rs.reconfig")
}

func TestInvalidAddresses(t *testing.T) { // [S2]
	for _, rest := range []string{
		"@127.0.0.1:1", "@127.0.0.1:1/local", "%zz@127.0.0.1:1/shop",
		"/x@127.0.0.1:1/shop", "@127.0.0.1:1/shop?tls=perhaps",
	} {
		if _, err := Open(t.Context(), "mongodb://pawl:hunter2"+rest, nil); !errors.Is(err, driver.ErrMisconfigured) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got the error %v", rest, err)
		}
	}
	wantError(t, errorOf(Open(t.Context(), "mongodb://127.0.0.1:1/shop", &Options{Collection: "pawl "})),
		driver.ErrMisconfigured, "name")
}

func TestNoOtherPackageLinksTheDriver(t *testing.T) {
	needtest.DependOnSource(t)
	out, err := exec.Command("go", "list", "-buildvcs=false", "-f",
		"{{.Name}} {{.ImportPath}} {{.Deps}}", "../...").Output()
	must.Succeed(t, err)
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		if links := strings.Contains(line, "go.mongodb.org"); !strings.Contains(f[1], "/internal/") &&
			links != (f[0] == "mongostore" || strings.HasSuffix(f[1], "/cmd/pawl")) {
			t.Errorf("%s links MongoDB's driver = %v", f[1], links)
		}
	}
}
