package sqlitestore

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// sameFile reports whether path still refers to file. Unlike os.Stat, it doesn't request the file's timestamps.
// On Linux 6.13 and later, reading them makes the kernel write the WAL's timestamps with every commit, which
// takes 50% longer.
func sameFile(path string, file os.FileInfo) bool {
	var now unix.Statx_t
	was, ok := file.Sys().(*syscall.Stat_t)
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &now); err != nil || !ok {
		return sameFileByStat(path, file) // statx is unavailable, or the file doesn't exist
	}
	return now.Ino == was.Ino && unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(was.Dev)
}
