// Package program starts the commands of pawl run and pawl mcp with exactly their arguments, and stops them along with
// their descendants. pawl run calls [Check] first, so that a broken script doesn't use up a single-use grant.
package program

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// Check returns an error if the executable at path can never start. If in doubt, it returns nil.
func Check(path string) error {
	if _, err := exec.LookPath(path); err != nil || runtime.GOOS == "windows" {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil // a binary can be executable without being readable
	}
	defer file.Close()
	header, err := io.ReadAll(io.LimitReader(file, 256)) // Linux reads this much to detect the format
	line, _, _ := strings.Cut(string(header), "\n")
	switch {
	case err != nil:
	case strings.HasPrefix(line, "#!"):
		return checkInterpreter(path, line[2:])
	case strings.HasPrefix(line, "\ufeff") ||
		strings.HasPrefix(line, "\xff\xfe") || strings.HasPrefix(line, "\xfe\xff"):
		return fmt.Errorf("%s begins with a byte order mark; save it as UTF-8 without one", path)
	case strings.HasPrefix(line, elf.ELFMAG):
		return checkLoader(path, file)
	case !bytes.Contains(header, []byte{0}) && !hasBinfmtHandler(path): // a text file without a #! line
		return fmt.Errorf("%s must begin with a line that names its interpreter, such as #!/bin/sh", path)
	}
	return nil
}

// checkInterpreter checks the text after a script's "#!". It also detects a program that env can't find, and a carriage
// return that a shell would read as an option. Such a script starts and then fails, so an operator would have to
// determine whether it had any effect.
func checkInterpreter(path, line string) error {
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	if len(words) == 0 {
		return fmt.Errorf("the first line of %s must name an interpreter, such as #!/bin/sh", path)
	}
	interpreter, _ := filepath.Abs(words[0]) // the system doesn't search PATH for it
	_, err := exec.LookPath(interpreter)
	name := filepath.Base(interpreter)
	if err == nil && name == "env" && len(words) == 2 && words[1][0] != '-' {
		if _, err = exec.LookPath(words[1]); errors.Is(err, exec.ErrDot) {
			err = nil
		}
	}
	if strings.HasSuffix(line, "\r") && (err != nil || slices.Contains([]string{"sh", "bash", "dash"}, name)) {
		return fmt.Errorf("%s has Windows line endings (a carriage return); save it with Unix line endings", path)
	}
	if err != nil {
		return fmt.Errorf("the interpreter of %s can't be run: %w", path, err)
	}
	return nil
}

// checkLoader rejects an ELF binary whose dynamic loader is missing, which means that it was built for another C
// library. It accepts a binary for another architecture, because an emulator may run it.
func checkLoader(path string, file io.ReaderAt) error {
	binary, err := elf.NewFile(file)
	native := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64, "386": elf.EM_386}[runtime.GOARCH]
	if err != nil || binary.Machine != native {
		return nil
	}
	for _, segment := range binary.Progs {
		if segment.Type == elf.PT_INTERP {
			loader, _ := io.ReadAll(io.LimitReader(segment.Open(), 4096))
			if _, err := os.Stat(strings.TrimRight(string(loader), "\x00")); errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("%s was built for another C library: %w", path, err)
			}
		}
	}
	return nil
}

// hasBinfmtHandler reports whether Linux's binfmt_misc has an interpreter for the file's extension.
func hasBinfmtHandler(path string) bool {
	formats, _ := filepath.Glob("/proc/sys/fs/binfmt_misc/*")
	return slices.ContainsFunc(formats, func(format string) bool {
		text, _ := os.ReadFile(format)
		return strings.Contains(string(text), "extension "+filepath.Ext(path)+"\n")
	})
}
