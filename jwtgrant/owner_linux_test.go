package jwtgrant_test

import (
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtgrant"
)

// forbidChown makes the process crash with SIGSYS if the test's goroutine calls fchown.
func forbidChown(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so the thread and its filter end with the test
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the system call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FCHOWN, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_TRAP},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	must.Succeed(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		t.Skipf("this system can't filter system calls: %v", errno)
	}
}

func TestOwnersRotationCallsNoChown(t *testing.T) {
	forbidChown(t)
	keys := must.Value(jwtgrant.OpenKeys(filepath.Join(t.TempDir(), "grants.keys")))
	must.Succeed(t, keys.Rotate())
}
