//go:build unix

package jwtgrant_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtgrant"
)

func TestRotationKeepsOwnerGroupAndMode(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	path := filepath.Join(t.TempDir(), "grants.keys")
	keys := must.Value(jwtgrant.OpenKeys(path))
	must.Succeed(t, os.Chmod(path, 0o640))
	if err := os.Chown(path, 65534, 65533); err != nil {
		t.Logf("testing only the mode: %v", err)
	}
	access := func() string {
		var stat syscall.Stat_t
		must.Succeed(t, syscall.Stat(path, &stat))
		return fmt.Sprintf("owner %d, group %d, and mode %o", stat.Uid, stat.Gid, stat.Mode)
	}
	want := access()
	must.Succeed(t, keys.Rotate())
	if got := access(); got != want {
		t.Errorf("the file has %s, want %s", got, want)
	}
}
