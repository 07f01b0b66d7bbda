package sqlitestore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

var (
	// extendedDrivePath matches the start of \\?\C:\, which would otherwise look like a network path.
	extendedDrivePath = regexp.MustCompile(`^[\\/]{2}[?.][\\/]([A-Za-z]:)`)
	// driverOptions matches the start of the options in a URL, or in a connection string of .NET.
	driverOptions = regexp.MustCompile(`\?\w|;[\w ]+=`)
	// misplacedDrive matches the drive in a path that was written like a URL, as in ///C:/.
	misplacedDrive = regexp.MustCompile(`[\\/][A-Za-z]:[\\/]`)
)

// resolvePath returns the absolute path of the store's file, with symbolic links resolved. SQLite derives the
// names of the -wal and -shm files from the path, so all processes must use the same path.
func resolvePath(path string) (string, error) {
	reject := func(err error) (string, error) {
		return "", driver.Errorf(driver.ErrMisconfigured, "the path %q can't be used: %w", path, err)
	}
	if path == "" || path == ":memory:" || strings.HasPrefix(path, "file:") || strings.ContainsRune(path, 0) {
		return reject(errors.New("give the plain path of a file; for a store in memory, use memstore"))
	}
	if runtime.GOOS == "windows" {
		path = extendedDrivePath.ReplaceAllString(path, "$1")
		if misplacedDrive.MatchString(path) {
			return reject(errors.New(`an absolute path must start with its drive, as in sqlite:C:\data\pawl.db`))
		}
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return reject(err)
	}
	real, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) { // a new file
		real, err = filepath.EvalSymlinks(filepath.Dir(path))
		real = filepath.Join(real, filepath.Base(path))
	}
	if err != nil {
		for name := range strings.SplitSeq(path, string(filepath.Separator)) {
			if stray := lookalike.StrayChar(name); stray != "" {
				err = fmt.Errorf("%w; %q has %s", err, name, stray)
			}
		}
		return reject(err)
	}
	if info, err := os.Stat(real); err == nil && !info.Mode().IsRegular() {
		return reject(errors.New("it isn't a file"))
	}
	return real, nil
}

// describeNameTypo describes a quote or an invisible character at either end of the file's name, or returns "".
// Pawl never trims such a character, because the real store's name might contain it.
func describeNameTypo(path string) string {
	name := filepath.Base(path)
	if stray := lookalike.StrayChar(name); stray != "" {
		return fmt.Sprintf("the file's name %q has %s", name, stray)
	}
	return ""
}

// checkNewName returns an error if the file's name looks like a typo. A new store with that name would probably
// be a second store next to the real one, and each would accept the same keys [A1].
func checkNewName(path string) error {
	if flaw := describeNameTypo(path); flaw != "" {
		return driver.Errorf(driver.ErrMisconfigured, "%s, and no store has this name; remove the character", flaw)
	}
	if hasOptions(path) {
		return driver.Errorf(driver.ErrMisconfigured,
			"no store has this name, and what follows its ? or ; would be part of the file's name; "+
				"remove those options, because Pawl sets its own")
	}
	return nil
}

// nameWarnings returns a warning if the name of an existing store looks like a typo.
func nameWarnings(path string) []string {
	if flaw := describeNameTypo(path); flaw != "" {
		return []string{flaw + "; check that no application uses a second store whose name lacks that character"}
	}
	if hasOptions(path) {
		return []string{"what follows the ? or ; is part of the file's name, and sets no option; " +
			"check that no application uses a second store whose name lacks it"}
	}
	return nil
}

// hasOptions reports whether the file's name ends like a driver's connection string, as in pawl.db?mode=rwc.
func hasOptions(path string) bool {
	return driverOptions.MatchString(filepath.Base(path))
}

// checkLocation returns an error if SQLite's locking and WAL wouldn't work at path. If the file doesn't exist,
// it checks the directory.
func checkLocation(path string) error {
	existing := path
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		existing = filepath.Dir(path)
		info, err = os.Stat(existing)
	}
	if err != nil {
		return driver.Errorf(driver.ErrMisconfigured, "the file can't be used: %w", err)
	}
	v, err := volumeOf(existing)
	if err != nil {
		return err
	}
	return v.checkSafe(path, info)
}

// hardLinkCount returns the number of hard links to a file, or 1 if the operating system doesn't report it.
func hardLinkCount(file os.FileInfo) uint64 {
	// Use reflection, because only Unix has this field, and its type varies by platform.
	if system := reflect.Indirect(reflect.ValueOf(file.Sys())); system.Kind() == reflect.Struct {
		if n := system.FieldByName("Nlink"); n.IsValid() {
			return n.Uint()
		}
	}
	return 1
}

// A volume describes the file system that holds the store.
type volume struct {
	name      string
	shared    bool // another host may also have it mounted
	local     bool // known to belong to one host; an unrecognized file system is neither shared nor local
	volatile  bool // held in memory
	mountRoot bool // the path itself is a mount point
}

// checkSafe returns an error if two processes could open the file without sharing its WAL and its locks [A1].
// SQLite keeps them next to the file, under the name that was used to open it. info describes the file, or its
// directory if the file doesn't exist yet.
func (v volume) checkSafe(path string, info os.FileInfo) error {
	switch {
	case v.shared:
		return driver.Errorf(driver.ErrMisconfigured,
			"%s is on %s, which several hosts can share, but SQLite's locks work only on one host; "+
				"move the store to a local disk or a named Docker volume, or use PostgreSQL", path, v.name)
	case info.IsDir(): // the file is new
		return nil
	case v.mountRoot:
		return driver.Errorf(driver.ErrMisconfigured,
			"%s is mounted without its directory, so each mount would have its own write-ahead log; "+
				"mount the directory", path)
	case hardLinkCount(info) > 1:
		return driver.Errorf(driver.ErrMisconfigured,
			"%s has several hard links, but SQLite is safe only if all processes use the same name; "+
				"remove the other links", path)
	}
	return nil
}

// warnings returns the risks of a file system that checkSafe accepts.
func (v volume) warnings() []string {
	switch {
	case v.volatile:
		return []string{"the file is in memory (" + v.name + "); move it to a disk"}
	case !v.local:
		return []string{"the file is on " + v.name +
			", which Pawl doesn't recognize as local; if another host or VM shares it, move it to a local disk"}
	}
	return nil
}

// sameFileByStat is the portable implementation of sameFile.
func sameFileByStat(path string, file os.FileInfo) bool {
	now, err := identifyFile(path)
	return err == nil && os.SameFile(file, now)
}

// statWALFiles returns the two files that SQLite keeps next to the database while any process has it open. The
// write-ahead log (-wal) holds the commits that aren't in the database file yet. Its index (-shm) also holds the
// processes' locks.
func (f connector) statWALFiles() ([]os.FileInfo, error) {
	log, err := identifyFile(f.path + "-wal")
	if err != nil {
		return nil, err
	}
	index, err := identifyFile(f.path + "-shm")
	return []os.FileInfo{log, index}, err
}

// checkFilesUsable returns errMoved if the database, -wal, or -shm path no longer refers to the file that c has
// open. A commit to a deleted file would be acknowledged and then lost [A3].
//
// Once another SQLite library was found, it returns errSecondLibrary instead. That library deletes the -wal and -shm
// files when it disconnects, and can overwrite the pages that a read needs.
func (f connector) checkFilesUsable(c *conn) error {
	if !sameFile(f.path, f.opened) ||
		!sameFile(f.path+"-wal", c.walFiles[0]) || !sameFile(f.path+"-shm", c.walFiles[1]) {
		return cmp.Or(f.guard.rescan(), error(errMoved))
	}
	return f.guard.rejection()
}
