package sqlitestore

import (
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"

	"github.com/pawl-go/pawl/driver"
)

// volumeOf describes the file system that holds path.
func volumeOf(path string) (volume, error) {
	drive := filepath.VolumeName(path)
	root, err := windows.UTF16PtrFromString(drive + `\`)
	if err != nil {
		return volume{}, driver.Errorf(driver.ErrMisconfigured, "the store's file system can't be read: %w", err)
	}
	if strings.HasPrefix(drive, `\\`) || windows.GetDriveType(root) == windows.DRIVE_REMOTE {
		return volume{name: "a network drive", shared: true}, nil
	}
	var system [windows.MAX_PATH + 1]uint16
	if windows.GetVolumeInformation(root, nil, 0, nil, nil, nil, &system[0], uint32(len(system))) != nil {
		return volume{name: "an unknown file system"}, nil
	}
	name := windows.UTF16ToString(system[:])
	return volume{name: name, local: name == "NTFS" || name == "ReFS"}, nil
}
