package terminal

import "golang.org/x/sys/unix"

// Discard drops all unread terminal input, including an unfinished line.
func Discard() error { return unix.IoctlSetInt(unix.Stdin, unix.TCFLSH, unix.TCIFLUSH) }
