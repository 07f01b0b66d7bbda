//go:build !linux

package sqlitestore

import "os"

// sameFile reports whether path still refers to file.
func sameFile(path string, file os.FileInfo) bool { return sameFileByStat(path, file) }
