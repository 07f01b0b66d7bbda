//go:build !windows

package idempotency

import "os"

// createUnnamedFile creates a temporary file and unlinks it. No other process can then open it by name, and the
// operating system frees it when it is closed, even after a crash.
func createUnnamedFile() (*os.File, error) {
	file, err := os.CreateTemp("", "pawl-body-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close() // it is still empty
		return nil, err
	}
	return file, nil
}
