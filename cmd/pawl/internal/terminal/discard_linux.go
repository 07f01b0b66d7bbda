package terminal

import "golang.org/x/sys/unix"

// Discard drops all that was typed and not read, including an unfinished line.
func Discard() error { return unix.IoctlSetInt(unix.Stdin, unix.TCFLSH, unix.TCIFLUSH) }
