//go:build darwin || freebsd

package sqlitestore

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/driver"
)

// volumeOf describes the file system that holds path.
func volumeOf(path string) (volume, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return volume{}, driver.Errorf(driver.ErrMisconfigured, "the store's file system can't be read: %w", err)
	}
	name := unix.ByteSliceToString(st.Fstypename[:])
	return volume{
		name: name, shared: uint64(st.Flags)&unix.MNT_LOCAL == 0, volatile: name == "tmpfs",
		local: slices.Contains([]string{"apfs", "hfs", "ufs", "zfs", "tmpfs"}, name), // FUSE can also claim MNT_LOCAL
	}, nil
}
