//go:build unix

package program

import "os/exec"

// Command returns the command that runs args, whose first item names the program. If that name isn't found on the PATH,
// the command's Err is set, and it never starts.
func Command(args []string) *exec.Cmd { return exec.Command(args[0], args[1:]...) }
