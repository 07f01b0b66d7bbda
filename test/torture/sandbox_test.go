//go:build linux

package torture

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/wait"
)

// sandboxVariable names the only directory in which a sandbox mounts and writes.
const sandboxVariable = "PAWL_TORTURE_SANDBOX"

func inSandbox() bool { return needtest.Getenv(sandboxVariable) != "" && os.Getpid() == 1 }

// namespaceAttributes gives a child process its own PID, IPC, and mount namespaces.
func namespaceAttributes(extraCloneFlags uintptr) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC | extraCloneFlags,
		Unshareflags: syscall.CLONE_NEWNS,
	}
}

// sandbox runs the test again as the first process of new namespaces, and calls do there. The sandbox has no route to
// any other network. However its first process ends, the kernel removes all of its processes, mounts, and devices.
func sandbox(t *testing.T, env []string, do func(dir string)) {
	if inSandbox() {
		go func() { // It ends with the process.
			_, _ = io.Copy(io.Discard, os.Stdin)
			os.Exit(1)
		}()
		syscall.Umask(0o022)
		dir := needtest.Getenv(sandboxVariable)
		shell(t, `mount -t proc proc /proc; mount -t tmpfs -o size=12g,mode=755 tmpfs "$1"; ip link set lo up`, dir)
		raisePriority(t)
		do(dir)
		return
	}
	needtest.Programs(t, "ip", "mount")
	probe := exec.Command("mount", "-t", "proc", "proc", "/proc")
	probe.SysProcAttr = namespaceAttributes(syscall.CLONE_NEWNET)
	if err := probe.Run(); err != nil {
		needtest.Missing(t, "this test needs root, to create namespaces: %v", err)
	}
	dir, err := os.MkdirTemp("/tmp", "pawl-torture-") // PostgreSQL's user must reach it.
	must.Succeed(t, err)
	defer os.Remove(dir)
	cmd := exec.Command(os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$",
		"-test.timeout="+(faultDuration(t)+15*time.Minute).String())
	cmd.Env = slices.Concat(os.Environ(), env,
		[]string{sandboxVariable + "=" + dir, "TMPDIR=" + dir, "GOMAXPROCS=1"})
	cmd.SysProcAttr, cmd.Stdout = namespaceAttributes(syscall.CLONE_NEWNET), os.Stdout
	if faultDuration(t) == 0 {
		cmd.Stdout = t.Output()
	}
	cmd.Stderr = cmd.Stdout
	_, err = cmd.StdinPipe() // If this process dies, the sandbox reads the pipe's end.
	must.Succeed(t, err)
	must.Succeed(t, cmd.Run())
}

// raisePriority schedules this process ahead of its children until the test ends. It is their network and their
// provider, and it ends each fault. If it competed equally with dozens of them, a suspension of 0.2 s could last a
// whole lease. Without the necessary privilege, raisePriority does nothing.
func raisePriority(t *testing.T) {
	highPriority := &unix.SchedAttr{Nice: -15, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for wait.Sleep(t.Context(), 250*time.Millisecond) { // New threads inherit as little as new programs do.
			threads, _ := os.ReadDir("/proc/self/task")
			for _, thread := range threads {
				id, err := strconv.Atoi(thread.Name())
				if err == nil {
					_ = unix.SchedSetAttr(id, highPriority, 0)
				}
			}
		}
	})
}

// shell runs commands that change mounts or networks.
func shell(t *testing.T, script string, args ...string) {
	t.Helper()
	if !inSandbox() {
		t.Fatal("only a sandbox may change mounts and networks")
	}
	if out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s with %q: %v: %s", script, args, err, out)
	}
}

// volume is a file system of at most 2 GB in a sandbox's memory.
type volume struct {
	*testing.T
	path string
}

func needLoopDevices(t *testing.T) {
	needtest.SecondTier(t, needtest.Slow)
	needtest.Programs(t, "mkfs.ext4")
	if err := unix.Access("/dev/loop-control", unix.W_OK); err != nil {
		needtest.Missing(t, "this test needs root and loop devices, to cut the power of a volume: %v", err)
	}
}

// newDisk returns a volume with ext4, whose power can fail.
func newDisk(t *testing.T, dir string) volume {
	v := volume{t, filepath.Join(dir, "disk")}
	shell(t, `mkdir "$1"; truncate -s 2G "$1.img"; mkfs.ext4 -q -b 4096 -m 0 "$1.img"; mount -o loop "$1.img" "$1"`,
		v.path)
	return v
}

// mustBeMounted keeps a fault away from every other file system.
func (v volume) mustBeMounted() {
	var own, parent unix.Stat_t
	must.Succeed(v, errors.Join(unix.Stat(v.path, &own), unix.Stat(filepath.Dir(v.path), &parent)))
	if !inSandbox() || own.Dev == parent.Dev {
		v.Fatalf("%s must be a volume of a sandbox", v.path)
	}
}

// losePower kills the instances, and makes ext4 drop all data and journal entries that haven't reached the device.
func (v volume) losePower(r *run) {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	v.mustBeMounted()
	r.killInstances()
	root, err := os.Open(v.path)
	must.Succeed(v, err)
	must.Succeed(v, errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), shutdown, noLogFlush), root.Close()))
	shell(v.T, `umount "$1"; mount -o loop "$1.img" "$1"`, v.path)
	r.startInstances()
}

// fill keeps the volume full for two seconds, and reports whether it was.
func (v volume) fill(r *run) (full bool) {
	v.mustBeMounted()
	defer r.faultLog.add(storeDown, "", time.Now())
	ballast, err := os.Create(filepath.Join(v.path, "ballast"))
	must.Succeed(v, err)
	var size int64
	for range 20 {
		for more := int64(16 << 20); more >= 4096 && size < 2<<30; {
			if err = unix.Fallocate(int(ballast.Fd()), 0, size, more); err == nil {
				size += more
			} else {
				more /= 2
			}
		}
		full = full || errors.Is(err, unix.ENOSPC)
		time.Sleep(100 * time.Millisecond)
	}
	must.Succeed(v, errors.Join(ballast.Close(), os.Remove(ballast.Name())))
	return full
}
