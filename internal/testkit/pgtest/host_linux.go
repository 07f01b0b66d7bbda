package pgtest

import (
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// serverAccount returns another user and group to run servers as, because PostgreSQL refuses to run as root.
// If other is false, servers run as the current user, and uid and gid have no meaning.
func serverAccount() (uid, gid int, other bool) {
	if os.Geteuid() != 0 {
		return 0, 0, false
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		u, err = user.LookupId("65534") // nobody
	}
	if err != nil {
		return 0, 0, false
	}
	uid, _ = strconv.Atoi(u.Uid)
	gid, _ = strconv.Atoi(u.Gid)
	return uid, gid, true
}

// runAsServerUser makes a command run as the server's user, and in its own session, so that Ctrl-C doesn't
// reach it. It also replaces the command's environment.
func runAsServerUser(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if uid, gid, other := serverAccount(); other {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}
}

// chownToServer recursively makes the server's user the owner of a directory.
func chownToServer(dir string) error {
	uid, gid, other := serverAccount()
	if !other {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, uid, gid)
	})
}

// tempRoot returns the parent directory for servers: /dev/shm if it has enough free space, and otherwise /tmp.
// In both, the data survives when a server is killed.
func tempRoot() string {
	const memory, enough = "/dev/shm", 2 << 30
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memory, &fs); err != nil || fs.Bavail*uint64(fs.Bsize) < enough {
		return "/tmp"
	}
	return memory
}
