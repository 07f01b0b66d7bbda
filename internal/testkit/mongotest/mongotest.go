// Package mongotest runs real MongoDB replica sets and sharded clusters for tests, from the binaries that
// test/setup installs. Start with a [Launcher].
//
// The servers listen on the loopback interface and require no authentication by default. If the test process
// dies, its servers stop and their data is removed.
package mongotest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// timeout limits each wait. It is generous, because only a failing test reaches it.
const timeout = 3 * time.Minute

// BinDir returns the directory that contains mongod and mongos. It skips the test in the first tier, and calls
// needtest.Missing if MongoDB isn't installed.
func BinDir(tb testing.TB) string {
	tb.Helper()
	if needtest.Newest() {
		return findPackage(tb, "newest/mongodb")
	}
	return findPackage(tb, "mongodb-8.3")
}

// ToolsDir is like [BinDir] for mongodump and mongorestore.
func ToolsDir(tb testing.TB) string {
	tb.Helper()
	return findPackage(tb, "mongo-tools-100.13")
}

func findPackage(tb testing.TB, name string) string {
	tb.Helper()
	needtest.SecondTier(tb, needtest.MongoDB)
	dir := filepath.Join(needtest.CacheDir(), name)
	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		needtest.Missing(tb, "%s isn't installed; run make setup", name)
	}
	return dir + "/bin"
}

// A Launcher starts servers, and stops them when the test ends.
type Launcher struct {
	testing.TB
	Folder string // the parent of the data directories; the default is /dev/shm if it has room
}

// Server is one mongod or mongos.
type Server struct {
	Address string
	Client  *mongo.Client // connected only to this server

	launcher Launcher
	dir      string
	command  []string
	process  *exec.Cmd
	stdin    io.WriteCloser
}

// Await calls try until it succeeds, and fails the test after three minutes. what describes the condition.
func (l Launcher) Await(what string, try func() error) {
	l.Helper()
	end := time.Now().Add(timeout)
	for err := try(); err != nil; err = try() {
		if time.Now().After(end) {
			l.Fatalf("timed out waiting until %s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// Connect returns a client that is disconnected when the test ends.
func (l Launcher) Connect(uri string) *mongo.Client {
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	must.Succeed(l, err)
	l.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond) // The server may be dead.
		defer cancel()
		_ = client.Disconnect(ctx)
	})
	return client
}

func (l Launcher) startServer(program string, args ...string) *Server {
	program = filepath.Join(BinDir(l), program)
	address := porttest.Reserve(l)
	_, port, _ := strings.Cut(address, ":")
	var tempRoot string // Containers often have little shared memory.
	if exec.Command("sh", "-c", `[ $(df --output=avail /dev/shm | tail -n 1) -gt 4000000 ]`).Run() == nil {
		tempRoot = "/dev/shm"
	}
	dir, err := os.MkdirTemp(cmp.Or(l.Folder, tempRoot), "pawl-mongo-")
	must.Succeed(l, err)
	s := &Server{Address: address, launcher: l, dir: dir, command: append([]string{
		program, "--bind_ip=127.0.0.1", "--port=" + port, "--nounixsocket", "--quiet", "--slowms=60000",
		"--networkMessageCompressors=disabled",
		"--setParameter=diagnosticDataCollectionEnabled=false",
	}, args...)}
	s.Start()
	l.Cleanup(func() {
		s.Kill()
		if log, _ := os.ReadFile(dir + "/log"); l.Failed() {
			l.Logf("the end of the log of %s: %s", s.Address, log[max(0, len(log)-500):])
		}
		_ = os.RemoveAll(dir)
	})
	s.Client = l.Connect("mongodb://" + s.Address + "/?directConnection=true")
	return s
}

// StartMongod starts a server, and returns without waiting until it is ready.
func (l Launcher) StartMongod(args ...string) *Server {
	args = append(args,
		"--dbpath=.", "--wiredTigerCacheSizeGB=1", "--setParameter=minSnapshotHistoryWindowInSeconds=10")

	// Avoid checkpoints. Tests create thousands of tables on one server, and a checkpoint holds the schema lock
	// until it has visited all of them. A new index waits for that lock while it holds its slot in the oplog, so
	// no later write reaches a majority, for 15 seconds on a busy machine. The journal still keeps the data.
	ownDelay := slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--syncdelay") })
	if l.Folder == "" && !ownDelay {
		args = append(args, "--syncdelay=3600")
	}
	return l.startServer("mongod", args...)
}

// Start restarts a server that was killed, and returns without waiting until it is ready.
func (s *Server) Start() {
	// The shell kills the server when it reads a line or EOF. EOF means that the test process has died, so the
	// shell then also removes the data.
	s.process = exec.Command("sh", slices.Concat([]string{
		"-c", `"$@" >log 2>&1 & read keep; kill -KILL $!; wait; [ "$keep" ] || rm -rf -- "$0"`, s.dir,
	}, s.command)...)
	s.process.Dir = s.dir
	var err error
	s.stdin, err = s.process.StdinPipe()
	must.Succeed(s.launcher, cmp.Or(err, s.process.Start()))
}

// Kill stops the server with SIGKILL, and keeps its data.
func (s *Server) Kill() {
	_, _ = io.WriteString(s.stdin, "keep\n")
	_ = s.process.Wait()
}

// Run runs a command on the admin database, with limit as the timeout. format and args produce the command as
// Extended JSON.
func (s *Server) Run(limit time.Duration, format string, args ...any) (bson.Raw, error) {
	var command bson.D
	must.Succeed(s.launcher, bson.UnmarshalExtJSON(fmt.Appendf(nil, format, args...), false, &command))
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return s.Client.Database("admin").RunCommand(ctx, command).Raw()
}

// RetryCommand is like [Server.Run], but retries the command until it succeeds.
func (s *Server) RetryCommand(format string, args ...any) (response bson.Raw) {
	s.launcher.Helper()
	s.launcher.Await(format+" succeeds", func() (err error) {
		response, err = s.Run(timeout, format, args...)
		return err
	})
	return response
}

// Set is a replica set.
type Set struct {
	Name    string
	Members []*Server
}

// StartReplicaSet starts a replica set, and waits until it has a primary and all other members are secondaries.
func (l Launcher) StartReplicaSet(name string, members int, args ...string) Set {
	set := Set{Name: name}
	var list []string
	for i := range members {
		set.Members = append(set.Members, l.StartMongod(append(args, "--replSet="+name, "--oplogSize=256")...))
		list = append(list, fmt.Sprintf(`{"_id": %d, "host": %q}`, i, set.Members[i].Address))
	}
	for _, s := range set.Members {
		s.RetryCommand(`{"ping": 1}`)
	}
	set.Members[0].RetryCommand(`{"replSetInitiate": {"_id": %q, "members": [%s], `+
		`"settings": {"electionTimeoutMillis": 3000, "heartbeatIntervalMillis": 500}}}`,
		name, strings.Join(list, ","))
	set.AwaitHealthy()
	return set
}

// AwaitHealthy waits until one member is the primary and all others are secondaries. It returns the primary.
func (set Set) AwaitHealthy() (primary *Server) {
	set.Members[0].launcher.Await(set.Name+" is healthy", func() error {
		primary = nil
		for _, s := range set.Members {
			switch hello, err := s.Run(time.Second, `{"hello": 1}`); {
			case err != nil:
				return err
			case hello.Lookup("isWritablePrimary").Boolean():
				primary = s
			case !hello.Lookup("secondary").Boolean():
				return errors.New(s.Address + " isn't a secondary")
			}
		}
		if primary == nil {
			return errors.New("it has no primary")
		}
		return nil
	})
	return primary
}

// Hosts returns the servers' addresses, separated by commas.
func Hosts(servers ...*Server) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Address)
	}
	return strings.Join(all, ",")
}

// URI returns the connection string of an unused database.
func URI(servers ...*Server) string {
	return fmt.Sprintf("mongodb://%s/test%x", Hosts(servers...), rand.Uint64())
}

// StartRouters starts a cluster that has no shards yet, and returns its n routers. args are passed to the routers.
func (l Launcher) StartRouters(n int, args ...string) (routers []*Server) {
	config := l.StartReplicaSet("config", 1, "--configsvr")
	for range n {
		routers = append(routers,
			l.startServer("mongos", append(args, "--configdb=config/"+Hosts(config.Members...))...))
	}
	for _, r := range routers {
		r.RetryCommand(`{"ping": 1}`)
	}
	return routers
}

// AddShard adds a replica set to the cluster of the router s. The set must have been started with --shardsvr.
func (s *Server) AddShard(set Set) {
	s.RetryCommand(`{"addShard": "%s/%s"}`, set.Name, Hosts(set.Members...))
}
