package sqlitestore

import (
	"os"

	"golang.org/x/sys/windows"
)

// identifyFile returns a FileInfo that already has the file's ID. After os.Stat, os.SameFile would read the ID later,
// when the path can lead to another file. It would also deny sharing, which Wine rejects for the mapped -shm file.
func identifyFile(path string) (os.FileInfo, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, 0, shareAll, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	file := os.NewFile(uintptr(handle), path)
	defer file.Close()
	return file.Stat()
}
