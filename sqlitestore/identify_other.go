//go:build !windows

package sqlitestore

import "os"

// identifyFile returns a FileInfo for sameFile.
func identifyFile(path string) (os.FileInfo, error) { return os.Stat(path) }
