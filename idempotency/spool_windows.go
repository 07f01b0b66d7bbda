package idempotency

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"syscall"
)

// The flags of CreateFile that package syscall lacks.
const (
	fileAttributeTemporary = 0x00000100
	fileFlagDeleteOnClose  = 0x04000000
)

// createUnnamedFile creates the Windows equivalent of an unlinked temporary file. Sharing is disabled, so no other
// process can open it, and Windows deletes it when it is closed, even after a crash.
func createUnnamedFile() (*os.File, error) {
	path := filepath.Join(os.TempDir(), "pawl-body-"+rand.Text())
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	const notShared = 0
	handle, err := syscall.CreateFile(name, syscall.GENERIC_READ|syscall.GENERIC_WRITE, notShared, nil,
		syscall.CREATE_NEW, fileAttributeTemporary|fileFlagDeleteOnClose, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}
