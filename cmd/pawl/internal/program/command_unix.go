//go:build unix

package program

import "os/exec"

// Command returns the command that runs args, whose first item names the program.
func Command(args []string) (*exec.Cmd, error) {
	cmd := exec.Command(args[0], args[1:]...)
	return cmd, cmd.Err
}
