package sqlitestore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// deletedSuffix follows the name of a deleted file in /proc.
const deletedSuffix = " (deleted)"

// A libraryGuard detects that another SQLite library in this process uses the store's file. POSIX locks belong to the
// process, so two libraries don't exclude each other, and overwrite each other's commits [A17].
//
// Each library maps the start of the -shm file once, however many connections it has, so a second mapping proves that
// there are two. The guard never opens the store's files, because closing them would release the process's locks.
type libraryGuard struct {
	path  string
	found atomic.Bool // never cleared, because the other library releases this one's locks when it disconnects

	mu          sync.Mutex
	statm, maps *os.File // nil if /proc isn't available, and after close
	scannedSize string   // the size of the address space before the last scan
}

// openLibraryGuard returns a guard for the file at path. Without access to Linux's /proc, the guard checks nothing.
func openLibraryGuard(path string) (g *libraryGuard, err error) {
	g = &libraryGuard{path: path}
	if runtime.GOOS != "linux" {
		return g, nil
	}
	g.statm, err = os.Open("/proc/self/statm")
	if err == nil {
		g.maps, err = os.Open("/proc/self/maps")
	}
	if err == nil {
		return g, nil
	}
	g.close()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return g, nil
	}
	return nil, fmt.Errorf("%w: %w", errProcUnreadable, err)
}

func (g *libraryGuard) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	_ = g.statm.Close() // read-only, and possibly nil
	_ = g.maps.Close()
	g.statm, g.maps = nil, nil
}

// rejection returns errSecondLibrary if an earlier check found another library.
func (g *libraryGuard) rejection() error {
	if g.found.Load() {
		return errSecondLibrary
	}
	return nil
}

// check returns errSecondLibrary if another library uses the file, or did at an earlier check. The caller must have a
// connection open. A scan of the mappings costs as much CPU time as a write, so check scans them only if the size of
// the address space has changed.
func (g *libraryGuard) check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.statm == nil || g.found.Load() {
		return g.rejection()
	}
	var start [14]byte // shorter than any content, so that one system call reads it
	if _, err := g.statm.ReadAt(start[:], 0); err != nil {
		return fmt.Errorf("%w: %w", errProcUnreadable, err)
	}
	size, _, _ := bytes.Cut(start[:], []byte(" "))
	if string(size) == g.scannedSize {
		return nil
	}
	maps, err := io.ReadAll(io.NewSectionReader(g.maps, 0, math.MaxInt64))
	if err != nil {
		return fmt.Errorf("%w: %w", errProcUnreadable, err)
	}
	g.scannedSize = string(size)
	g.found.Store(countLibraries(string(maps), g.path) > 1)
	return g.rejection()
}

// rescan is like check, but also finds a mapping that has replaced another one of the same size.
func (g *libraryGuard) rescan() error {
	g.mu.Lock()
	g.scannedSize = ""
	g.mu.Unlock()
	return g.check()
}

// countLibraries counts the mappings of the start of a database's -shm file in maps, the text of /proc/self/maps.
//
// A library that reconnects deletes the -shm file and creates a new one, so a deleted file counts too, unless its
// database was deleted with it.
func countLibraries(maps, path string) int {
	name := " " + strings.ReplaceAll(path, "\n", `\012`) + "-shm"
	addresses := map[string]bool{} // the kernel can repeat a line if the mappings change during the read
	for line := range strings.SplitSeq(maps, "\n") {
		line, isDeleted := strings.CutSuffix(line, deletedSuffix)
		if !strings.HasSuffix(line, name) || isDeleted && holdsDeletedFile(path) {
			continue
		}
		fields := strings.Fields(line) // START-END PERMISSIONS OFFSET DEVICE INODE NAME
		if fields[2] == "00000000" {
			address, _, _ := strings.Cut(fields[0], "-")
			addresses[address] = true
		}
	}
	return len(addresses)
}

// holdsDeletedFile reports whether this process has a file open that was at path until it was deleted.
func holdsDeletedFile(path string) bool {
	descriptors, _ := filepath.Glob("/proc/self/fd/*") // fails only for a malformed pattern
	return slices.ContainsFunc(descriptors, func(descriptor string) bool {
		target, err := os.Readlink(descriptor)
		return err == nil && target == path+deletedSuffix
	})
}
