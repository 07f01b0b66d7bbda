// Command tiers connects make test with the rest of make test-all, through the results that go test -json wrote.
//
//	tiers summary RESULTS
//	tiers exec RESULTS BINARY [ARGUMENT...]
//
// The first form prints what passed and what was left out. The second is for the -exec flag of go test: it runs a
// package's test binary without the tests that have passed. If RESULTS doesn't exist, it skips nothing.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
)

func main() {
	err := run(os.Args[1:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "tiers:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "summary":
		all, err := readResults(args[1])
		if err != nil {
			return err
		}
		_, err = fmt.Print(all.summary())
		return err
	case len(args) >= 3 && args[0] == "exec":
		all, err := readResults(args[1])
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return runRemaining(all, args[2], args[3:])
	}
	return errors.New("usage: tiers summary RESULTS, or tiers exec RESULTS BINARY [ARGUMENT...]")
}

// runRemaining runs the test binary of the package in the current directory, and skips the tests that have passed.
func runRemaining(all results, binary string, args []string) error {
	pkg, err := exec.Command("go", "list", "-find", ".").Output()
	if err != nil {
		return fmt.Errorf("cannot determine the package: %w", err)
	}
	skip := "-test.skip=" + all.passedPattern(strings.TrimSpace(string(pkg)))
	test := exec.Command(binary, append([]string{skip}, args...)...)
	test.Stdout, test.Stderr = os.Stdout, os.Stderr
	return test.Run()
}
