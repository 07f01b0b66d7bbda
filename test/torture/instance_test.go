//go:build linux

package torture

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// instance is a process that starts again whenever it ends, as under a service manager.
type instance struct {
	run     *run
	name    string
	command []string
	job     *job          // nil for pawl serve
	address string        // of pawl serve
	calling chan struct{} // The bank sends on it during a call, if a fault listens.

	process   atomic.Pointer[os.Process]
	inFlight  atomic.Int32               // calls in flight
	rpcClient atomic.Pointer[rpc.Client] // nil until the store is open
	suspended atomic.Bool
	faultMu   sync.Mutex // One fault at a time holds it.
}

// The names of the instances.
const (
	libraryA   = "library-a"
	libraryB   = "library-b"
	clientName = "client"
	serveName  = "serve"
)

// servedCallTimeout is the call_timeout of each kind of pawl serve.
const servedCallTimeout = 2 * time.Second

// addLibraries adds the two instances that open the store themselves.
func (r *run) addLibraries(program string, j job) {
	j.PerDay = r.quota.limit
	r.add(libraryA, &j, program)
	r.add(libraryB, &j, program)
}

// addServer adds pawl serve, and an instance that performs operations for it.
func (r *run) addServer(programs, store string) {
	address := porttest.Reserve(r)
	config := filepath.Join(r.TempDir(), "pawl.yaml")
	must.Succeed(r, os.WriteFile(config, fmt.Appendf(nil, `
store: %q
listen: %s
log_level: error
credentials:
  torture: {token_hashes: [%x], rights: [issue, revoke, execute, evidence, on_behalf, approve], signs_people_in: true, requests_per_second: 100000}
strict_kinds: false
approvals:
  - {kind: %s, people: 2, max_waiting: 100000}
  - {kind: %[9]s, up_to: "%[10]s", free: true, per_day: %[11]d}
  - {kind: %[9]s, max_waiting: 100000}
kinds:
  %[4]s: {call_timeout: %[5]v}
  %[6]s: {call_timeout: %[5]v}
  %[7]s: {call_timeout: %[5]v}
  %[9]s: {call_timeout: %[5]v}
  %[12]s: {call_timeout: %[5]v}
  %[13]s: {call_timeout: %[5]v, best_effort: true, pause_after: %[14]d}
  %[8]s: {call_timeout: %[5]v, provider: {atomic_keys: true, same_parameters: true, keeps_keys_for: 24h, clock_difference: 1s}}
`, strings.Replace(store, ":"+password, "", 1), address, sha256.Sum256([]byte(bearerToken)),
		approvalKind, servedCallTimeout, noDedupKind, noFindKind, dedupKind, quotaKind, autoAmount, r.quota.limit,
		limitedKind, lossyKind, lossyPauseAfter),
		0o600))
	r.client = r.add(clientName, &job{Store: "http://" + address}, filepath.Join(programs, "instance"))
	server := r.add(serveName, nil, filepath.Join(programs, "pawl"), "serve", "--config", config)
	server.address = address
}

// lease returns the shortest lease of an instance. The client gets its leases from pawl serve.
func (r *run) lease(instance string) time.Duration {
	if instance != clientName {
		return r.timings.ExecutionLease
	}
	served := r.timings.Agreed().Adopt(timings.Timings{})
	return served.For(timings.Kind{CallTimeout: servedCallTimeout}).ExecutionLease
}

func (r *run) add(name string, j *job, command ...string) *instance {
	in := &instance{run: r, name: name, job: j, command: command, calling: make(chan struct{})}
	r.instances = append(r.instances, in)
	return in
}

// startInstances runs all instances until killInstances.
func (r *run) startInstances() {
	ctx, cancel := context.WithCancel(r.ctx)
	var running sync.WaitGroup
	for _, in := range r.instances {
		running.Go(func() {
			for ctx.Err() == nil {
				in.runProcess(ctx)
			}
		})
		if in.address != "" {
			running.Go(func() { in.watchListener(ctx) })
		}
	}
	r.killInstances = func() { cancel(); running.Wait() }
}

// watchListener records the times in which pawl serve accepts no connection.
func (in *instance) watchListener(ctx context.Context) {
	downSince := time.Now()
	for wait.Sleep(ctx, 100*time.Millisecond) {
		conn, err := net.Dial("tcp", in.address)
		if err != nil {
			downSince = cmp.Or(downSince, time.Now())
			continue
		}
		_ = conn.Close()
		if !downSince.IsZero() {
			in.run.faultLog.add(serverDown, in.name, downSince)
		}
		downSince = time.Time{}
	}
}

// runProcess runs one process. It may end by itself only because the store is unavailable at its start.
func (in *instance) runProcess(ctx context.Context) {
	var stderr bytes.Buffer
	desk, theirDesk := socketPair()
	bank, theirBank := socketPair()
	j, _ := json.Marshal(in.job)
	cmd := exec.CommandContext(ctx, in.command[0], in.command[1:]...)
	cmd.Env = []string{
		jobVariable + "=" + string(j), clockVariable + "=" + string(in.run.hostClock),
		"PGPASSWORD=" + password, "GOGC=200",
	}
	if !strings.HasPrefix(in.name, "library") { // Idle threads of so many processes would take a part of the cores.
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	cmd.ExtraFiles, cmd.Stderr = []*os.File{theirDesk, theirBank}, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	err := cmd.Start()
	_, _ = theirDesk.Close(), theirBank.Close()
	in.process.Store(cmd.Process)
	rpcClient := rpc.NewClient(desk)
	defer rpcClient.Close()
	var handshake sync.WaitGroup
	handshake.Go(func() {
		if rpcClient.Call("InstanceRPC.Ready", true, new(bool)) == nil {
			in.rpcClient.Store(rpcClient)
		}
	})
	serve(Bank{in}, bank)
	in.run.faultLog.add(ownerKilled, in.name, time.Now())
	handshake.Wait()
	in.rpcClient.Store(nil)
	err = cmp.Or(err, cmd.Wait())
	killed := cmd.ProcessState != nil && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
	unavailable := cmd.ProcessState.ExitCode() == driver.ExitCode(driver.ErrUnavailable)
	if !killed && !unavailable && ctx.Err() == nil || in.job != nil && stderr.Len() > 0 {
		in.run.violation("%s ended with %q, and reported:\n%s", in.name, err, tail(stderr.Bytes()))
	}
	if !killed {
		wait.Sleep(ctx, time.Second)
	}
}

func tail(log []byte) []byte { return log[max(0, len(log)-2000):] }

func socketPair() (ours, theirs *os.File) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		panic(err)
	}
	return os.NewFile(uintptr(fds[0]), "ours"), os.NewFile(uintptr(fds[1]), "theirs")
}

// sendSignal sends a signal, if possible during one of the instance's calls to the bank. It reports whether a process
// received the signal.
func (in *instance) sendSignal(signal syscall.Signal) bool {
	select {
	case <-in.calling:
	case <-time.After(50 * time.Millisecond):
	}
	p := in.process.Load()
	if signal == syscall.SIGKILL { // On a busy machine, runProcess notices the end much later.
		defer in.run.faultLog.add(ownerKilled, in.name, time.Now())
	}
	return p != nil && p.Signal(signal) == nil
}

func (r *run) instanceFaults() []fault {
	onRandomInstance := func(do func(*instance) bool) func(*rand.Rand) bool {
		return func(rng *rand.Rand) bool {
			in := oneOf(rng, r.instances...)
			if !in.faultMu.TryLock() {
				return false
			}
			defer in.faultMu.Unlock()
			return do(in)
		}
	}
	suspend := func(length time.Duration) func(*rand.Rand) bool {
		return onRandomInstance(func(in *instance) bool {
			stopped := in.sendSignal(syscall.SIGSTOP)
			in.suspended.Store(true)
			defer in.suspended.Store(false)
			since := time.Now()
			wait.Sleep(r.ctx, length)
			if time.Since(since) > reportWindow { // On a busy machine, even a short suspension can last that long.
				r.faultLog.add(ownerSuspended, in.name, since)
				if holdsSQLiteLock(in.process.Load()) {
					r.faultLog.add(storeDown, "", since)
				}
			}
			return in.sendSignal(syscall.SIGCONT) && stopped
		})
	}
	long := suspend(r.timings.RecoveryLease + time.Second)
	var longSuspensionMu sync.Mutex // Another instance must run, to take over.
	return []fault{
		{"instance killed", 20, onRandomInstance(func(in *instance) bool { return in.sendSignal(syscall.SIGKILL) })},
		{"instance suspended", 35, suspend(200 * time.Millisecond)},
		{"instance suspended beyond its leases", 1, func(rng *rand.Rand) bool {
			if !longSuspensionMu.TryLock() {
				return false
			}
			defer longSuspensionMu.Unlock()
			return long(rng)
		}},
	}
}
