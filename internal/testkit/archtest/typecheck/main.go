// Typecheck checks that the packages in a directory and their tests compile on other platforms. It only checks their
// types, which takes seconds for each platform, whereas compiling all dependencies takes many minutes.
//
// Usage:
//
//	typecheck DIRECTORY OS/ARCH...
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck DIRECTORY OS/ARCH...")
		os.Exit(2)
	}
	status := 0
	for _, platform := range os.Args[2:] {
		if err := check(os.Args[1], platform); err != nil {
			fmt.Fprintf(os.Stderr, "FAIL %s\n%v\n", platform, err)
			status = 1
			continue
		}
		fmt.Println("ok  ", platform)
	}
	os.Exit(status)
}

// check returns the errors that the packages in dir, their tests, or their dependencies have on a platform.
func check(dir, platform string) error {
	system, architecture, ok := strings.Cut(platform, "/")
	if !ok {
		return errors.New("write the platform as OS/ARCH, such as linux/386")
	}
	loaded, err := packages.Load(&packages.Config{
		Mode:  packages.LoadAllSyntax, // any lesser mode makes Go compile the dependencies
		Dir:   dir,
		Env:   append(os.Environ(), "GOOS="+system, "GOARCH="+architecture, "CGO_ENABLED=0"),
		Tests: true,
	}, "./...")
	if err != nil {
		return err
	}
	if len(loaded) == 0 {
		return errors.New("found no packages; check the directory and the platform")
	}
	var problems []error
	seen := map[packages.Error]bool{} // a package is loaded both with and without its tests
	for p := range packages.Postorder(loaded) {
		for _, problem := range p.Errors {
			if !seen[problem] {
				seen[problem] = true
				problems = append(problems, problem)
			}
		}
	}
	return errors.Join(problems...)
}
