//go:build !windows

package idempotency

import "os"

// createUnnamed returns a temporary file without a name. No other program can open it, and the system frees it when it is closed,
// even after a crash.
func createUnnamed() (*os.File, error) {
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
