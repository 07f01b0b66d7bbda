package terminal

import "golang.org/x/sys/unix"

// Discard drops all unread terminal input, including an unfinished line. Call it before a prompt, so that earlier
// keystrokes can't approve a request that the user hasn't read.
func Discard() error { return unix.IoctlSetInt(unix.Stdin, unix.TCFLSH, unix.TCIFLUSH) }
