package sqlitestore

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/driver"
)

// volumeOf describes the file system that holds path.
func volumeOf(path string) (volume, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return volume{}, driver.Errorf(driver.ErrMisconfigured, "the store's file system can't be read: %w", err)
	}
	v := classifyFileSystem(uint32(st.Type)) // the magic number has 32 bits, but the field can be wider
	var x unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &x); err == nil { // Linux 5.8 and later report mount roots
		v.mountRoot = x.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	}
	return v, nil
}

// classifyFileSystem describes the file system with a statfs magic number. Every FUSE file system counts as
// shared, because its files could be anywhere.
func classifyFileSystem(number uint32) volume {
	shared := map[uint32]string{
		0x6969: "NFS", 0x517b: "SMB", 0xff534d42: "CIFS", 0xfe534d42: "SMB", 0x01021997: "9p",
		0x5346414f: "AFS", 0x6b414653: "AFS", 0x00c36400: "Ceph", 0x73757245: "Coda", 0x564c: "NCP",
		0x0bd00bd0: "Lustre", 0x01161970: "GFS2", 0x7461636f: "OCFS2", 0x47504653: "GPFS",
		0xbacbacbc: "a directory shared with the VM's host", 0x786f4256: "a directory shared with the VM's host",
		0x19830326: "BeeGFS", 0xaad7aaea: "PanFS", 0x20030528: "PVFS2", 0x61636673: "ACFS", 0x65735546: "FUSE",
		0x6a656a63: "a directory shared with Docker Desktop's host",
		0x7c7c6673: "a directory shared with the VM's host",
		0xbeefdead: "StorNext", 0xa501fcf5: "VxFS", 0x013111a8: "IBRIX",
	}
	if name, ok := shared[number]; ok {
		return volume{name: name, shared: true}
	}
	local := map[uint32]string{
		unix.EXT4_SUPER_MAGIC: "ext4", unix.XFS_SUPER_MAGIC: "XFS", unix.BTRFS_SUPER_MAGIC: "Btrfs",
		unix.F2FS_SUPER_MAGIC: "F2FS", unix.BCACHEFS_SUPER_MAGIC: "bcachefs", unix.OVERLAYFS_SUPER_MAGIC: "OverlayFS",
		0x2fc12fc1: "ZFS", 0x24051905: "UBIFS",
	}
	if name, ok := local[number]; ok {
		return volume{name: name, local: true}
	}
	if number == unix.TMPFS_MAGIC || number == unix.RAMFS_MAGIC {
		return volume{name: "tmpfs", local: true, volatile: true}
	}
	return volume{name: fmt.Sprintf("an unknown file system (%#x)", number)}
}
